"""HTTP health checks ask as a visitor, and still pass where only a request to the replica's address does."""

from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import pytest

from raftyard.actors.replicas.engine.probes import probe
from raftyard.actors.runtimes.interface import ObservedReplica, ReplicaKey
from raftyard.actors.state.specs.containers import Healthcheck

pytestmark = pytest.mark.slow

SHOP, NEW, ADDRESS = "shop.test", "new.test", "127.0.0.1"
HANG_UP, HANG = 444, 0


class Handler(BaseHTTPRequestHandler):
    """Answers with the status for the request's host. Like Django, it redirects visitors without HTTPS."""

    server: Any

    def do_GET(self) -> None:
        host = self.headers["Host"].partition(":")[0]
        self.server.asked.append(host)
        status = self.server.statuses[host]
        if status == HANG:
            self.rfile.read()
        elif status != HANG_UP:
            is_plain = host != ADDRESS and self.headers["X-Forwarded-Proto"] != "https"
            self.send_response(301 if is_plain else status)
            self.send_header("Location", "/login" if status == 302 else f"https://{host}{self.path}")
            self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def replica(statuses: dict[str, int]) -> Iterator[Any]:
    with ThreadingHTTPServer((ADDRESS, 0), Handler) as server:
        server.statuses, server.asked = statuses, []
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def check(server: Any, timeout_s: float = 30) -> str:
    seen = ObservedReplica(
        id="1",
        key=ReplicaKey("home", "0", 1),
        kind="process",
        state="running",
        digest="",
        address=ADDRESS,
        ports=((80, server.server_address[1]),),
        check_hosts=tuple([host for host in server.statuses if host != ADDRESS]),
    )
    return probe(seen, Healthcheck(http="/healthz", timeout_s=timeout_s))


@pytest.mark.parametrize(
    ("statuses", "requests"),
    [
        pytest.param({ADDRESS: 200}, 1, id="no domain"),
        pytest.param({SHOP: 200, ADDRESS: 400}, 1, id="Django"),
        pytest.param({SHOP: 302, ADDRESS: 400}, 1, id="a login"),
        pytest.param({NEW: 403, SHOP: 200, ADDRESS: 403}, 2, id="Rails does not know the new domain"),
        pytest.param({SHOP: 404, ADDRESS: 200}, 2, id="only the default server has the path"),
        pytest.param({SHOP: 502, ADDRESS: 200}, 2, id="the upstream of the domain is down"),
        pytest.param({SHOP: HANG_UP, ADDRESS: 200}, 2, id="nginx closes the connection"),
        pytest.param({SHOP: 301, ADDRESS: 200}, 2, id="the domain redirects to HTTPS"),
        pytest.param({SHOP: 301, ADDRESS: HANG_UP}, 2, id="it redirects, and has no default server"),
    ],
)
def test_a_healthy_replica_passes(statuses: dict[str, int], requests: int) -> None:
    with replica(statuses) as server:
        assert (check(server), server.asked) == ("", [*statuses][:requests])


def test_it_passes_although_the_upstream_of_its_domain_hangs() -> None:
    with replica({SHOP: HANG, ADDRESS: 200}) as server:
        assert check(server, timeout_s=1) == ""


@pytest.mark.parametrize(
    ("statuses", "problem"),
    [
        ({ADDRESS: 400}, "GET /healthz answered 400 Bad Request"),
        ({SHOP: 500, ADDRESS: 400}, "GET /healthz answered 500 Internal Server Error"),
        ({NEW: 400, SHOP: 503, ADDRESS: 400}, "GET /healthz answered 503 Service Unavailable"),
        ({NEW: 400, SHOP: 400, ADDRESS: 400}, "GET /healthz for new.test answered 400 Bad Request"),
        ({SHOP: 301, ADDRESS: 503}, "GET /healthz answered 503 Service Unavailable"),
        ({SHOP: 404, ADDRESS: HANG_UP}, "GET /healthz for shop.test answered 404 Not Found"),
        ({SHOP: HANG_UP, ADDRESS: 400}, "GET /healthz on port 80 failed: Remote end closed connection"),
    ],
)
def test_a_broken_one_fails_with_its_most_telling_answer(statuses: dict[str, int], problem: str) -> None:
    with replica(statuses) as server:
        assert check(server).startswith(problem)
