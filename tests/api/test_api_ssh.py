"""The relay behind `ssh://` URLs, and what users are told if it does not start. `tests/engines/test_uploads.py` has a
real SSH server."""

import os
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from queue import SimpleQueue
from threading import Thread

import pytest

from raftyard.actors.errors import InvalidRequest
from raftyard.api.calling.exchange import SshFailed
from raftyard.api.calling.relay import GREETING, Relay
from raftyard.api.client import Client
from raftyard.cli.client import relay
from raftyard.cli.errors import Failed
from raftyard.cli.install.remote import read_there


class Ends:
    """Two relays that are connected to each other."""

    def __init__(self) -> None:
        self.wire = socket.socketpair()
        self._files = [(end.makefile("rb"), end.makefile("wb")) for end in self.wire]
        self._accepted: SimpleQueue[socket.socket] = SimpleQueue()
        self._client, server = (Relay(*files) for files in self._files)
        self._threads = [Thread(target=self._client.run), Thread(target=server.run, args=(self._accept,))]
        self._sockets = [*self.wire]
        for thread in self._threads:
            thread.start()

    def _accept(self) -> socket.socket:
        ours, theirs = socket.socketpair()
        self._accepted.put(theirs)
        return ours

    def connect(self) -> tuple[socket.socket, socket.socket]:
        pair = self._client.open_connection(), self._accepted.get()
        self._sockets += pair
        return pair

    def close(self) -> None:
        for end in self.wire:  # On Windows, a shutdown only wakes the reader at the other end.
            with suppress(OSError):
                end.shutdown(socket.SHUT_WR)
        for thread in self._threads:
            thread.join()
        for _, writer in self._files:
            with suppress(OSError):  # It may hold data that can no longer be sent.
                writer.close()
        for end in self._sockets:
            end.close()


@pytest.fixture
def ends() -> Iterator[Ends]:
    made = Ends()
    yield made
    made.close()


def read_all(end: socket.socket) -> bytes:
    return b"".join(iter(lambda: end.recv(1 << 16), b""))


def test_a_connection_that_nobody_reads_delays_no_other_and_loses_nothing(ends: Ends):
    (slow, sender), (client, server) = ends.connect(), ends.connect()
    data = bytes(range(256)) * 30_000
    sending = Thread(target=lambda: (sender.sendall(data), sender.close()))
    sending.start()
    client.sendall(b"?")
    assert server.recv(1) == b"?"
    server.sendall(b"answer")
    server.close()
    assert read_all(client) == b"answer"
    assert sending.is_alive(), "it waits for its reader"
    assert read_all(slow) == data
    sending.join()


def test_connections_end_with_the_login(ends: Ends):
    client, server = ends.connect()
    ends.wire[1].shutdown(socket.SHUT_WR)
    assert read_all(client) == read_all(server) == b""


@pytest.mark.parametrize("url", ["ssh://-oProxyCommand=x", "ssh://root@", "ssh://a:b", "ssh://a/path", "ssh://u:pw@a"])
def test_a_wrong_url_is_refused(url: str):
    with pytest.raises(InvalidRequest, match="is not the URL of a server"):
        Client(url).ask("GET", "stats")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs a shell")
@pytest.mark.parametrize(
    ("code", "told"),
    [
        (255, "cannot be reached"),
        (127, "Raftyard is not installed on"),
        (2, "version of Raftyard on ssh://me@Old:22 cannot be used through SSH"),
        (3, "no server answers on ssh://me@Old:22"),
        (142, "ended with exit code 142: Welcome\ntry: ssh -p 22 me@Old raftyard status"),
    ],
)
def test_a_relay_that_does_not_start_is_explained(tmp_path, monkeypatch, code: int, told: str):
    (tmp_path / "ssh").write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/words; echo Welcome; exit {code}\n')
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with pytest.raises(SshFailed, match=told):
        Client("ssh://me@Old:22").ask("GET", "stats")
    assert (tmp_path / "words").read_text().endswith(" -l me -p 22 -- Old raftyard relay\n")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs a shell")
def test_the_installer_shows_why_a_login_is_refused(tmp_path, monkeypatch, capsys):
    (tmp_path / "ssh").write_text("#!/bin/sh\necho Log in as ubuntu.; exit 142\n")
    (tmp_path / "ssh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.delenv("SUDO_USER", raising=False)
    with pytest.raises(Failed, match="see its output above"):
        read_there("root@server", "true")
    assert capsys.readouterr().err == "Log in as ubuntu.\n"


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs a shell")
@pytest.mark.parametrize(("allowed", "is_root"), [("*", True), ("*relay", True), ("nothing", False)])
def test_the_relay_uses_sudo_even_if_its_rule_only_allows_raftyard(tmp_path, monkeypatch, allowed, is_root):
    (tmp_path / "greeting").write_bytes(GREETING)
    (tmp_path / "sudo").write_text(f'#!/bin/sh\ncase "$*" in {allowed}) cat {tmp_path}/greeting;; *) exit 1;; esac\n')
    (tmp_path / "sudo").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    started = []
    monkeypatch.setattr(os, "execvp", lambda _, words: started.append(words[-1]))
    relay._continue_as_root()
    assert started == ["relay"] * is_root
