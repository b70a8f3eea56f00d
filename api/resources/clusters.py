"""Clusters: list, show, create, replace and remove them."""

from time import process_time

import falcon
from falcon import Request, Response

from raftyard.actors.responses import ClusterDetail, ClusterList, ClusterView, Done

from ..formats.body import NEW_CLUSTER, invalid
from ..formats.json_responses import answer
from ..formats.query import PAGE, page
from ..interface import Clusters, View
from ..table import Resource, ResourceOfClusters


class ClusterListResource(ResourceOfClusters):
    """/clusters"""

    takes = {"POST": NEW_CLUSTER}
    gives = {"GET": ClusterList, "POST": ClusterView}
    asks = {"GET": PAGE}

    def on_get(self, req: Request, resp: Response) -> None:
        """All clusters."""
        results = self._clusters.clusters()
        offset, limit = page(req)
        answer(resp, {"metadata": {"count": len(results)}, "results": results[offset : offset + limit]})

    def on_post(self, req: Request, resp: Response) -> None:
        """Create a cluster."""
        made = self._clusters.create_cluster(NEW_CLUSTER.read(req))
        answer(resp, made, falcon.HTTP_201, location=f"/clusters/{made['id']}")


class ClusterResource(ResourceOfClusters):
    """/clusters/{cluster}"""

    takes = {"PUT": NEW_CLUSTER}
    gives = {"GET": ClusterView, "PUT": ClusterView, "DELETE": Done}
    asks = {"GET": PAGE}

    def on_get(self, req: Request, resp: Response, cluster: str) -> None:
        """The nodes, links and services of a cluster."""
        answer(resp, self._clusters.cluster(cluster, "stats", page(req)))

    def on_put(self, req: Request, resp: Response, cluster: str) -> None:
        """Create a cluster with this ID. An existing one is removed first; the answer names its services."""
        wanted = NEW_CLUSTER.read(req)
        if wanted.id not in (None, cluster):
            raise invalid(
                "$.id", f"the path contains cluster {cluster}, and the body {wanted.id}", "omit the id in the body"
            )
        answer(resp, self._clusters.replace_cluster(cluster, wanted))

    def on_delete(self, req: Request, resp: Response, cluster: str) -> None:
        """Remove a cluster with its services. Their volumes are kept."""
        answer(resp, self._clusters.delete_cluster(cluster))


class ClusterViewResource(Resource):
    """/clusters/{cluster}/stats and /clusters/{cluster}/state"""

    asks = {"GET": PAGE}

    def __init__(self, clusters: Clusters, view: View) -> None:
        self.gives = {"GET": ClusterDetail if view == "state" else ClusterView}
        self._clusters = clusters
        self._view = view

    def on_get(self, req: Request, resp: Response, cluster: str) -> None:
        """The nodes, links and services; `state` adds the last service call and the distribution of its replicas."""
        answer(resp, self._clusters.cluster(cluster, self._view, page(req)))
        # The dashboard compares two of these totals, to tell a busy server from a distant one.
        resp.set_header("Server-Timing", f"process-cpu;dur={process_time() * 1_000:.0f}")
