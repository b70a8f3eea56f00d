"""The history: changes, problems and decisions, also from before a restart."""

from falcon import Request, Response

from raftyard.actors.responses import HistoryList

from ..formats.json_responses import answer
from ..formats.query import HISTORY, history_query
from ..table import ResourceOfClusters


class HistoryResource(ResourceOfClusters):
    """/clusters/{cluster}/history"""

    gives = {"GET": HistoryList}
    asks = {"GET": HISTORY}

    def on_get(self, req: Request, resp: Response, cluster: str) -> None:
        """Past changes with their authors, problems and decisions, newest first. They outlast restarts."""
        answer(resp, self._clusters.ask(cluster, history_query(req, self._clusters.event_kinds())))
