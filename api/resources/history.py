"""The history: changes, problems and decisions, also from before a restart."""

from falcon import Request, Response

from raftyard.actors.responses import HistoryList

from ..formats.json_responses import answer
from ..formats.query import HISTORY, history_query
from ..interface import Clusters
from ..table import Resource


class HistoryResource(Resource):
    """/clusters/{cluster}/history"""

    gives = {"GET": HistoryList}
    asks = {"GET": HISTORY}

    def __init__(self, clusters: Clusters) -> None:
        self._clusters = clusters

    def on_get(self, req: Request, resp: Response, cluster: str) -> None:
        """Past changes with their authors, problems and decisions, newest first. They outlast restarts."""
        answer(resp, self._clusters.ask(cluster, history_query(req, self._clusters.event_kinds())))
