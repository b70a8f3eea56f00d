"""A request to a domain is executed once, even if its replica hangs up."""

import socket
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

import msgspec
import pytest
from served_shop import GRPC_ROUTE, Shop, needs_haproxy, served_shop

from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.web_server import WebServerAway

pytestmark = [pytest.mark.slow, needs_haproxy]
DOMAINS = ("plain.test", "sticky.test", "compressed.test", "https.test", "sticky-https.test")


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    with served_shop(tmp_path_factory.mktemp("shop")) as shop:
        yield shop


@pytest.fixture
def shop(started: Shop) -> Shop:
    started.received.clear()
    return started


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
@pytest.mark.parametrize("domain", DOMAINS)
@pytest.mark.parametrize(("options", "runs"), [("-d cart=7", 1), ("-X PROPFIND", 1), ("", 2)])
def test_a_hang_up_gives_502_and_only_a_get_is_repeated(
    shop: Shop, version: str, domain: str, options: str, runs: int
) -> None:
    statuses = shop.curl(domain, "/", "/die", "/", "/reset", "/", options=f"{version} {options}")
    assert statuses == [200, 502, 200, 502, 200]
    assert shop.count("/die") == runs
    assert 1 <= shop.count("/reset") <= runs


@pytest.mark.parametrize("version", ["--http1.1", "--http2"])
@pytest.mark.parametrize("path", ["/die", "/reset"])
@pytest.mark.parametrize("expect", ["Expect:", "Expect:100-continue"])
def test_so_does_one_during_an_upload(shop: Shop, tmp_path: Path, version: str, path: str, expect: str) -> None:
    (tmp_path / "photo").write_bytes(bytes(8 << 20))
    options = f"{version} -H {expect} --data-binary @{tmp_path}/photo"
    assert shop.curl("plain.test", "/", path, options=options) == [200, 502]
    assert shop.count(path) == 1


def test_a_hang_up_is_counted_as_an_error_of_its_replica(shop: Shop) -> None:
    def count() -> tuple[int, int]:
        (view,) = [view for key, view in shop.proxy.traffic().items() if key[1] == "web"]
        return view["answers"]["5xx"], sum(errors for *_, errors in view.get("replicas", ()))

    before, _ = count()
    assert shop.curl("plain.test", "/die", options="-d cart=7") == [502]
    assert count() == (before + 1, 1)


@pytest.mark.parametrize("domain", DOMAINS)
def test_unsafe_methods_get_fresh_connections(shop: Shop, domain: str) -> None:
    shop.curl(domain, "/", "/")
    assert shop.curl(domain, *["/"] * 4, options="-d cart=7 -b raftyard-sticky=7") == [200] * 4
    connections = [one.connection for one in shop.received]
    assert all(connections.count(connection) == 1 for connection in connections[2:])


@pytest.mark.parametrize("domain", ["plain.test", "compressed.test", "https.test"])
def test_gets_share_their_connections(shop: Shop, domain: str) -> None:
    assert shop.curl(domain, *["/"] * 40) == [200] * 40
    assert len({one.connection for one in shop.received}) < 20


@pytest.mark.parametrize("domain", DOMAINS)
@pytest.mark.parametrize("method", ["GET", "POST"])
def test_neither_replicas_nor_visitors_see_our_headers(shop: Shop, domain: str, method: str) -> None:
    response = shop.send(f"{method} / HTTP/1.1\r\nHost: {domain}\r\n\r\n".encode())
    assert {name.lower() for name in response.headers} <= {
        *("server", "date", "content-length"),
        *("set-cookie", "cache-control"),
    }
    (received,) = shop.received
    assert set(received.headers) == {"host", "x-real-ip", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host"}


def test_a_client_of_the_published_port_gets_the_hang_up_and_no_new_header(shop: Shop) -> None:
    with socket.create_connection(("127.0.0.1", shop.port), 20) as client:
        client.sendall(b"GET / HTTP/1.1\r\n\r\n")
        answer = b""
        while not answer.endswith(b"ok"):
            answer += client.recv(4096)
        assert b"raftyard" not in answer
        client.sendall(b"POST /die HTTP/1.1\r\n\r\n")
        assert client.recv(4096) == b""


def test_the_relay_works_while_haproxy_is_replaced_or_fails_to_be(tmp_path: Path) -> None:
    with served_shop(tmp_path) as shop, socket.create_server(("127.0.0.1", 0)) as taken:
        addresses = msgspec.structs.replace(shop.addresses, http_port=taken.getsockname()[1])
        with pytest.raises(WebServerAway):
            HAProxy(tmp_path, addresses).serve(shop.routes, shop.certificates)
        assert shop.curl("https.test", "/") == [200]
        with closing(HTTPSConnection("plain.test", timeout=20)) as kept:
            kept.sock = shop.connect()
            for routes in (shop.routes, shop.routes[:-1]):
                shop.haproxy.serve(routes, shop.certificates)
                kept.request("POST", "/", headers={"Host": "https.test"})
                assert kept.getresponse().read() == b"ok"


def test_a_port_with_an_ipv6_address_gives_502_as_well(tmp_path: Path) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    with served_shop(tmp_path) as shop:
        shop.haproxy.serve((msgspec.structs.replace(shop.routes[0], host="::1"), GRPC_ROUTE), shop.certificates)
        assert shop.curl("plain.test", "/", "/die", options="--http2 -d cart=7") == [200, 502]
        assert shop.curl("plain.test", "/", "/die?get", options="--http2") == [200, 502]
        assert (shop.count("/die"), shop.count("/die?get")) == (1, 2)
