"""Finds out which other hosts have stopped answering, and when they and silent replicas answer again.

A host that is cut off or has no power refuses nothing, so it is asked in each round while it has clients from here. A
probe is a TCP connection: the host's kernel accepts it however busy the host is, and its proxy then sends the first
bytes. Probes overlap, so a lost packet does not matter. Rounds are counted instead of time, so that a proxy that was
starved does not blame others.
"""

import errno
import socket
from collections.abc import Iterable

from .forwarding import GREETING_BYTES
from .loop import IN, OUT, Loop
from .next_replica import Endpoint, Replica

ROUND_S = 0.5
SILENT_ROUNDS = 4
"""After this number of rounds without an answer, clients go elsewhere."""
_OPEN_PROBES = 6
"""A probe's answer only counts if it arrives within this number of rounds."""


class Probes:
    """Probes the addresses of all ports, and tracks which of them are silent."""

    def __init__(self, loop: Loop) -> None:
        self.loop = loop
        self.silent: set[Endpoint] = set()
        self._targets: dict[Endpoint, _Target] = {}

    def ask(self, replicas: Iterable[Replica]) -> None:
        """Run one round of probes, given the replicas of all ports."""
        before = self._targets
        self._targets = {}
        for replica in replicas:
            is_used_host = replica.pass_ is not None and (replica.sessions or replica.dials)
            if (is_used_host or replica.address in self.silent) and replica.address not in self._targets:
                self._targets[replica.address] = (
                    before.pop(replica.address) if replica.address in before else _Target(self, replica)
                )
        self.silent.intersection_update(self._targets)
        for target in before.values():
            target.close()
        for target in self._targets.values():
            target.ask()

    def unreachable_s(self, replica: Replica) -> float:
        """Return for how long nothing at this address has answered, not even the kernel."""
        target = self._targets.get(replica.address)
        return 0.0 if target is None else target.unreached * ROUND_S

    def avoid(self, replica: Replica) -> None:
        """Give a replica no clients until it answers a probe, unless there is no other replica."""
        if replica.address not in self.silent:
            self.silent.add(replica.address)
            self.loop.say(f"replica does not answer and is avoided replica={replica}")


class _Target:
    """An address, and the probes that it has not answered."""

    def __init__(self, probes: Probes, replica: Replica) -> None:
        self.loop = probes.loop
        self.replica = replica
        self.open: list[_Probe] = []
        self.unreached = 0
        """The number of rounds since its kernel answered."""
        self._missed = 0
        self._probes = probes

    def ask(self) -> None:
        if len(self.open) >= _OPEN_PROBES:
            self.open[0].close()
        try:
            asked = socket.socket(self.replica.family, socket.SOCK_STREAM)
            asked.setblocking(False)
        except OSError:
            return  # Too many open files, which is not its fault.
        self._missed += 1
        self.unreached += 1
        if self._missed >= SILENT_ROUNDS:
            self._probes.avoid(self.replica)
        _Probe(self, asked)

    def answered(self) -> None:
        self._missed = self.unreached = 0
        if self.replica.address in self._probes.silent:
            self._probes.silent.remove(self.replica.address)
            self.loop.say(f"replica answers again replica={self.replica}")

    def close(self) -> None:
        for probe in tuple(self.open):
            probe.close()


class _Probe:
    """One probe, which is a TCP connection. A refusal counts as an answer, because it costs clients no time."""

    def __init__(self, target: _Target, asked: socket.socket) -> None:
        self._target = target
        self._socket = asked
        self._is_connected = False
        target.open.append(self)
        error = asked.connect_ex(target.replica.address)
        if error in (0, errno.EINPROGRESS):
            target.loop.add(asked.fileno(), OUT, self)
        else:
            self._end(error)

    def ready(self, events: int) -> None:
        """Continue after the target has accepted or refused the connection, or its proxy has sent something."""
        error = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if error or self._target.replica.pass_ is None:
            self._end(error)
        elif self._is_connected:
            try:
                self._socket.recv(GREETING_BYTES)  # Unread data would turn the connection's end into a reset.
            except OSError as reset:
                error = reset.errno or 0
            self._end(error)
        else:
            self._is_connected = True
            self._target.unreached = 0
            self._target.loop.change(self._socket.fileno(), IN)

    def _end(self, error: int) -> None:
        self.close()
        if error in (0, errno.ECONNREFUSED, errno.ECONNRESET):
            self._target.answered()

    def close(self) -> None:
        self._target.open.remove(self)
        self._target.loop.close(self._socket)
