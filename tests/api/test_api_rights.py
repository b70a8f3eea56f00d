"""What tokens may do over REST: every operation has an entry, and requests without the right reach no cluster."""

from contextvars import ContextVar
from threading import Event
from typing import Any

import pytest
from fake_clusters import FakeClusters
from falcon.testing import Result, TestClient

from raftyard.actors.errors import Unavailable
from raftyard.actors.system import Promise
from raftyard.api import app
from raftyard.api.access import KEY, Caller
from raftyard.api.interface import NodePort
from raftyard.api.listening.deferred import Deferred, Passes, wait_for
from raftyard.api.listening.environ import TAG
from raftyard.api.resources import event_streams
from raftyard.api.resources.event_streams import EventFilter, EventStream, Watchers
from raftyard.api.rights import NODE_RIGHTS, SERVER_RIGHTS
from raftyard.api.security import Guard

METHODS = ("GET", "PUT", "POST", "DELETE", "PATCH")
PAGES = {"GET /", "GET /page/{name:path}", "GET /docs", "GET /docs/{name}", "GET /openapi.json"}


class Tokens:
    """Knows one token for each combination of rights: `raftyard_read`, `raftyard_admin`."""

    def find(self, token: str) -> Caller | None:
        rights = token.removeprefix("raftyard_")
        if rights == "later":
            raise Unavailable("no leader yet")
        return None if rights == "removed" else Caller("ci", frozenset(rights.split(",")))


class Server:
    """The REST interface of a server, whose own token is `secret` unless `token` says otherwise."""

    def __init__(self, token: str | None = "secret") -> None:
        self.clusters = FakeClusters()
        self._client = TestClient(app.create_app(self.clusters, Guard(token=token, tokens=Tokens())))

    def ask(self, rights: str, method: str, path: str, json: Any = None, node: str = "") -> Result:
        headers = {"Authorization": f"Bearer {rights if rights == 'secret' else f'raftyard_{rights}'}"}
        extras = {TAG: NodePort("0", node)} if node else {}
        return self._client.simulate_request(
            method, path, headers=headers, host="localhost", extras=extras, **({} if json is None else {"json": json})
        )


@pytest.fixture
def server() -> Server:
    return Server()


@pytest.mark.parametrize(
    ("table", "routes"), [(SERVER_RIGHTS, app.orchestrator_routes), (NODE_RIGHTS, app.node_routes)]
)
def test_the_table_of_rights_has_every_operation_and_no_others(table, routes):
    resources = routes(FakeClusters())
    there = {
        f"{method} {path}"
        for path, resource in resources.items()
        for method in METHODS
        if hasattr(resource, f"on_{method.lower()}")
    }

    missing, gone = there - set(table), set(table) - there - PAGES
    assert not missing, f"add these to api/rights.py with the right that they need: {sorted(missing)}"
    assert not gone, f"remove these from api/rights.py: {sorted(gone)}"


def test_only_what_shows_no_secrets_needs_no_right():
    open_to_all = {name for table in (SERVER_RIGHTS, NODE_RIGHTS) for name, need in table.items() if need == "nothing"}

    assert open_to_all == PAGES | {"GET /healthz", "GET /readyz"}


@pytest.mark.parametrize("path", ["/clusters", "/clusters/0/services", "/clusters/0/stats", "/events", "/clock"])
def test_with_the_right_to_read_get_requests_work(server, path):
    assert server.ask("read", "GET", path).status_code == 200
    assert server.ask("read", "HEAD", path).status_code == 200


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ("PUT", "/clusters/0/services/web"),
        ("DELETE", "/clusters/0/nodes/node_1"),
        ("POST", "/clusters/0/service"),
        ("POST", "/clusters"),
        ("GET", "/clusters/0/copy"),
        ("GET", "/clusters/0/hosts/joining"),
        ("GET", "/tokens"),
        ("POST", "/tokens"),
    ],
)
def test_with_the_right_to_read_nothing_changes_and_no_secrets_are_shown(server, method, path):
    answer = server.ask("read", method, path, None if method == "GET" else {"replicas": 1})

    assert answer.status_code == 403
    assert answer.json["detail"] == f"{method} {path} needs the right admin; token ci only has read"
    assert "raftyard token create NAME --admin" in answer.json["hint"]
    assert not server.clusters.asked, "the request has not reached the cluster"


def test_callers_are_told_their_rights(server):
    assert server.ask("read,deploy:shop", "GET", "/whoami").json == {"name": "ci", "rights": ["deploy:shop", "read"]}
    assert server.ask("secret", "GET", "/whoami").json == {"name": "admin", "rights": ["admin"]}


def test_commands_in_replicas_need_a_right_of_their_own(server):
    path = "/clusters/0/tasks/1/channels"
    refused = server.ask("read", "POST", path, {"command": ["env"]})
    assert (refused.status_code, refused.json["hint"].endswith("token create NAME --exec")) == (403, True)
    assert server.ask("read", "POST", f"{path}/0123456789abcdef", {"after": 0}).status_code == 403
    assert not server.clusters.asked
    assert server.ask("exec", "POST", path, {"command": ["env"]}).json == {"id": "0123456789abcdef"}


