"""What a new server does with the proxy of an earlier release, which has outlived its server."""

import socket
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from replica import Replica, client, published

from raftyard.actors.ingress.ports import proxy_process
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.programs.proxy.agreed import OLDEST_REVISION, REVISION, VERSION

pytestmark = pytest.mark.slow

_CHANGE_AFTER_FIRST_SERVER = """
from proxy import control
answer, start_talk = control.OpenPorts.answer, control.Talk.__init__
def start_first_talk(*arguments, **options):
    start_talk(*arguments, **options)
    control.Talk.__init__ = start_later_talk
def start_later_talk(*arguments, **options):
    control.OpenPorts.answer = lambda ports, asked: answer(ports, asked) and {{}}
    {change}
    start_talk(*arguments, **options)
control.Talk.__init__ = start_first_talk
"""
"""Makes a proxy obey the test's first server as usual, and give empty answers to later ones."""
UNSUPPORTED = {
    "older revision": f"control.REVISION = {OLDEST_REVISION - 1}",
    "older protocol": f"control.VERSION = {VERSION - 1}; control.OpenPorts.retire = lambda *_: None",
}


class Upgrade:
    """A proxy with one port, and the `server` that has started after it."""

    def __init__(self, data: Path, change: str) -> None:
        self._lock = data / ".proxy/lock"
        self.replica = Replica()
        self.ports = (published(self.replica.backend),)
        first = ProxyProcess(data)
        with pytest.MonkeyPatch.context() as patch:
            if change:
                code = _CHANGE_AFTER_FIRST_SERVER.format(change=change)
                patch.setattr(proxy_process, "_CODE", proxy_process._CODE.replace("; main(", f"{code}main("))
            self.number = first.serve(self.ports, True, "notes").ports[0].number
        first.close()
        self._first_pid = self._lock.read_text()
        self.server = ProxyProcess(data)

    def is_replaced(self) -> bool:
        return self._lock.read_text() != self._first_pid

    def is_serving(self) -> bool:
        with suppress(ConnectionRefusedError), client(self.number) as asking, self.replica.accept() as accepted:
            return are_connected(asking, accepted)
        return False


def are_connected(asking: socket.socket, accepted: socket.socket) -> bool:
    accepted.sendall(b"hello")
    return asking.recv(100) == b"hello"


@pytest.fixture
def supported(tmp_path: Path) -> Iterator[Upgrade]:
    upgrade = Upgrade(tmp_path, "")
    yield upgrade
    upgrade.server.end()


@pytest.fixture(params=UNSUPPORTED)
def unsupported(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Upgrade]:
    upgrade = Upgrade(tmp_path, UNSUPPORTED[request.param])
    yield upgrade
    upgrade.server.end()


def test_the_previous_revision_is_replaced_once_all_ports_are_known_and_clients_stay(
    supported: Upgrade, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proxy_process, "REVISION", REVISION + 1)
    with client(supported.number) as asking, supported.replica.accept() as accepted:
        assert supported.server.recall() == "notes"
        supported.server.serve(supported.ports, False)
        assert not supported.is_replaced()
        supported.server.serve(supported.ports, True)
        assert supported.is_replaced() and supported.is_serving()
        assert are_connected(asking, accepted)


def test_an_unsupported_proxy_keeps_serving_while_no_port_is_known(unsupported: Upgrade) -> None:
    server = unsupported.server
    assert server.recall() is None
    assert server.serve((), False).ports == server.poll().ports == ()
    assert server.traffic() == {}
    assert unsupported.is_serving() and not unsupported.is_replaced()


@pytest.mark.parametrize("is_complete", [True, False])
def test_an_unsupported_proxy_is_replaced_and_clients_stay(unsupported: Upgrade, is_complete: bool) -> None:
    with client(unsupported.number) as asking, unsupported.replica.accept() as accepted:
        [status] = unsupported.server.serve(unsupported.ports, is_complete).ports
        assert (status.number, status.problem) == (unsupported.number, "")
        assert unsupported.is_replaced() and unsupported.is_serving()
        assert are_connected(asking, accepted)


def test_an_unsupported_proxy_closes_its_ports_if_none_is_published_any_more(unsupported: Upgrade) -> None:
    unsupported.server.serve((), True)
    assert not unsupported.is_serving()


def test_an_unsupported_proxy_can_be_ended(unsupported: Upgrade) -> None:
    assert unsupported.server.end()
