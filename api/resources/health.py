"""For monitoring: whether the server runs, whether it is ready, and its metrics."""

from falcon import Request, Response

from ..errors import NotFound, Unavailable
from ..formats.json_responses import answer
from ..schemas import Health
from ..table import Resource, ResourceOfClusters
lazy from .metrics import text_of  # It needs an extra, and many servers are never asked.

TEXT = "text/plain; version=0.0.4; charset=utf-8"
"""The format of Prometheus."""


class HealthResource(Resource):
    """/healthz"""

    gives = {"GET": Health}

    def on_get(self, req: Request, resp: Response) -> None:
        """Whether the server runs."""
        answer(resp, {"status": "ok"})


class ReadyResource(ResourceOfClusters):
    """/readyz"""

    gives = {"GET": Health}

    def on_get(self, req: Request, resp: Response) -> None:
        """Whether cluster 0 has a leader; 503 if not."""
        if not self._clusters.is_ready():
            raise Unavailable("cluster 0 has no leader at the moment", "retry in 1 s", retry_after_s=1)
        answer(resp, {"status": "ok"})


class MetricsResource(ResourceOfClusters):
    """/metrics"""

    gives = {"GET": str}
    streams = (TEXT,)

    def on_get(self, req: Request, resp: Response) -> None:
        """The metrics of this host, for Prometheus."""
        try:
            resp.data = text_of(self._clusters.metrics())
        except ImportError:
            missing = "there are no metrics without the Python package prometheus-client"
            raise NotFound(missing, "pip install prometheus-client") from None
        resp.content_type = TEXT
