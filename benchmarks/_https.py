"""Web servers with HTTPS in front of the same replicas: Raftyard's, and HAProxy and Caddy alone. And their clients."""

import contextlib
import select
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.haproxy_config import WebAddresses
from raftyard.actors.ingress.domains.web_server import Route

from . import cpu_s_of
from ._http import REQUEST

DOMAIN = "shop.localhost"
REQUEST_HTTPS = REQUEST.replace(b"Host: web", f"Host: {DOMAIN}".encode())
TRUSTING = ssl.create_default_context()
TRUSTING.check_hostname, TRUSTING.verify_mode = False, ssl.CERT_NONE
Server = tuple[int, list[int]]
"""The port for HTTPS, and the processes."""


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        free = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [one.getsockname()[1] for one in free]


@contextlib.contextmanager
def ours(published: tuple[int, int], *, has_log: bool = True) -> Iterator[Server]:
    """HAProxy as Raftyard runs it, in front of a published port, whose proxy is the second number."""
    port, proxy = published
    http_port, https_port = free_ports(2)
    with TemporaryDirectory(ignore_cleanup_errors=True) as data:  # The request log's process writes once more.
        server = HAProxy(Path(data), WebAddresses(http_port=http_port, https_port=https_port, has_request_log=has_log))
        try:
            route = Route(domain=DOMAIN, path="", host="127.0.0.1", port=port, owner="0/shop/shop_web")
            server.serve((route,), {DOMAIN: _certificate()})
            yield https_port, [server.pid(), proxy, *_list_log_writers(server)]
        finally:
            server.end()
            server.close()


def _list_log_writers(server: HAProxy) -> list[int]:
    writer = server._log_writer
    return [] if writer is None or writer._process is None else [writer._process.pid]


def haproxy(ports: list[int]) -> contextlib.AbstractContextManager[Server]:
    servers = "\n".join(f"  server web{at} 127.0.0.1:{at}" for at in ports)
    config = (
        "defaults\n  mode http\n  timeout connect 3s\n  timeout client 1h\n  timeout server 1h\n  option forwardfor\n"
        f"listen web\n  bind 127.0.0.1:PORT ssl crt both.pem\n  balance roundrobin\n{servers}\n"
    )
    return _alone("haproxy", ["-q", "-db", "-f", "config"], config)


def caddy(ports: list[int], *, has_log: bool = False) -> contextlib.AbstractContextManager[Server]:
    servers = " ".join(f"127.0.0.1:{at}" for at in ports)
    log = "  log {\n    output file access.log\n  }\n" if has_log else ""
    config = (
        "{\n  admin off\n  auto_https off\n}\n"
        f"https://{DOMAIN}:PORT {{\n  bind 127.0.0.1\n  tls both.pem both.pem\n  reverse_proxy {servers}\n{log}}}\n"
    )
    return _alone("caddy", ["run", "--adapter", "caddyfile", "--config", "config"], config)


@contextlib.contextmanager
def _alone(program: str, arguments: list[str], config: str) -> Iterator[Server]:
    (port,) = free_ports(1)
    with TemporaryDirectory() as folder:
        (Path(folder) / "both.pem").write_text(_certificate())
        (Path(folder) / "config").write_text(config.replace("PORT", str(port)))
        environment = {"HOME": folder, "PATH": "/usr/sbin:/usr/bin:/bin"}
        found = shutil.which(program) or program
        process = subprocess.Popen([found, *arguments], cwd=folder, env=environment, stderr=subprocess.DEVNULL)
        try:
            wait_for(lambda: connect(port).close())
            yield port, [process.pid]
        finally:
            process.kill()
            process.wait()


def _certificate() -> str:
    return issue(new_authority(time.time()), DOMAIN, time.time())


def wait_for(attempt: Callable[[], object], within_s: float = 30.0) -> None:
    """Until it raises no OSError."""
    until = time.monotonic() + within_s
    while True:
        try:
            attempt()
        except OSError:
            if time.monotonic() > until:
                raise
            time.sleep(0.02)
        else:
            return


def connect(port: int, domain: str = DOMAIN) -> ssl.SSLSocket:
    plain = socket.create_connection(("127.0.0.1", port), 20)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return TRUSTING.wrap_socket(plain, server_hostname=domain)


def cpu_us_per_request(server: Server, clients: int, for_s: float) -> float:
    """Each client sends the next request at once, on the same connection. Handshakes do not count."""
    port, processes = server
    poller = select.epoll()
    connections: dict[int, ssl.SSLSocket] = {}
    for _ in range(clients):
        connection = connect(port)
        connections[connection.fileno()] = connection
        poller.register(connection.fileno(), select.EPOLLIN)
        _ask(connection)
        connection.sendall(REQUEST_HTTPS)
    answered, until, begin = 0, time.monotonic() + for_s, sum(map(cpu_s_of, processes))
    while time.monotonic() < until:
        for fd, _ in poller.poll(1.0):
            _read(connections[fd])
            answered += 1
            connections[fd].sendall(REQUEST_HTTPS)
    used_s = sum(map(cpu_s_of, processes)) - begin
    for connection in connections.values():
        connection.close()
    return 1e6 * used_s / answered


def _ask(connection: ssl.SSLSocket) -> None:
    connection.sendall(REQUEST_HTTPS)
    _read(connection)


def _read(connection: ssl.SSLSocket) -> None:
    answer = b""
    while not answer.endswith(b"x" * 100):
        part = connection.recv(4096)
        if not part:
            raise RuntimeError("a connection ended before its answer")
        answer += part
