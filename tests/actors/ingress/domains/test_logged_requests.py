"""What the real HAProxy writes to the request log."""

import os
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse
from pathlib import Path

import pytest
from msgspec.structs import replace
from served_shop import Handler, Shop, haproxy_version, needs_haproxy, served_shop
from waiting import until

from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.readiness import READY_PATH
from raftyard.actors.ingress.requests import haproxy_log
from raftyard.actors.ingress.requests.reading import read_page
from raftyard.actors.messages.request_log import ReadRequests
from raftyard.actors.programs.request_log import UNLOGGED

pytestmark = [pytest.mark.slow, needs_haproxy]


def logged(shop: Shop) -> list[str]:
    """Return the new lines without their times, durations and sizes."""

    def read() -> list[str]:
        asked = ReadRequests(ref=0, reply_to="", name="", cluster="0")
        lines = [" ".join(line.split()[1:-2]) for line in read_page(shop.haproxy.request_log, asked)["lines"]]
        return lines if lines and " /last " in lines[-1] else []

    shop.curl("plain.test", "/last")
    until(read)
    return read()[:-1]


def get(shop: Shop, target: bytes, host: bytes = b"plain.test", *headers: bytes) -> int:
    return shop.send(b"\r\n".join((b"GET %s HTTP/1.1" % target, b"Host: " + host, *headers, b"", b""))).status


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    with served_shop(tmp_path) as made:
        yield made


def test_each_request_is_logged_with_its_owner_and_replica_but_without_secrets(shop: Shop) -> None:
    routes = [replace(route, owner="0/shop/web") for route in shop.routes]
    routes[1] = replace(routes[1], owner=UNLOGGED)
    shop.haproxy.serve(tuple(routes), shop.certificates)
    assert set(HAProxy(shop.folder, shop.addresses).served()) == set(routes)
    shop.curl("plain.test", "/die?key=secret", options="--http2 -d cart=7 -u ops:secret")
    shop.curl("https.test", "/")
    assert get(shop, b"/", b"office.test") == 403
    assert get(shop, b"/", b"Other.test:443") == 404
    get(shop, READY_PATH.encode())
    get(shop, b"/dashboard", b"sticky.test")
    assert sorted(logged(shop)) == [
        "- - 127.0.0.1 other.test GET / 404",
        "0/shop/web - 127.0.0.1 https.test GET / 200",
        "0/shop/web - 127.0.0.1 office.test GET / 403",
        "0/shop/web web.2 127.0.0.1 plain.test POST /die 502",
    ]


def test_an_answer_that_its_replica_breaks_off_is_an_error(shop: Shop) -> None:
    """HAProxy 3.0 sometimes blames the visitor if the beginning and the end arrive together, so the replica waits."""
    for domain in ("plain.test", "https.test"):
        with shop.connect() as connection, HTTPResponse(connection) as answer:
            connection.sendall(f"GET /half HTTP/1.1\r\nHost: {domain}\r\n\r\n".encode())
            answer.begin()
            assert answer.read(2) == b"ok"
            Handler.breaks_off.release()
            assert answer.read(2) == b""
        shop.curl(domain, "/", options="--http1.1")
    assert sorted(line.split()[-2:] for line in logged(shop)) == [["/", "200"]] * 2 + [["/half", "502"]] * 2


def test_odd_and_long_paths_stay_text_in_one_line(shop: Shop) -> None:
    get(shop, b"/<b>\"'\\%0A")
    get(shop, b"/" + b"x" * 9_000)
    get(shop, b"/", b"a\x1b[2J b\xff")
    assert get(shop, b"/\x1b[2J") == 400
    odd, long, host, malformed = logged(shop)
    assert odd.split()[-2] == "/<b>\"'\\%0A"
    assert long.split()[-2] == "/" + "x" * 999
    assert host.split()[3] == ("a%1B[2j%20b%FF" if haproxy_version() < (3, 0) else "-")
    assert malformed == "- - 127.0.0.1 - - - 400"


def test_behind_a_trusted_proxy_its_visitor_is_logged(tmp_path: Path) -> None:
    with served_shop(tmp_path, trusted_proxies=("127.0.0.1/32",)) as shop:
        assert get(shop, b"/", b"other.test", b"X-Forwarded-For: 203.0.113.7") == 404
        assert logged(shop) == ["- - 203.0.113.7 other.test GET / 404"]


def test_requests_neither_wait_for_the_writer_nor_get_lost_while_it_is_replaced(shop: Shop) -> None:
    writer = shop.haproxy._log_writer._process
    os.kill(writer.pid, signal.SIGKILL)
    writer.wait()
    assert shop.curl("plain.test", "/meanwhile") == [200]
    shop.haproxy.close()
    shop.haproxy = HAProxy(shop.folder, shop.addresses)
    shop.haproxy.serve(shop.routes, shop.certificates)
    assert [line.split()[-2] for line in logged(shop)] == ["/meanwhile"]


def restart_server(shop: Shop) -> int:
    """Return the exit code of the previous writer."""
    writer = shop.haproxy._log_writer._process
    shop.haproxy = HAProxy(shop.folder, shop.addresses)
    shop.haproxy.serve(shop.routes, shop.certificates)
    return writer.wait(60)


def test_a_restart_renews_the_writer_without_losing_a_line(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy_log, "MAX_STOP_S", 60.0)
    paths = [f"/page-{number}" for number in range(90)]
    with ThreadPoolExecutor(1) as visitor:
        for first in range(0, len(paths), 30):
            until(shop.haproxy._log_writer._is_locked)
            visits = visitor.map(lambda path: get(shop, path.encode()), paths[first : first + 30])
            assert restart_server(shop) == 0
            assert set(visits) == {200}
    assert sorted([line.split()[-2] for line in logged(shop)]) == sorted(paths)


def test_a_writer_that_does_not_stop_is_killed(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy_log, "MAX_STOP_S", 0.0)
    until(shop.haproxy._log_writer._is_locked)
    shop.haproxy._log_writer._process.send_signal(signal.SIGSTOP)
    assert shop.curl("plain.test", "/meanwhile") == [200]
    assert restart_server(shop) == -signal.SIGKILL
    assert [line.split()[-2] for line in logged(shop)] == ["/meanwhile"]


def test_the_writer_ends_with_haproxy(shop: Shop) -> None:
    shop.haproxy.end()
    assert shop.haproxy._log_writer._process.wait(60) == 0


def test_a_setting_turns_it_off(tmp_path: Path) -> None:
    with served_shop(tmp_path, has_request_log=False) as shop:
        assert shop.curl("plain.test", "/secret") == [200]
    assert not (tmp_path / ".domains/requests").exists()
    assert b"secret".hex().upper() not in (tmp_path / ".domains/log").read_text()
