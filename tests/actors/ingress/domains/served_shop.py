"""A shop behind the real HAProxy and the real proxy, whose replicas hang up when they are asked to."""

import os
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPResponse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from struct import pack
from threading import Semaphore, Thread
from typing import Any, NamedTuple

import pytest
from yard_process import free_base

from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.haproxy_config import WebAddresses
from raftyard.actors.ingress.domains.web_server import Route
from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.state.specs.service import Domain, HostPort

needs_haproxy = pytest.mark.skipif(
    shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"]) is None or shutil.which("curl") is None,
    reason="apt-get install haproxy curl",
)
ANY = ssl.create_default_context()
ANY.check_hostname, ANY.verify_mode = False, ssl.CERT_NONE
GRPC_ROUTE = Route(
    domain="grpc.test", path="", host="127.0.0.1", port=0, settings=Domain(name="grpc.test", protocol="grpc")
)
"""Every HAProxy prefers HTTP/2 for this name. Requests over such a connection can be for any domain."""


def haproxy_version() -> tuple[int, int]:
    program = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
    major, minor, *_ = subprocess.check_output([program, "-v"], text=True).split()[2].split(".")
    return int(major), int(minor)


class Received(NamedTuple):
    path: str
    connection: object
    """The handler of its connection. A port number could be used again by a later connection."""
    headers: list[str]


class Handler(BaseHTTPRequestHandler):
    """/die hangs up after the request, /reset in the middle of it, and /half in the middle of the answer, once
    `breaks_off` is released. So does /export, whose answer has no length. /500 is answered with that status."""

    protocol_version = "HTTP/1.1"
    server: Any
    breaks_off = Semaphore(0)

    def do_GET(self) -> None:
        self.server.received.append(Received(self.path, self, [*map(str.lower, self.headers)]))
        if self.path.startswith("/reset"):
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, pack("ii", 1, 0))
            os.close(self.connection.detach())
        else:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.startswith(("/die", "/reset")):
            self.close_connection = True
            return
        self.send_response(int(self.path[1:]) if self.path[1:].isdecimal() else 200)
        self.close_connection = self.path in ("/half", "/export")
        if self.path == "/export":
            self.send_header("Transfer-Encoding", "chunked")
        else:
            self.send_header("Content-Length", "4" if self.close_connection else "2")
        self.end_headers()
        self.wfile.write(b"2\r\nok\r\n" if self.path == "/export" else b"ok")
        if self.close_connection:
            self.breaks_off.acquire(timeout=30)

    do_POST = do_PROPFIND = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Shop:
    """Each of its domains is named after the way to its replicas."""

    def __init__(self, folder: Path, **addresses: Any) -> None:
        self.folder = folder
        self.received: list[Received] = []
        self.http_port = free_base()
        self.https_port = self.http_port + 1
        self.addresses = WebAddresses(http_port=self.http_port, https_port=self.https_port, **addresses)
        self.haproxy, self.proxy = HAProxy(folder, self.addresses), ProxyProcess(None)
        authority = new_authority(time.time())
        self.certificates = {name: issue(authority, name, time.time()) for name in ("plain.test", "grpc.test")}
        self._replicas: list[ThreadingHTTPServer] = []
        self.routes: tuple[Route, ...] = ()
        self.port = 0

    def start(self) -> None:
        (self.folder / "replica.pem").write_text(self.certificates["plain.test"])
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.folder / "replica.pem")
        ports = self._publish("web", None), self._publish("secure", tls)
        self.port, tls_port = [port.number for port in self.proxy.serve(ports, True).ports]
        self.routes = (
            self._route("plain.test", self.port),
            self._route("sticky.test", self.port, sticky=True),
            self._route("compressed.test", self.port, compress=True),
            self._route("office.test", self.port, allow=("192.0.2.7",)),
            self._route("https.test", tls_port, protocol="https"),
            self._route("sticky-https.test", tls_port, protocol="https", sticky=True),
            GRPC_ROUTE,
        )
        self.haproxy.serve(self.routes, self.certificates)

    def _route(self, domain: str, port: int, **settings: Any) -> Route:
        own = Domain(name=domain, **settings) if settings else None
        return Route(domain=domain, path="", host="127.0.0.1", port=port, settings=own)

    def _publish(self, service: str, tls: ssl.SSLContext | None) -> PublishedPort:
        backends = tuple([Backend(host="127.0.0.1", port=self._start_replica(tls)) for _ in range(2)])
        names = tuple([(backend, f"{service}.{slot}") for slot, backend in enumerate(backends, 1)])
        port = HostPort(published=0, target=80, mode="ingress")
        return PublishedPort(cluster="0", service=service, port=port, backends=backends, names=names)

    def _start_replica(self, tls: ssl.SSLContext | None) -> int:
        server: Any = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.received, server.handle_error = self.received, lambda *_: None
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        self._replicas.append(server)
        Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        return int(server.server_address[1])

    def count(self, path: str) -> int:
        """How often replicas have received a request for this path."""
        return [one.path for one in self.received].count(path)

    def curl(self, domain: str, *paths: str, options: str = "") -> list[int]:
        """Request these paths over one connection, and return their statuses."""
        command = self.curl_command(GRPC_ROUTE.domain if "--http2" in options else "plain.test", domain, *paths)
        command += ["-w", "%{stderr}%{http_code} ", *options.split()]
        return [int(status) for status in subprocess.run(command, capture_output=True, check=False).stderr.split()]

    def curl_command(self, name: str, domain: str, *paths: str) -> list[str]:
        """Return the command that connects to `name`, and requests these paths of `domain`."""
        command = ["curl", "-sk", "--noproxy", "*", "-m", "30", "-H", f"Host: {domain}"]
        command += ["--resolve", f"{name}:{self.https_port}:127.0.0.1"]
        return command + [f"https://{name}:{self.https_port}{path}" for path in paths]

    def connect(self) -> ssl.SSLSocket:
        plain = socket.create_connection(("127.0.0.1", self.https_port), 20)
        return ANY.wrap_socket(plain, server_hostname="plain.test")

    def send(self, request: bytes) -> HTTPResponse:
        """Send a request as it is, and read the answer."""
        with self.connect() as connection:
            connection.sendall(request)
            response = HTTPResponse(connection)
            response.begin()
            response.read()
        return response

    def end(self) -> None:
        self.haproxy.end()
        self.haproxy.close()
        self.proxy.close()
        for server in self._replicas:
            with suppress(OSError):
                server.shutdown()
                server.socket.close()


@contextmanager
def served_shop(folder: Path, **addresses: Any) -> Iterator[Shop]:
    shop = Shop(folder, **addresses)
    try:
        shop.start()
        yield shop
    finally:
        shop.end()
