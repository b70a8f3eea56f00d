"""The request log and its charts, through a real server and HAProxy: in the dashboard, the command line and Python."""

import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from http.client import HTTPResponse
from pathlib import Path

import pytest
from expectations import expect
from program import Program, program
from waiting import until

from raftyard.actors.errors import NotPermitted
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.api import Client

pytestmark = [pytest.mark.slow, pytest.mark.skipif(shutil.which("haproxy") is None, reason="apt-get install haproxy")]
SITE = """
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Site(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.send_response(500 if self.path.startswith("/broken") else 204)
        self.send_header("Content-Length", "0")
        self.end_headers()

ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Site).serve_forever()
"""
ODD = "/broken/<img/src=x/onerror=alert(1)>\"'"
ANY = ssl.create_default_context()
ANY.check_hostname, ANY.verify_mode = False, ssl.CERT_NONE


def get(server: Program, domain: str, path: str) -> int:
    try:
        plain = socket.create_connection(("127.0.0.1", server.port + 51), 20)
        with ANY.wrap_socket(plain, server_hostname=domain) as connection:
            connection.sendall(f"GET {path} HTTP/1.1\r\nHost: {domain}\r\n\r\n".encode())
            response = HTTPResponse(connection)
            response.begin()
    except OSError:
        return 0
    return response.status


def client_of(server: Program, token: str = "secret") -> Client:
    return Client(f"http://localhost:{server.port}/clusters/0", token=token)


@pytest.fixture(scope="module")
def sites(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Program]:
    with program(tmp_path_factory.mktemp("sites"), nodes=1) as server:
        ports = f"{server.port + 50},{server.port + 51}"
        server.settings = {"TOKEN": "secret", "RUNTIME": "process", "WEB_PORTS": ports}
        server.headers = {"Authorization": "Bearer secret"}
        server.start()
        try:
            for stack in ("shop", "blog"):
                web = {"command": [sys.executable, "-c", SITE], "x-raftyard": {"domains": [f"{stack}.localhost"]}}
                assert server.call("PUT", f"/clusters/0/stacks/{stack}", {"services": {"web": web}})[0] < 300
                until(lambda stack=stack: get(server, f"{stack}.localhost", "/") == 204)
                assert get(server, f"{stack}.localhost", f"/of-{stack}?key=secret") == 204
            assert get(server, "shop.localhost", ODD) == 500
            until(lambda: client_of(server).requests(search="onerror"))
            yield server
        finally:
            for stack in ("shop", "blog"):
                server.call("DELETE", f"/clusters/0/stacks/{stack}?wait=30s")
            HAProxy(server.data).end()
            ProxyProcess(server.data).end()


def test_a_service_s_page_shows_its_requests_as_text_and_charts_them(sites: Program, visit, pictures) -> None:
    page = visit(url=f"http://localhost:{sites.port}/#token=secret")
    expect(page.get_by_role("link", name="Services", exact=True)).to_be_visible()
    page.goto(f"http://localhost:{sites.port}/#0/services/shop_web")
    lines = page.get_by_role("log", name="logs")
    page.get_by_label("kind of lines").select_option("Requests")
    expect(lines).to_contain_text("127.0.0.1 shop.localhost GET /of-shop 204")
    expect(lines).not_to_contain_text("blog")
    get(sites, "shop.localhost", "/later")
    expect(lines).to_contain_text("GET /later 204")
    for name in ("Requests", "Errors (5xx)", "Response time (95 %)"):
        expect(page.get_by_label(f"{name} over 15 minutes")).to_be_visible()
    pictures(page, "requests")
    page.get_by_label("kind of lines").select_option("Failed requests")
    expect(lines).to_contain_text(f"GET {ODD} 500")
    expect(lines).not_to_contain_text("/of-shop")
    assert lines.locator("img").count() == 0


def test_a_steady_rate_stays_level_in_the_unfinished_minute(sites: Program, visit) -> None:
    page = visit(url=f"http://localhost:{sites.port}/#token=secret")
    rates = page.evaluate(
        """async () => {
          const { ratesOf } = await import('/page/services/traffic.js');
          return [0, 15, 45].map((age) => ratesOf({ interval_s: 60, ages_s: [age + 60, age] }, [120, 2 * age]));
        }"""
    )
    assert rates == [[120, 120]] * 3


def test_python_and_the_command_line_select_the_same_requests(sites: Program) -> None:
    (failed,) = client_of(sites).requests("shop_web.1", errors=True, search="broken")
    assert (failed["path"], failed["status"], failed["replica"], failed["stack"]) == (ODD, 500, "shop_web.1", "shop")
    variables = {"RAFTYARD_API": f"http://localhost:{sites.port}", "RAFTYARD_TOKEN": "secret"}

    def logs(*more: str) -> str:
        command = [Path(sys.executable).with_name("raftyard"), "logs", "--requests", "--errors", *more]
        return subprocess.check_output(command, env=os.environ | variables, cwd=sites.data, text=True)

    for names in ([], ["shop"], ["shop_web.1"]):
        assert logs(*names, "--grep", "broken") == f"{failed['time']} shop_web.1 | {failed['text']}\n"
    assert json.loads(logs("--grep", "broken", "--json"))["results"] == [failed]


def test_only_administrators_and_a_stack_s_own_token_read_its_requests(sites: Program) -> None:
    def with_rights(name: str, *rights: str) -> Client:
        return client_of(sites, sites.call("POST", "/tokens", {"name": name, "rights": rights})[1]["token"])

    reader, of_blog = with_rights("reader", "read"), with_rights("blog", "read", "deploy:blog")
    assert [line["path"] for line in client_of(sites).requests(search="/of-")] == ["/of-shop", "/of-blog"]
    assert [line["path"] for line in of_blog.requests(search="/of-")] == ["/of-blog"]
    assert [line["path"] for line in of_blog.requests("blog_web", search="/of-")] == ["/of-blog"]
    for client in (reader, of_blog):
        for selection in ({"service": "shop_web"}, {"stack": "shop"}):
            with pytest.raises(NotPermitted):
                client.requests(**selection)
    with pytest.raises(NotPermitted):
        reader.requests()
    assert sum(reader.ask("GET", "services/shop_web/traffic", hours=1)["errors"]) >= 1
