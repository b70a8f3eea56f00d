"""An implementation of `Clusters` that was written for the first releases is still served."""

from __future__ import annotations

from typing import Any

import pytest
from falcon.testing import TestClient

from raftyard.api import create_app
from raftyard.api.ports import Answer, LogLines, LogQuery
from raftyard.api.shapes import NewCluster

pytestmark = pytest.mark.slow


class EarlyClusters:
    """Uses the names and types of that time, and has no `metrics`."""

    def create_cluster(self, request: NewCluster) -> Answer:
        return {"id": request.id}

    def logs(self, cluster: str, query: LogQuery) -> LogLines:
        text = f"{query.service} {query.task} {query.tail} {query.after.get(1, query.since_ns)}"
        return LogLines([{"text": text}], 1, {1: 5})


def ask(method: str, path: str, **options: Any) -> Any:
    return TestClient(create_app(EarlyClusters())).simulate_request(method, path, host="localhost", **options)


def test_its_methods_receive_what_they_expect() -> None:
    assert ask("POST", "/clusters", json={"id": "lab", "nodes": 1}).json == {"id": "lab"}
    assert ask("GET", "/clusters/0/services/web/logs?tail=3").json["results"] == [{"text": "web None 3 0"}]


def test_it_has_no_metrics() -> None:
    assert ask("GET", "/metrics").status_code == 404
