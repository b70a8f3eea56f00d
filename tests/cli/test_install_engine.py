"""Which engine `raftyard install` finds, and its last check: that the server reaches that engine."""

from http.server import BaseHTTPRequestHandler
from threading import Thread
lazy from socketserver import UnixStreamServer  # Windows lacks it.

import pytest

from raftyard.actors.problems.engines import problem_of_engine
from raftyard.cli.errors import Failed
from raftyard.cli.install import dependencies
from raftyard.cli.install.machine import wait_for_engine

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("header", "is_docker"), [("Api-Version", True), ("Libpod-API-Version", False)])
def test_the_socket_says_whether_it_is_dockers(tmp_path, monkeypatch, header, is_docker):
    class Ping(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200)
            self.send_header(header, "4.3.1")
            self.end_headers()

    monkeypatch.setattr(dependencies, "DOCKER_SOCKET", tmp_path / "docker.sock")
    with UnixStreamServer(str(tmp_path / "docker.sock"), Ping) as server:
        Thread(target=server.handle_request, daemon=True).start()
        assert dependencies.has_docker() == is_docker


@pytest.mark.parametrize(("target", "is_docker"), [("podman.sock", False), ("moved.sock", True)])
def test_a_silent_socket_is_judged_by_its_link(tmp_path, monkeypatch, target, is_docker):
    (tmp_path / target).touch()
    (tmp_path / "docker.sock").symlink_to(target)
    monkeypatch.setattr(dependencies, "DOCKER_SOCKET", tmp_path / "docker.sock")
    assert dependencies.has_docker() == is_docker


class Server:
    """The answers of a server at 10.0.0.1, whose status names the silent engine of a host in each of its turns."""

    def __init__(self, *hosts):
        self.hosts = list(hosts)

    def ask(self, method, path):
        if path == "machines":
            return {"results": [{"address": "10.0.0.1", "is_here": True}, {"address": "10.0.0.2", "is_here": False}]}
        if not self.hosts:
            return {"problems": []}
        engine = {"kind": "container", "away": "permission denied", "host": self.hosts.pop(0)}
        return {"problems": [problem_of_engine(engine)]}


@pytest.mark.parametrize("host", ["", "10.0.0.1"])
def test_an_engine_that_the_server_cannot_use_is_reported(host):
    with pytest.raises(Failed, match="is installed and runs, but cannot use its container engine.*ermission denied"):
        wait_for_engine(Server(host), within_s=0)


def test_the_installer_waits_for_an_engine_that_is_starting():
    server = Server("", "")
    wait_for_engine(server)
    assert not server.hosts


def test_the_engine_of_another_host_does_not_fail_this_installation():
    server = Server("10.0.0.2", "10.0.0.2")
    wait_for_engine(server, within_s=0)
    assert server.hosts == ["10.0.0.2"]
