"""A domain of a service, from the deployment to the browser, with the program and HAProxy as processes."""

import os
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
from https_browser import Browser
from program import Program, program

from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.state.values.certificates import without_key

HAS_HAPROXY = shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"]) is not None
pytestmark = [pytest.mark.slow, pytest.mark.skipif(not HAS_HAPROXY, reason="apt-get install haproxy")]
REPLICA = """
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Page(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        visitor = self.headers["X-Forwarded-For"].encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(visitor)))
        self.end_headers()
        self.wfile.write(visitor)

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
"""


@pytest.fixture
def running(tmp_path: Path) -> Iterator[Program]:
    with program(tmp_path) as made:
        ports = f"{made.port + 50},{made.port + 51}"
        made.settings = {"RUNTIME": "process", "TOKEN": "secret", "WEB_PORTS": ports}
        made.headers = {"Authorization": "Bearer secret"}
        made.launch()
        made.wait_for_leader()
        try:
            yield made
            made.call("DELETE", "/clusters/0/stacks/shop")
            made.wait_for(lambda: not [*(made.data / ".runtimes/replicas").glob("0-*")])
            made.wait_for(lambda: not [*(made.data / ".domains").glob("control-*")])
            made.stop()
        finally:
            HAProxy(made.data).end()


def asked(running: Program, trusted: str = "") -> str:
    """The answer to a browser that trusts only this authority, by default the cluster's. Empty if there is none yet."""
    try:
        authority = trusted or (running.data / ".domains/authority.crt").read_text()
        status, body = Browser(running.port + 51, "shop.localhost", authority).get("/")
    except OSError:
        return ""
    return body if status == 200 else ""


def health(running: Program) -> tuple[int, bytes]:
    with closing(HTTPConnection("127.0.0.1", running.port + 50)) as connection:
        connection.request("GET", "/.well-known/raftyard/ready")
        response = connection.getresponse()
        return response.status, response.read()


def test_a_domain_answers_while_the_program_is_killed_and_starts_again(running: Program) -> None:
    replica = running.data.parent / "replica.py"
    replica.write_text(REPLICA)
    web = {"command": [sys.executable, str(replica)], "x-raftyard": {"domains": ["shop.localhost"]}}
    assert running.call("PUT", "/clusters/0/stacks/shop", {"services": {"web": web}})[0] == 200
    running.wait_for(lambda: asked(running) == "127.0.0.1")
    shown = running.call("GET", "/clusters/0/services/shop_web")[1]
    assert shown["domains"] == [{"url": f"https://shop.localhost:{running.port + 51}"}]
    own = new_authority(time.time())
    made = issue(own, "shop.localhost", time.time())
    body = {"certificate": without_key(made), "key": made.removeprefix(without_key(made))}
    assert running.call("POST", "/certificates", body)[1]["names"] == ["shop.localhost"]
    running.wait_for(lambda: asked(running, without_key(own)) == "127.0.0.1")
    assert running.call("DELETE", "/certificates/shop.localhost")[0] == 200
    running.wait_for(lambda: asked(running) == "127.0.0.1")
    running.kill()
    assert asked(running) and health(running) == (200, b"ready\n")
    running.start()
    assert asked(running) and health(running) == (200, b"ready\n")
    running.kill()
    os.kill(int((running.data / ".proxy/lock").read_text()), signal.SIGKILL)
    assert health(running)[1] == b"broken\n"
    running.start()
    running.wait_for(lambda: health(running) == (200, b"ready\n") and asked(running))
