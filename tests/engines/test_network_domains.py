"""Domains on several hosts with a real network, and pebble as the certificate authority.

No host can reach anything else, so a certificate can only come from there.
"""

import json
import shutil
import signal
from collections.abc import Iterator
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event, Thread

import pytest
from domain_visitors import REPLICA, Authority, all_answer, connected
from network_cluster import start_cluster
from network_hosts import PATIENCE_S, NetworkHost, network, skip_without_namespaces
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

PROGRAMS = ("haproxy", "certbot", "pebble", "pebble-challtestsrv", "openssl")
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


def is_leading(host: NetworkHost) -> bool:
    own = next(one["nodes"] for one in host.call("GET", "/clusters/0/hosts")["results"] if one["is_here"])
    nodes = host.call("GET", "/clusters/0/stats")["nodes"]
    return any(node["id"] in own and node["stats"].get("state") == "LEADER" for node in nodes)


def test_every_host_serves_a_domain_with_the_same_certificate(
    yard: tuple[list[NetworkHost], Authority],
) -> None:
    hosts, authority = yard
    outside = authority.host
    start_cluster(hosts)
    leader = next(host for host in hosts if is_leading(host))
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


@pytest.mark.release("long-host-tests")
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
