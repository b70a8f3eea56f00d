"""The dashboard and REST on a domain, with the program and HAProxy as processes."""

import json
import os
import shutil
import socket
import ssl
import sys
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPResponse, HTTPSConnection
from pathlib import Path

import pytest
from program import Program, program

from raftyard import Yard
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.server.errors import CannotStart

HAS_HAPROXY = shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"]) is not None
pytestmark = [pytest.mark.slow, pytest.mark.skipif(not HAS_HAPROXY, reason="apt-get install haproxy")]
DOMAIN = "admin.shop.localhost"
TOKEN = {"Authorization": "Bearer secret"}


@pytest.fixture
def running(tmp_path: Path) -> Iterator[Program]:
    with program(tmp_path, nodes=1) as made:
        ports = f"{made.port + 50},{made.port + 51}"
        made.settings = {"RUNTIME": "process", "TOKEN": "secret", "WEB_PORTS": ports, "DASHBOARD_DOMAIN": DOMAIN}
        made.headers = TOKEN
        made.start()
        try:
            yield made
        finally:
            HAProxy(made.data).end()


def send(running: Program, method: str, path: str, body: object = None, **headers: str) -> HTTPResponse:
    """Send a request as a client that only trusts the cluster's authority."""
    trusted, port = ssl.create_default_context(cafile=running.data / ".domains/authority.crt"), running.port + 51
    connection = HTTPSConnection(DOMAIN, port)
    connection.sock = trusted.wrap_socket(socket.create_connection(("127.0.0.1", port), 20), server_hostname=DOMAIN)
    with closing(connection.sock):
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"} | headers)
        return connection.getresponse()


def status(running: Program, method: str, path: str, body: object = None, **headers: str) -> int:
    with suppress(OSError), send(running, method, path, body, **headers) as response:
        return response.status
    return 0


def test_the_domain_leads_to_the_server_and_never_without_a_token(running: Program) -> None:
    running.wait_for(lambda: status(running, "GET", "/", Accept="text/html") == 200)
    assert status(running, "GET", "/clusters") == status(running, "GET", "/clusters", Authorization="Bearer x") == 401
    assert status(running, "GET", "/clusters", Host="localhost", **TOKEN) == 404

    idle = {"command": [sys.executable], "deploy": {"replicas": 0}}
    stack = {"services": {"web": idle | {"x-raftyard": {"domains": ["*.shop.localhost/clusters"]}}}}
    own, path = f"https://{DOMAIN}:{running.port + 51}", "/clusters/0/stacks/shop"
    with send(running, "GET", "/clusters/0/events", Accept="text/event-stream", **TOKEN) as events:
        for foreign in (own.replace("admin", "www"), own.replace("https", "http")):
            assert status(running, "PUT", path, stack, Origin=foreign, **TOKEN) == 403
        assert status(running, "PUT", path, stack, Origin=own, **TOKEN) == 200
        assert any(b"shop_web" in line for line in events)
    running.wait_for(lambda: status(running, "GET", "/clusters", Host="www.shop.localhost") == 503)
    assert status(running, "GET", "/clusters", **TOKEN) == 200, "the wildcard does not get it"
    assert status(running, "DELETE", path, **TOKEN) == 200

    # HAProxy outlives the program, and a server with simulated replicas leaves it alone.
    running.stop()
    running.settings = {"SERVER_NAMES": DOMAIN, "TOKEN": "secret"}
    running.start()
    assert status(running, "GET", "/clusters", **TOKEN) == 503


def test_a_server_that_needs_no_token_refuses_the_setting() -> None:
    with pytest.raises(CannotStart, match="dashboard_domain needs"), Yard(port=0, dashboard_domain=DOMAIN):
        pass
