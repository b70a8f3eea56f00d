"""After a security update, the proxy hands over to a process with the new code."""

import shutil
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from replica import Replica, client, published
from waiting import until

from raftyard.actors.ingress.ports import proxy_process
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.runtimes import updated_code
from raftyard.actors.runtimes.process_table import activity_of

MAPS = """\
55d0-55d1 r-xp 00000000 fe:00 11    /usr/sbin/haproxy.dpkg-new (deleted)
7f00-7f01 r-xp 00028000 fe:00 12    /usr/lib/a b/libssl.so.3 (deleted)
7f01-7f02 r-xp 00028000 fe:00 13    /usr/lib/libc.so.6
7f02-7f03 r--p 00000000 fe:00 14    /usr/lib/locale/locale-archive (deleted)
7f03-7f04 rwxs 00000000 00:01 15    /dev/zero (deleted)
7f04-7f05 r-xs 00000000 00:01 16    /memfd:sljit (deleted)
7f05-7f06 r-xs 00000000 fe:00 17    /tmp/#17 (deleted)
7f06-7f07 rwxp 00000000 00:00 0
"""
REQUEST, RESPONSE = b"POST / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"


def test_only_replaced_programs_and_libraries_count() -> None:
    assert updated_code.replaced_code_in(MAPS) == ["/usr/lib/a b/libssl.so.3", "/usr/sbin/haproxy.dpkg-new"]


@pytest.fixture
def proxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ProxyProcess]:
    """Its processes run `library` in the test's folder."""
    update_library(tmp_path)
    load = f"import mmap; f = open('{tmp_path}/library'); code = mmap.mmap(f.fileno(), 0, prot=mmap.PROT_EXEC); "
    monkeypatch.setattr(proxy_process, "_CODE", load + proxy_process._CODE)
    monkeypatch.setattr(updated_code, "CHECK_S", 0.0)
    proxy = ProxyProcess(tmp_path)
    yield proxy
    proxy.end()


def update_library(folder: Path) -> None:
    (folder / "new").write_text("code")
    (folder / "new").replace(folder / "library")


def proxy_id(folder: Path) -> int:
    return int((folder / ".proxy/lock").read_text())


def answer(served: socket.socket, visitor: socket.socket) -> None:
    assert served.recv(1_000).startswith(b"POST /")
    served.sendall(RESPONSE)
    assert visitor.recv(1_000) == RESPONSE


@pytest.mark.slow
def test_open_connections_continue_and_http_clients_follow_later_deployments(
    proxy: ProxyProcess, tmp_path: Path
) -> None:
    old, new = Replica(), Replica()
    proxy.admit("127.0.0.1", 0, ("b",))
    port = proxy.serve((published(old.backend),), True).ports[0].number
    before = proxy_id(tmp_path)
    with client(port) as visitor, old.accept() as served:
        with client(port) as other, old.accept() as session:
            visitor.sendall(REQUEST)
            proxy.poll()
            assert proxy_id(tmp_path) == before
            update_library(tmp_path)

            state = proxy.poll()

            assert proxy_id(tmp_path) != before and state.ports[0].number == port and state.gate
            answer(served, visitor)
            other.sendall(b"PING")
            assert session.recv(4) == b"PING"
        proxy.serve((published(new.backend),), True)
        visitor.sendall(REQUEST)
        with new.accept() as moved:
            answer(moved, visitor)
            until(lambda: not activity_of(before).is_alive)


@pytest.mark.slow
def test_the_proxy_stays_while_no_other_can_start(
    proxy: ProxyProcess, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    replica = Replica()
    port = proxy.serve((published(replica.backend),), True).ports[0].number
    update_library(tmp_path)
    monkeypatch.setattr(sys, "executable", shutil.which("false"))
    proxy.poll()
    with client(port) as visitor, replica.accept() as served:
        visitor.sendall(REQUEST)
        answer(served, visitor)
