"""The table of operations, read backwards: the request that a client sends for a message."""

import re
from pathlib import Path
from urllib.parse import urlencode

import pytest
from fake_clusters import FakeClusters

from raftyard.actors import requests as m
from raftyard.actors.messages import LinkPolicy
from raftyard.api import app, document
from raftyard.api.operations import CLIENT_ROWS, CLUSTER_ROWS
from raftyard.api.table import request_for

PATCH = m.SetLinkPolicyRequest(source="localhost:8001", target="node_1", policy=LinkPolicy(), only=("loss",))
GUIDE = Path(__file__).parents[2] / "actors/EXTENDING.md"


@pytest.mark.parametrize(
    "message",
    [
        m.DescribeServices(offset=2, limit=5),
        m.ChangeService(service="web", body={"replicas": 2}, version=1),
        m.ChangeService(service="web", body={"replicas": 2}, is_patch=True),
        m.RemoveService(service="web"),
        m.ListReplicas(),
        m.ListReplicas(service="web"),
        m.ListReplicas(stack="shop"),
        m.DescribeTasks(),
        m.DescribeTasks(service="web"),
        m.OpenChannel(task="12", command=("ls", "-l"), env={"A": "1"}),
        m.UseChannel(task="12", channel="0123456789abcdef", input=b"hello", after=5),
        m.AskNode(node="localhost:8001", log=(10, None)),
        m.AskNode(node="localhost:8001", with_facts=True, last=7),
        m.UpdateNodeRequest(node="localhost:8001", body={"availability": "drain"}),
        m.ChangeSettings(body={"preemption": True}),
        m.SetConnections(matrix={"localhost:8001": {"localhost:8002": 0}}),
        m.AddNodeRequest(name="extra", capacity=5),
        m.RemoveNodeRequest(address="localhost:8001"),
        m.DescribeLinkRequest(source="localhost:8001", target="localhost:8002"),
        m.SetLinkPolicyRequest(source="localhost:8001", target="localhost:8002", policy=LinkPolicy(delay_s=0.02)),
        m.SubmitServiceCall(body={"container": {"name": "web"}}),
    ],
)
def test_the_message_arrives_that_a_client_has_sent(ask, clusters, message):
    ask("PUT", "/clusters/0/services/web", {"replicas": 1})

    sent = request_for(CLIENT_ROWS, "0", message)
    assert sent is not None
    answer = ask(sent.method, f"{sent.path}?{urlencode(sent.query)}", sent.body)

    assert answer.status_code in (200, 201, 202)
    assert clusters.asked[-1] == ("0", message)


@pytest.mark.parametrize("message", [m.ListClusters(), m.AskNode(node="localhost:8001", with_loads=True), PATCH])
def test_a_message_without_an_operation_has_no_http_request(message):
    assert request_for(CLIENT_ROWS, "0", message) is None


@pytest.mark.slow
def test_an_operation_is_added_as_the_guide_for_contributors_says(monkeypatch):
    example = re.search(r"## Adding an operation.*?```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    names = {"__name__": "guide"}
    exec(example[1], names)
    monkeypatch.setattr(app, "CLUSTER_ROWS", (*CLUSTER_ROWS, names["ROW"]))

    path = names["ROW"].path
    operation = document.document(app.orchestrator_routes(FakeClusters()))["paths"][path]["get"]

    assert operation["summary"] == "The number of services."
    given = operation["responses"]["200"]["content"]["application/json"]["schema"]
    assert given == {"$ref": "#/components/schemas/Metadata"}
    sent = request_for([names["ROW"]], "0", names["CountServices"]())
    assert (sent.method, sent.path) == ("GET", "/clusters/0/services-count")