@pytest.mark.parametrize(("cluster", "stack"), [("0", "shop"), ("1", "1/shop")])
def test_a_refusal_names_the_right_that_deploys_this_stack(server, cluster, stack):
    refused = server.ask("read", "DELETE", f"/clusters/{cluster}/stacks/shop")
    assert refused.json["hint"].endswith(f"token create NAME --deploy {stack}")


def test_the_ports_of_nodes_check_the_same_rights(server):
    assert server.ask("read", "GET", "/connections", node="localhost:8001").status_code == 200
    refused = server.ask("read", "POST", "/connections", {"localhost:8002": 0}, node="localhost:8001")
    assert refused.status_code == 403


@pytest.mark.parametrize("rights", ["admin", "secret"])
def test_administrators_may_do_everything(server, rights):
    assert server.ask(rights, "PUT", "/clusters/0/services/web", {"replicas": 1}).status_code == 201


def test_an_operation_without_an_entry_is_only_for_administrators(server, monkeypatch):
    monkeypatch.delitem(SERVER_RIGHTS, "GET /clusters")

    assert server.ask("read", "GET", "/clusters").status_code == 403
    assert server.ask("admin", "GET", "/clusters").status_code == 200


@pytest.mark.parametrize("token", ["secret", None])
def test_a_removed_token_is_refused_even_where_none_is_needed(token):
    answer = Server(token).ask("removed", "GET", "/clusters")

    assert answer.status_code == 401
    assert answer.json["detail"] == "the token was replaced or removed, or has expired"


def test_who_replaces_their_own_token_receives_the_new_one(monkeypatch):
    """The request is processed a second time when the answer has arrived, and the former token is then invalid."""
    promise, request, heard = Promise(), Passes(), []

    def replace(environ, start_response):
        made = wait_for(lambda: promise, within_s=20).result()
        start_response("200 OK", [])
        return [made]

    def process():
        environ = {"REQUEST_METHOD": "POST", "HTTP_HOST": "localhost", "PATH_INFO": "/tokens/ci/replace"}
        environ["HTTP_AUTHORIZATION"] = "Bearer raftyard_admin"
        return guarded(environ, lambda status, _: heard.append(status))

    guarded = Guard(token="secret", tokens=Tokens()).around(replace)
    with pytest.raises(Deferred), request:
        process()
    monkeypatch.setattr(Tokens, "find", lambda *_: None)
    promise.keep(b"the new token")
    with request:
        assert process() == [b"the new token"]
    with Passes():
        process()
    assert heard == ["200 OK", "401 Unauthorized"]


def test_before_the_first_leader_clients_are_asked_to_try_again(server):
    answer = server.ask("later", "GET", "/clusters")

    assert (answer.status_code, answer.headers["retry-after"]) == (503, "1")
    assert server.ask("secret", "GET", "/clusters").status_code == 200


def test_a_server_without_a_token_serves_requests_without_one_and_respects_the_rights_of_others():
    server = Server(token=None)

    assert server.ask("read", "DELETE", "/clusters/0/services/web").status_code == 403
    assert server._client.simulate_post("/clusters", json={"nodes": 1}, host="localhost").status_code == 201


class Line:
    """The client's end of a stream."""

    def __init__(self) -> None:
        self.ended = Event()

    def send(self, _: bytes) -> bool:
        return True

    def unsent(self) -> int:
        return 0

    def end(self) -> None:
        self.ended.set()


def test_a_stream_ends_with_the_token_that_opened_it(server, monkeypatch):
    watchers = Watchers(lambda: server.clusters.log, times=dict)
    environ = {"REQUEST_METHOD": "GET", "HTTP_HOST": "localhost", "PATH_INFO": "/events"}
    environ["HTTP_AUTHORIZATION"] = "Bearer raftyard_read"
    Guard(token="secret", tokens=Tokens()).check(environ)
    with monkeypatch.context() as request:
        request.setattr(event_streams, "CURRENT", ContextVar("caller", default=environ[KEY]))
        stream, line = EventStream(watchers, EventFilter(), 0), Line()
    stream.attach(line)
    server.clusters.log.emit("leader-elected", cluster="0")
    assert not line.ended.is_set()

    monkeypatch.setattr(Tokens, "find", lambda *_: None)
    server.clusters.log.emit("token-removed", cluster="0")
    assert line.ended.wait(10)


def test_a_token_for_one_stack_only_reads_stored_output_of_that_stack(server):
    server.clusters.output["shop_web"] = []
    server.clusters.ask = lambda *_: {"services": [{"name": "shop_web"}]}
    path = "/clusters/0/services/shop_web/logs?since=1h"
    for rights, stacks in (("deploy:shop", ("shop",)), ("read", None), ("deploy:shop,read", None)):
        assert server.ask(rights, "GET", path).status_code == 200
        assert server.clusters.asked[-1][2].stacks == stacks
    assert server.ask("deploy:other", "GET", path).status_code == 403
