"""The first nodes of nested clusters, if there are several hosts.

All hosts must start such a cluster with the same first nodes, although its tasks may change meanwhile. The log of
cluster 0 therefore records them, as for further clusters. The ID of a record also contains the versions of the
cluster and its parents, so it is never used again: `0.inner#0.12`.
"""

from collections.abc import Callable

from msgspec.structs import replace

from ...messages import ClusterSpec
from ...state.services.nested import LIVES
from ...state.values import commands

Record = Callable[[commands.CreateCluster | commands.RemoveCluster, Callable[[], None]], None]
"""Proposes a change to cluster 0, and calls a function once the result is known."""


def is_founding(spec: ClusterSpec) -> bool:
    """Whether an entry in the list of clusters only contains the first nodes of a nested one."""
    return LIVES in spec.cluster


class NestedFirstNodes:
    """The first nodes of nested clusters, as far as this host knows them."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._known: dict[str, ClusterSpec] | None = None
        self._asking: dict[str, None] = {}

    def know(self, specs: list[ClusterSpec]) -> None:
        """Replace the known records with the records in the log."""
        self._known = {spec.cluster: spec for spec in specs}

    def agreed(self, wanted: ClusterSpec, lives: tuple[int, ...]) -> ClusterSpec | None:
        """The cluster with the first nodes that were agreed on. None if they are not known yet."""
        recorded = (self._known or {}).get(_id(wanted.cluster, lives))
        if recorded is None:
            return None
        # The record does not contain their resources.
        current = {spec.name: spec for spec in wanted.nodes}
        first = tuple([current.get(spec.name, spec) for spec in recorded.nodes])
        return replace(wanted, nodes=first, founding=recorded.version)

    def propose(self, spec: ClusterSpec, lives: tuple[int, ...]) -> None:
        """Record the first nodes of a cluster, unless others have been recorded."""
        record = _id(spec.cluster, lives)
        if self._known is None or record in self._known:
            return
        nodes = [
            commands.ClusterNode(
                name=node.name, host=node.host, port=None, capacity=node.capacity, host_id=node.host_id
            )
            for node in spec.nodes
        ]
        self._ask(record, commands.CreateCluster(id=record, nodes=tuple(nodes)))

    def forget_removed(self, parent: str, lives: tuple[int, ...], last: int, children: dict[str, int]) -> None:
        """Remove the records of the parent's services that no longer exist. `children` has the version of each one that
        still exists. Records newer than `last` are kept, because the sender of the list does not know their services
        yet."""
        for record in self._known or ():
            cluster, _, versions = record.partition(LIVES)
            *above, own = map(int, versions.split("."))
            is_child = cluster.rpartition(".")[0] == parent and tuple(above) == lives
            if is_child and own <= last and children.get(cluster) != own:
                self._ask(record, commands.RemoveCluster(id=record))

    def _ask(self, record: str, command: commands.CreateCluster | commands.RemoveCluster) -> None:
        if record not in self._asking:
            self._asking[record] = None
            self._record(command, lambda: self._answered(record))

    def _answered(self, record: str) -> None:
        self._asking.pop(record, None)


def _id(cluster: str, lives: tuple[int, ...]) -> str:
    return f"{cluster}{LIVES}{'.'.join(map(str, lives))}"
