"""Ends the replicas of removed clusters, and lists the replicas of unknown clusters.

"Unknown" does not mean "removed": the files of a cluster may only be damaged, or restored from a backup that lacks it.
Its replicas therefore keep running until a user asks for their removal.
"""

from collections import Counter
from collections.abc import Callable, Iterable

from ...messages import NodeAnswer
from ...messages.replicas import EndReplicas
from ...responses import Leftover
from ...runtimes.interface import ObservedReplica, ReplicaKey
from ...system import Context
from ..listing import Listing
from ..replica_table import ReplicaTable


class RemovedClusters:
    """The part of an Engine that ends the replicas of removed clusters. `list_busy` returns the tasks that the last
    list may not show correctly, because they had a call in progress."""

    def __init__(self, context: Context, table: ReplicaTable, list_busy: Callable[[], Iterable[ReplicaKey]]) -> None:
        self._context = context
        self._table = table
        self._list_busy = list_busy
        self._replicas: tuple[ObservedReplica, ...] = ()
        self._requests: list[EndReplicas] = []
        """The requests that have not been answered yet."""

    def mark_removed(self, request: EndReplicas) -> None:
        """Mark clusters as removed, so that `reconcile` ends their replicas."""
        table = self._table
        if request.only_leftovers and any(cluster in table.here for cluster in request.clusters):
            return
        for cluster in request.clusters:
            table.removed_clusters.add(cluster)
            table.here.pop(cluster, None)
        if request not in self._requests:
            self._requests.append(request)

    def listed(self, listing: Listing) -> None:
        """Answer the requests whose clusters have no replicas left."""
        self._replicas = listing.replicas
        if not self._requests:
            return
        present = {replica.key.cluster for replica in listing.replicas} | {key.cluster for key in self._list_busy()}
        finished = [request for request in self._requests if present.isdisjoint(request.clusters)]
        for request in finished:
            self._requests.remove(request)
            self._context.send(request.reply_to, NodeAnswer(ref=request.ref, node=request.name or self._context.name))

    def list_leftovers(self) -> list[Leftover]:
        """Count the replicas of the clusters that neither run on this host, nor are being removed."""
        table, counts = self._table, Counter[tuple[str, str]]()
        for replica in self._replicas:
            cluster = replica.key.cluster
            if cluster not in table.here and cluster not in table.removed_clusters:
                counts[cluster, replica.service] += 1
        return [
            {"cluster": cluster, "service": service, "replicas": count}
            for (cluster, service), count in sorted(counts.items())
        ]
