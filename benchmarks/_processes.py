"""Our own members as three processes on loopback, like those of etcd.

`python -m benchmarks._processes ME MEMBERS SECRET DATA` is one of them, which reads orders from standard input. The
load comes from asyncio in the leader's process, or from _clients.py.
"""

import asyncio
import importlib.util
import json
import secrets
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from msgspec import msgpack

from raftyard.actors import Live, Replicated

from . import cpu_s_of, talk
from ._etcd import _free_ports
from ._loads import PATIENCE_S, PAYLOAD, load_from_asyncio

COMMAND = ("key", PAYLOAD)
CLIENTS, PAUSE_S = 20, 0.01
"""In each process, and their pause after each answer, when they look for elections under load."""


class Processes:
    """The three of them, as a context manager; `is_there` is False without pyzmq."""

    def __init__(self, *, is_durable: bool = True) -> None:
        self._is_durable = is_durable
        self.is_there = importlib.util.find_spec("zmq") is not None
        if not self.is_there:
            talk("pyzmq is not installed, so the figures of three processes are null: pip install 'raftyard[hosts]'")
        self.running: dict[str, subprocess.Popen[str]] = {}
        """By address, which is also the name of the member."""
        self._secret = secrets.token_urlsafe()
        self._place: TemporaryDirectory[str] | None = None

    def __enter__(self) -> Self:
        if not self.is_there:
            return self
        self._place = TemporaryDirectory(dir=".")
        self._members = [f"127.0.0.1:{port}" for port in _free_ports(3)]
        for me in self._members:
            self.start(me)
        return self

    def __exit__(self, *_: object) -> None:
        for me in tuple(self.running):
            self.kill(me)
        if self._place is not None:
            self._place.cleanup()

    def start(self, me: str) -> None:
        """Start a process, which continues with its data."""
        assert self._place is not None
        data = Path(self._place.name).resolve() / me.partition(":")[2]
        command = [
            sys.executable,
            "-m",
            "benchmarks._processes",
            me,
            ",".join(self._members),
            self._secret,
            str(data) if self._is_durable else "",
        ]
        pipe = subprocess.PIPE
        self.running[me] = subprocess.Popen(
            command, stdin=pipe, stdout=pipe, text=True, cwd=Path(__file__).parent.parent
        )

    def kill(self, me: str) -> None:
        """End a process by SIGKILL."""
        process = self.running.pop(me)
        process.kill()
        process.communicate()

    def load(self, outstanding: int, for_s: float) -> list[int]:
        """Sorted latencies in nanoseconds of the commands that were answered within for_s after the warm-up."""
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until:
            for me in self.running:
                took: list[int] | None = self.ask(me, verb="load", outstanding=outstanding, for_s=for_s)
                if took is not None:
                    return took
            time.sleep(0.05)
        raise RuntimeError(f"no leader within {PATIENCE_S:g} s; the machine is too busy to measure")

    def ask(self, me: str, **order: Any) -> Any:
        """The answer of one process to an order: see Orders."""
        process = self.running[me]
        assert process.stdin is not None and process.stdout is not None
        process.stdin.write(json.dumps(order) + "\n")
        process.stdin.flush()
        return json.loads(process.stdout.readline())

    def leader(self) -> str:
        """The address of the leader, once all members participate and agree."""
        until = time.monotonic() + PATIENCE_S
        while time.monotonic() < until:
            leaders = {self.ask(me, verb="leader") for me in self.running}
            if len(leaders) == 1 and (leader := leaders.pop()) is not None:
                return str(leader)
            time.sleep(0.05)
        raise RuntimeError(f"no agreement on a leader within {PATIENCE_S:g} s; the machine is too busy to measure")

    def work(self, for_s: float) -> tuple[float, int]:
        """Calls through all processes at once: how many commands were applied per second, and how many elections took
        place meanwhile."""
        self.leader()
        with ThreadPoolExecutor() as pool:
            done = list(pool.map(lambda me: self.ask(me, verb="work", for_s=for_s), self.running))
        return sum(one["answered"] for one in done) / for_s, sum(one["elected"] for one in done)

    def describe_access(self) -> tuple[str, ...]:
        """Return what a client needs to connect: the address of the leader, and the secret."""
        return self.leader(), self._secret

    def list_pids(self) -> list[int]:
        """List the IDs of the processes, the leader's first."""
        leader = self.leader()
        return [self.running[me].pid for me in sorted(self.running, key=lambda me: me != leader)]

    def cpu_s(self) -> float:
        """The CPU seconds so far of all that run, all their threads."""
        return sum(cpu_s_of(process.pid) for process in self.running.values())


class Values:
    """A state machine that stores a value for each key, as etcd does."""

    def __init__(self) -> None:
        self._values: dict[str, bytes] = {}
        self._revision = 0

    def apply(self, command: Any) -> int:
        """Store a value, and return the number of commands so far."""
        key, value = command
        self._values[key] = value
        self._revision += 1
        return self._revision

    def read(self, key: Any) -> bytes | None:
        """Return the value of a key."""
        return self._values.get(key)

    def snapshot(self) -> bytes:
        """Encode the whole state."""
        return msgpack.encode((self._values, self._revision))

    def restore(self, data: bytes) -> None:
        """Take a snapshot over."""
        self._values, self._revision = msgpack.decode(data)


class Orders:
    """What one process does for the benchmark. Each method is a verb."""

    def __init__(self, system: Live, group: Replicated, me: str) -> None:
        self._system = system
        self._group = group
        self._me = me

    def load(self, outstanding: int, for_s: float) -> list[int] | None:
        """Sorted latencies, or None where that process does not lead."""
        if self._group.leader() != self._me:
            return None
        self._group.read()  # The leader may have just been elected.
        return load_from_asyncio(self._group, COMMAND, outstanding, for_s)

    def work(self, for_s: float) -> dict[str, int]:
        """Calls from several clients for some time: how many were answered, and how often this member was elected."""
        elected = []
        self._system.events.observe(lambda event: elected.append(event) if event.kind == "leader-elected" else None)
        until = time.monotonic() + for_s
        answered = 0

        async def client() -> None:
            nonlocal answered
            while time.monotonic() < until:
                await self._group.call_async(COMMAND, PATIENCE_S)
                answered += 1
                await asyncio.sleep(PAUSE_S)

        async def clients() -> None:
            await asyncio.gather(*(client() for _ in range(CLIENTS)))

        asyncio.run(clients())
        return {"answered": answered, "elected": len(elected)}

    def leader(self) -> str | None:
        """Who leads, once the member here has everything and is connected to the others."""
        self._group.read(timeout_s=PATIENCE_S, member=self._me)
        assert self._group._transport is not None
        return None if self._group._transport.problems() else self._group.leader()


def _serve(me: str, members: str, secret: str, data: str) -> None:
    peers = [member for member in members.split(",") if member != me]
    with (
        Live() as system,
        Replicated(system, "bench", Values, data=data or None, me=me, peers=peers, secret=secret) as group,
    ):
        orders = Orders(system, group, me)
        for line in sys.stdin:
            order = json.loads(line)
            print(json.dumps(getattr(orders, order.pop("verb"))(**order)), flush=True)


if __name__ == "__main__":
    _serve(*sys.argv[1:])
