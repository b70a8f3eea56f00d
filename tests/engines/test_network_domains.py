"""Domains on several hosts with a real network, and pebble as the certificate authority.

No host can reach anything else, so a certificate can only come from there.
"""

from __future__ import annotations

import json
import shutil
import signal
import socket
import ssl
import subprocess
from collections.abc import Iterator, Sequence
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event, Thread

import pytest
from network_cluster import start_cluster
from network_hosts import PATIENCE_S, NetworkHost, network, skip_without_namespaces
from yard_process import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

PROGRAMS = ("haproxy", "certbot", "pebble", "pebble-challtestsrv", "openssl")
REPLICA = """
import http.server, os
class Answer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if "Upgrade" in self.headers:
            return self.chat()
        self.send_response(200); self.send_header("Content-Length", "3"); self.end_headers(); self.wfile.write(b"web")
    def chat(self):
        self.send_response(101); self.send_header("Connection", "Upgrade"); self.send_header("Upgrade", "websocket")
        self.send_header("Sec-WebSocket-Accept", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="); self.end_headers()
        while data := self.connection.recv(100):
            self.connection.sendall(data)
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Answer).serve_forever()
"""
OPEN = b"""\
GET / HTTP/1.1\r
Host: chat.example.com\r
Connection: Upgrade\r
Upgrade: websocket\r
Sec-WebSocket-Version: 13\r
Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r
\r
"""
"""Opens a WebSocket, with the key in the example of RFC 6455."""
RENEWED_S = 40
"""The first certificate of a domain is renewed after this time, in the test about that."""


