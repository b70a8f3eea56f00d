"""Three members in real processes, behind relays that can cut their connections.

`python member_processes.py ME LISTEN DATA MEMBER...` is one of them. It only uses names that 0.8.0 has, too.
"""

import json
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Thread
from typing import NamedTuple

from raftyard.actors import Live, Replicated

SECRET = "only for these tests"


class Numbers:
    """Records each command, and answers with its position."""

    def __init__(self) -> None:
        self.numbers: list[int] = []

    def apply(self, number: int) -> int:
        self.numbers.append(number)
        return len(self.numbers) - 1

    def read(self, query: object) -> list[int]:
        return self.numbers

    def snapshot(self) -> bytes:
        return json.dumps(self.numbers).encode()

    def restore(self, data: bytes) -> None:
        self.numbers = json.loads(data)


class Relay:
    """Forwards the connections to its `address` to `target`, a free address for a member."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        with socket.create_server(("127.0.0.1", 0)) as free:
            self._target = free.getsockname()
        self.target = f"127.0.0.1:{self._target[1]}"
        self._sockets: list[socket.socket] = []
        self._threads = [Thread(target=self._accept_connections)]
        self._threads[0].start()

    def _accept_connections(self) -> None:
        while True:
            try:
                near, _ = self._listener.accept()
            except OSError:
                return
            try:
                far = socket.create_connection(self._target)
            except OSError:
                near.close()
                continue
            for source, sink in ((near, far), (far, near)):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._sockets.append(source)
                self._threads.append(Thread(target=_forward_bytes, args=(source, sink)))
                self._threads[-1].start()

    def cut_connections(self) -> None:
        """End all connections, with whatever is in flight. New ones are accepted."""
        for connection in tuple(self._sockets):
            _shut_down(connection)

    def close(self) -> None:
        _shut_down(self._listener)
        self._threads[0].join()
        self.cut_connections()
        for thread in self._threads:
            thread.join()
        for connection in (self._listener, *self._sockets):
            connection.close()


def _forward_bytes(source: socket.socket, sink: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    _shut_down(sink)


def _shut_down(connection: socket.socket) -> None:
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


class RunningMember(NamedTuple):
    process: subprocess.Popen[bytes]
    relay: Relay


@contextmanager
def run_members(folder: Path, pythons: Sequence[str] = (sys.executable,) * 3) -> Iterator[dict[str, RunningMember]]:
    """Run a member of the group `app` with each interpreter, and provide them by their addresses."""
    with ExitStack() as running:
        relays = [Relay() for _ in pythons]
        addresses = [relay.address for relay in relays]
        members = {}
        for number, (python, relay) in enumerate(zip(pythons, relays, strict=True)):
            running.callback(relay.close)
            command = [python, __file__, relay.address, relay.target, str(folder / str(number)), *addresses]
            process = running.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))
            running.callback(process.kill)
            members[relay.address] = RunningMember(process, relay)
        yield members


def _serve(me: str, listen: str, data: str, *peers: str) -> None:
    with (
        Live() as system,
        Replicated(system, "app", Numbers, me=me, listen=listen, data=data, peers=peers, secret=SECRET),
    ):
        sys.stdin.read()


if __name__ == "__main__":
    _serve(*sys.argv[1:])
