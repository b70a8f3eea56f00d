"""A port published on two hosts, only one of which has a replica, and who finds it: real processes on two loopback
addresses."""

import json
import socket
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest
from waiting import until
from yard_process import Reply, YardProcess, free_base, send

pytestmark = pytest.mark.slow

pytest.importorskip("zmq", reason="pip install -e '.[test]'")

CAN_MOUNT = subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode == 0
HEADERS = {"Authorization": "Bearer secret", "Content-Type": "application/json"}
SERVER = """
import os, threading
from http.server import HTTPServer, SimpleHTTPRequestHandler
from socketserver import BaseRequestHandler, UDPServer

class Echo(BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(self.request[0], self.client_address)

for server in (
    HTTPServer(("127.0.0.1", int(os.environ["PORT_80"])), SimpleHTTPRequestHandler),
    HTTPServer(("127.0.0.1", int(os.environ["PORT_81"])), SimpleHTTPRequestHandler),
    UDPServer(("127.0.0.1", int(os.environ["PORT_53"])), Echo),
):
    threading.Thread(target=server.serve_forever).start()
"""
ASKS = """
import os, sys, time
from pathlib import Path
from urllib.request import urlopen

for name in (os.environ["RAFTYARD_HOST"], "web"):
    while not Path(name).exists():
        try:
            Path(name).write_text(str(urlopen(f"http://{name}:{sys.argv[1]}").status))
        except OSError:
            time.sleep(0.1)
time.sleep(1000)
"""


class Host:
    """One process, with an address of its own."""

    def __init__(self, folder: Path, address: str, port: int, *arguments: str) -> None:
        folder.mkdir()
        self.folder, self.address, self.port = folder, address, port
        settings = {"DEFAULT_HOST": address, "PORT": str(port), "TOKEN": "secret", "RUNTIME": "process"}
        self.yard = YardProcess(folder, *arguments, **settings)

    def call(self, method: str, path: str, body: bytes | None = None) -> Reply:
        return send(method, f"http://{self.address}:{self.port}{path}", body, HEADERS)

    def answers(self, port: int) -> bool:
        try:
            with urllib.request.urlopen(f"http://{self.address}:{port}/", timeout=20) as response:
                return bool(response.status == 200)
        except OSError:
            return False

    def echoes(self, port: int) -> bool:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(1.0)
            client.connect((self.address, port))
            try:
                client.send(b"datagram")
                return client.recv(100) == b"datagram"
            except OSError:
                return False

    def free_port(self) -> int:
        """The number that the service's port without a fixed one has, according to this host. 0: none yet."""
        ports = self.call("GET", "/clusters/0/services/shop_web").body.get("ports", ())
        numbers = [port["published"] for port in ports if port.get("target") == 81]
        return numbers[0] if len(numbers) == 1 else 0

    def found(self) -> set[str]:
        """The names by which a process here has reached the service."""
        return {path.name for path in self.folder.glob("data/.runtimes/replicas/0-*/work/*")}

    def has_proxy(self) -> bool:
        return (self.folder / "data/.proxy/control").exists()


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[tuple[Host, Host]]:
    """Nothing is left of them at the end."""
    base = free_base()
    first = Host(tmp_path / "a", "127.0.0.1", base + 10, "init")
    line = first.yard.wait_for_line("to add a host, run there: raftyard ")
    second = Host(tmp_path / "b", "127.0.0.2", base + 30, *line.partition(": raftyard ")[2].split())
    try:
        second.yard.wait_for_line("to add a host")
        yield first, second
        first.call("DELETE", "/clusters/0/stacks/shop")
        until(lambda: not first.has_proxy() and not second.has_proxy())
    finally:
        for host in (first, second):
            host.yard.stop()


def test_published_ports_answer_on_a_host_without_replicas(hosts: tuple[Host, Host]) -> None:
    first, second = hosts
    until(lambda: len(second.call("GET", "/clusters/0/nodes").body.get("results", ())) == 2)
    port = free_base() + 50
    web = {"command": [sys.executable, "-c", SERVER], "ports": [f"{port}:80", "81", f"{port}:53/udp"]}
    asks = {"command": [sys.executable, "-c", ASKS, str(port)], "deploy": {"mode": "global"}}
    body = json.dumps({"services": {"web": web, "asks": asks}}).encode()
    assert first.call("PUT", "/clusters/0/stacks/shop", body).status in (200, 201)
    until(lambda: all(host.answers(port) and host.echoes(port) for host in hosts))
    assert all(host.has_proxy() for host in hosts)
    free = until(second.free_port)
    until(lambda: all(host.answers(free) for host in hosts))
    until(lambda: sum(len([*host.folder.glob("data/.runtimes/replicas/0-*")]) for host in hosts) == 1 + len(hosts))
    names = ["web"] if CAN_MOUNT else []
    until(lambda: all(host.found() == {host.address, *names} for host in hosts))