class Authority:
    """pebble on a host of its own, with a name server that resolves every name to one address. Its certificates are
    valid for `valid_s`."""

    def __init__(self, host: NetworkHost, valid_s: int, resolver: str = "127.0.0.1:8053") -> None:
        self.host = host
        self.root = host.folder / "authority.pem"
        host.shell(
            f"openssl req -x509 -newkey rsa:2048 -nodes -days 9 -subj /CN=pebble -keyout key.pem -out {self.root} "
            f"-addext subjectAltName=IP:{host.address}"
        )
        config = {
            "listenAddress": f"{host.address}:14000",
            "managementListenAddress": f"{host.address}:15000",
            "certificate": str(self.root),
            "privateKey": "key.pem",
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": valid_s,
        }
        (host.folder / "pebble.json").write_text(json.dumps({"pebble": config}))
        names = "pebble-challtestsrv -http01 '' -https01 '' -tlsalpn01 '' -defaultIPv6 '' -dns01 127.0.0.1:8053"
        self._programs = [self._start(names), self._start(f"pebble -config pebble.json -dnsserver {resolver}")]

    def _start(self, command: str) -> subprocess.Popen[bytes]:
        with (self.host.folder / "log").open("ab") as log:
            inside = self.host.inside("sh", "-c", f"exec {command}")
            environment = self.host.environment | {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
            return subprocess.Popen(inside, cwd=self.host.folder, env=environment, stdout=log, stderr=log)

    def ask(self, host: NetworkHost) -> None:
        """From now on, all domains lead there."""
        command = f"""curl -sf localhost:8055/set-default-ipv4 -d '{{"ip": "{host.address}"}}' && echo done"""
        until(lambda: self.host.shell(command, code=None), PATIENCE_S)

    def close(self) -> None:
        for program in self._programs:
            program.kill()
            program.wait()


@pytest.fixture
def yard(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[tuple[list[NetworkHost], Authority]]:
    """Three hosts, and one for the authority."""
    skip_without_namespaces()
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing:
        pytest.skip(f"no {', '.join(missing)}: apt-get install haproxy certbot pebble openssl")
    with network(tmp_path, 4) as made:
        *hosts, outside = made
        authority = Authority(outside, getattr(request, "param", 90 * 24 * 3600))
        for host in hosts:
            host.environment |= {
                "RUNTIME": "process",
                "CERTIFICATES": f"https://{outside.address}:14000/dir",
                "CERTIFICATES_ROOT": str(authority.root),
            }
        try:
            yield hosts, authority
        finally:
            for host in hosts:
                host.end()
            for host in hosts:
                host.shell("raftyard replicas remove data --yes", code=None)
            authority.close()


def connected(outside: NetworkHost, host: NetworkHost, domain: str) -> ssl.SSLSocket:
    """A connection to a domain on this host."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with outside.entered():
        return context.wrap_socket(socket.create_connection((host.address, 443), 5), server_hostname=domain)


def look(outside: NetworkHost, host: NetworkHost, domain: str) -> tuple[str, str] | None:
    """The certificate that a host shows for a domain, and what it answers."""
    try:
        with connected(outside, host, domain) as connection:
            connection.sendall(f"GET / HTTP/1.1\r\nHost: {domain}\r\nConnection: close\r\n\r\n".encode())
            answer = b"".join(iter(lambda: connection.recv(4096), b""))
            shown = connection.getpeercert(binary_form=True)
            assert shown is not None
            return ssl.DER_cert_to_PEM_cert(shown), answer.decode().rpartition("\r\n\r\n")[2]
    except OSError:
        return None


def all_answer(outside: NetworkHost, hosts: Sequence[NetworkHost], domain: str) -> str:
    """Waits until all hosts answer with the same certificate, and returns it."""

    def seen() -> str:
        first, *others = [look(outside, host, domain) for host in hosts]
        return first[0] if first is not None and first[1] == "web" and set(others) <= {first} else ""

    return until(seen, PATIENCE_S)


def test_every_host_serves_a_domain_with_the_same_certificate(
    yard: tuple[list[NetworkHost], Authority],
) -> None:
    hosts, authority = yard
    outside = authority.host
    start_cluster(hosts)
    leader = next(host for host in hosts if "became leader" in host.log())
    others = [host for host in hosts if host is not leader]
    authority.ask(others[0])
    replica = hosts[0].folder / "replica.py"
    replica.write_text(REPLICA)
    hosts[0].shell(f"raftyard service create web --domain shop.example.com --wait -- python3 {replica}")
    first = all_answer(outside, hosts, "shop.example.com")
    leader.end()
    leader.shell("raftyard replicas remove data --yes")
    until(lambda: others[0].call("GET", "/clusters/0/services/web"), PATIENCE_S)
    others[0].shell("raftyard service update web --domain shop.example.com --domain new.example.com")
    all_answer(outside, others, "new.example.com")
    assert all_answer(outside, others, "shop.example.com") == first, "nothing is issued twice"


class Visitor(Thread):
    """Requests a page again and again, through one connection as long as the server keeps that."""

    def __init__(self, outside: NetworkHost, host: NetworkHost, domain: str) -> None:
        super().__init__(daemon=True)
        self._place = outside, host, domain
        self._is_done = Event()
        self.pages = self.connections = 0
        self.failures: list[str] = []

    def run(self) -> None:
        client = HTTPConnection(self._place[2])
        while not self._is_done.is_set():
            try:
                if client.sock is None:
                    client.sock = connected(*self._place)
                    self.connections += 1
                client.request("GET", "/")
                assert client.getresponse().read() == b"web"
                self.pages += 1
            except (OSError, HTTPException, AssertionError) as error:
                self.failures.append(f"after {self.pages} pages: {error!r}")
                client.close()

    def goes_on(self) -> None:
        before = self.pages
        until(lambda: self.pages > before + 50 or self.failures, PATIENCE_S)
        assert not self.failures

    def end(self) -> None:
        self._is_done.set()
        self.join()


@pytest.mark.parametrize("yard", [RENEWED_S * 3 // 2], indirect=True)
def test_visitors_notice_nothing_of_updates_restarts_new_domains_and_renewed_certificates(
    yard: tuple[list[NetworkHost], Authority],
) -> None:
    (host, *_), authority = yard
    outside = authority.host
    host.serve("raftyard init")
    authority.ask(host)
    (host.folder / "replica.py").write_text(REPLICA)
    spec: dict[str, object] = {"command": ["python3", str(host.folder / "replica.py")]}
    spec |= {"healthcheck": {"http": "/", "interval_s": 0.5}, "update": {"order": "start-first", "monitor_s": 1}}
    (host.folder / "spec.json").write_text(json.dumps(spec))
    for name, port in (("shop", 8081), ("chat", 8082)):
        options = f"--domain {name}.example.com -p {port}:80 --spec spec.json --wait"
        host.shell(f"raftyard service create {name} {options}")
    first = all_answer(outside, [host], "shop.example.com")
    all_answer(outside, [host], "chat.example.com")
    chat = connected(outside, host, "chat.example.com")
    chat.sendall(OPEN)
    assert b" 101 " in chat.recv(4096)
    visitor = Visitor(outside, host, "shop.example.com")
    visitor.start()
    try:
        visitor.goes_on()
        host.shell("raftyard service update shop --env VERSION=2 --wait")
        visitor.goes_on()
        host.shell("raftyard service update shop --domain-add new.example.com")
        all_answer(outside, [host], "new.example.com")
        host.end(signal.SIGTERM)
        host.serve("raftyard serve")
        visitor.goes_on()
        until(lambda: all_answer(outside, [host], "shop.example.com") != first, PATIENCE_S)
        visitor.goes_on()
        chat.sendall(b"still here")
        assert chat.recv(100) == b"still here"
    finally:
        visitor.end()
        chat.close()
