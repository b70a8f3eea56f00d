"""Keeps commands in flight through the public interfaces of `Replicated`: from an actor, and from asyncio."""

import asyncio
import time
from collections.abc import Callable
from typing import Any

import msgspec

from raftyard.actors import Actor, Answered, ApplyCommand, Promise, Replicated

from . import percentile

PAYLOAD = b"p" * 100
WARM_UP_S = 0.3
PATIENCE_S = 60.0

Figures = dict[str, float]
Load = Callable[[Replicated, Any, int, float], list[int]]
"""Keeps so many copies of a command in flight for so many seconds after the warm-up. Returns their sorted latencies in
nanoseconds."""


class Counter:
    """The smallest state machine, like the one that PySyncObj gets: it counts its commands."""

    count = 0

    def apply(self, command: Any) -> int:
        self.count += 1
        return self.count

    def read(self, query: Any) -> int:
        return self.count

    def snapshot(self) -> bytes:
        return str(self.count).encode()

    def restore(self, data: bytes) -> None:
        self.count = int(data)


class _Begin(msgspec.Struct, frozen=True):
    """To the client: begin, and answer with the latencies."""


class _Client(Actor):
    """Sends the next command as soon as one is answered."""

    def __init__(self, group: str, command: Any, outstanding: int, for_s: float) -> None:
        super().__init__()
        self._group, self._command = group, command
        self._outstanding, self._for_s = outstanding, for_s
        self._took_ns: list[int] = []
        self._done: Promise[list[int]] = Promise()

    def on_receive(self, message: Any) -> Promise | None:
        now_ns = self.context.now_ns()
        if isinstance(message, Answered):
            self._note_answer(message, now_ns)
            return None
        self._from_ns = now_ns + round(WARM_UP_S * 1e9)
        self._until_ns = self._from_ns + round(self._for_s * 1e9)
        for _ in range(self._outstanding):
            self._send_command(now_ns)
        return self._done

    def _send_command(self, now_ns: int) -> None:
        self.context.send(
            self._group, ApplyCommand.of(self._command, PATIENCE_S, reply_to=self.context.name, ref=now_ns)
        )

    def _note_answer(self, answer: Answered, now_ns: int) -> None:
        if answer.error is not None:
            self._done.fail(answer.error)
        elif now_ns < self._until_ns:
            if now_ns >= self._from_ns:
                self._took_ns.append(now_ns - answer.ref)
            self._send_command(now_ns)
        else:
            self._outstanding -= 1
            if not self._outstanding:
                self._done.keep(sorted(self._took_ns))


def load_from_actor(group: Replicated, command: Any, outstanding: int, for_s: float) -> list[int]:
    system = group.system
    system.spawn(_Client, "client", group.actor, command, outstanding, for_s)
    try:
        took_ns: list[int] = system.ask("client", _Begin(), timeout_s=for_s + PATIENCE_S)
    finally:
        system.stop("client")
    return took_ns


def load_from_asyncio(group: Replicated, command: Any, outstanding: int, for_s: float) -> list[int]:
    from_ns = time.monotonic_ns() + round(WARM_UP_S * 1e9)
    until_ns = from_ns + round(for_s * 1e9)
    took_ns = []

    async def repeat() -> None:
        while (sent_ns := time.monotonic_ns()) < until_ns:
            await group.call_async(command, PATIENCE_S)
            if from_ns <= (now_ns := time.monotonic_ns()) < until_ns:
                took_ns.append(now_ns - sent_ns)

    async def repeat_in_tasks() -> None:
        await asyncio.gather(*[repeat() for _ in range(outstanding)])

    asyncio.run(repeat_in_tasks())
    return sorted(took_ns)


def figures(took_ns: list[int], for_s: float) -> Figures:
    """What a run's sorted latencies say."""
    return {
        "commits_per_s": len(took_ns) / for_s,
        "p50_ms": percentile(took_ns, 50) / 1e6,
        "p99_ms": percentile(took_ns, 99) / 1e6,
    }
