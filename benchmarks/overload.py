"""Offers a group twice as many reads, and then commands, as it can answer, and counts the answers.

Three members and a `ReplicatedClient` share this process, and talk over loopback. Each read and each command takes the
state machine 10 ms. The requests have the default timeout, and arrive at a fixed rate, whether or not they are
answered.
"""

import asyncio
import secrets
import time
from collections import Counter as Counts
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from raftyard.actors import Live, RaftyardError, Replicated, ReplicatedClient

from . import Options, number, sample
from ._etcd import _free_ports
from ._loads import PATIENCE_S, Counter

WORK_S = 0.01
WINDOW_S = 5

Request = Callable[[Any], Awaitable[Any]]


class SlowCounter(Counter):
    def apply(self, command: Any) -> int:
        time.sleep(WORK_S)
        return super().apply(command)

    def read(self, query: Any) -> int:
        time.sleep(WORK_S)
        return super().read(query)


def run(options: Options) -> dict[str, Any]:
    """--seconds (60), --load (2, as a multiple of the capacity)"""
    for_s, load = number(options, "seconds", 60), number(options, "load", 2)
    members, secret = [f"127.0.0.1:{port}" for port in _free_ports(3)], secrets.token_urlsafe()
    with ExitStack() as opened:
        for me in members:
            system = opened.enter_context(Live())
            opened.enter_context(Replicated(system, "bench", SlowCounter, me=me, peers=members, secret=secret))
        client = opened.enter_context(ReplicatedClient("bench", members, secret=secret))
        client.call(None, PATIENCE_S)
        requests = {"reads": client.read_async, "commands": client.call_async}
        return {name: asyncio.run(_overload(request, load, for_s)) for name, request in requests.items()}


async def _overload(request: Request, load: int, for_s: int) -> dict[str, Any]:
    began_s = time.monotonic()
    await asyncio.gather(*[request(None) for _ in range(200)])
    capacity = 200 / (time.monotonic() - began_s)
    answers, errors, memory_mib = Counts[int](), Counts[str](), {}

    async def ask() -> None:
        try:
            await request(None)
        except RaftyardError as error:
            errors[type(error).__name__] += 1
        else:
            answers[int(time.monotonic() - began_s) // WINDOW_S] += 1

    began_s = time.monotonic()
    async with asyncio.TaskGroup() as tasks:
        for sent in range(round(for_s * load * capacity)):
            due_s = sent / (load * capacity)
            await asyncio.sleep(max(0.0, began_s + due_s - time.monotonic()))
            tasks.create_task(ask())
            if due_s >= len(memory_mib) * for_s / 4:
                memory_mib[round(due_s)] = _read_memory_mib()
    return {
        "capacity_per_s": round(capacity),
        "answers_of_capacity": sample(answers[window] / WINDOW_S / capacity for window in range(for_s // WINDOW_S)),
        "errors": errors,
        "memory_mib_by_second": memory_mib | {for_s: _read_memory_mib()},
    }


def _read_memory_mib() -> int:
    status = dict(line.split(":", 1) for line in Path("/proc/self/status").read_text(encoding="utf-8").splitlines())
    return int(status["RssAnon"].split()[0]) // 1024
