"""The clients of our members and of etcd's, in processes of their own. Both systems get the same load.

`python -m benchmarks._clients SYSTEM ADDRESS [SECRET]` is one of them, which reads orders from standard input. The two
protobuf messages for etcd are encoded below, because etcd's own Python client is not maintained.
"""

import asyncio
import json
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, Self

lazy import grpc  # type: ignore[import-not-found, import-untyped, unused-ignore]

from raftyard.actors import ReplicatedClient

from . import cpu_s_of
from ._loads import PATIENCE_S, PAYLOAD, WARM_UP_S, Figures, figures

MAX_PROCESSES = 8


class ClientLoad(NamedTuple):
    """What the clients do. Each caller repeats its request as soon as it has the answer, with a key of its own."""

    is_read: bool
    processes: int = 1
    tasks: int = 0
    """The number of asyncio tasks in each process. Without any, the process makes blocking calls."""


class Clients:
    """The processes of one system's clients, as a context manager. `arguments` are their command line."""

    def __init__(self, *arguments: str) -> None:
        command = [sys.executable, "-m", "benchmarks._clients", *arguments]
        pipe = subprocess.PIPE
        self._processes = [
            subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, cwd=Path(__file__).parent.parent)
            for _ in range(MAX_PROCESSES)
        ]

    def __enter__(self) -> Self:
        for process in self._processes:
            assert process.stdout is not None
            process.stdout.readline()  # It has connected.
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.communicate()

    def measure_load(self, load: ClientLoad, for_s: float, members: Sequence[int]) -> Figures:
        """Run a load, and return its figures. `members` are the IDs of the members' processes, the leader first."""
        clients = self._processes[: load.processes]
        from_ns = time.monotonic_ns() + round(WARM_UP_S * 1e9)
        until_ns = from_ns + round(for_s * 1e9)
        for number, client in enumerate(clients):
            assert client.stdin is not None
            print(json.dumps([load, number, from_ns, until_ns]), file=client.stdin, flush=True)
        pids = [*members, *[client.pid for client in clients]]
        before_s = _read_cpu_times_at(from_ns, pids)
        after_s = _read_cpu_times_at(until_ns, pids)
        used_s = [after - before for before, after in zip(before_s, after_s, strict=True)]
        took_ns: list[int] = []
        for client in clients:
            assert client.stdout is not None
            took_ns += json.loads(client.stdout.readline())
        us_per_request = 1e6 / max(1, len(took_ns))
        clients_s = sum(used_s[len(members) :])
        measured = figures(sorted(took_ns) or [0], for_s)
        return {
            "per_s": len(took_ns) / for_s,
            "p50_ms": measured["p50_ms"],
            "p99_ms": measured["p99_ms"],
            "client_cpu_us": clients_s * us_per_request,
            "leader_cpu_us": used_s[0] * us_per_request,
            "follower_cpu_us": sum(used_s[1 : len(members)]) / (len(members) - 1) * us_per_request,
            "cores_per_client": clients_s / len(clients) / for_s,
        }


def _read_cpu_times_at(at_ns: int, pids: list[int]) -> list[float]:
    time.sleep(max(0, at_ns - time.monotonic_ns()) / 1e9)
    return [cpu_s_of(pid) for pid in pids]


# -- in the process of a client ------------------------------------------------------------------------------

Prepare = Callable[[str, bool], Callable[[], Any]]
"""Takes a key and whether to read it, and returns the function that makes this request."""


class OurClient:
    """A ReplicatedClient, as the manual recommends it."""

    def __init__(self, address: str, secret: str) -> None:
        self._group = ReplicatedClient("bench", [address], secret=secret)

    def prepare_request(self, key: str, is_read: bool) -> Callable[[], Any]:
        """Return the function that makes a blocking request."""
        group = self._group
        return partial(group.read, key, PATIENCE_S) if is_read else partial(group.call, [key, PAYLOAD], PATIENCE_S)

    @asynccontextmanager
    async def connect_async(self) -> AsyncIterator[Prepare]:
        """Provide the counterpart of `prepare_request` for asyncio."""
        read, call = self._group.read_async, self._group.call_async
        yield (
            lambda key, is_read: (
                partial(read, key, PATIENCE_S) if is_read else partial(call, [key, PAYLOAD], PATIENCE_S)
            )
        )


class EtcdClient:
    """A gRPC channel to etcd's leader. Requests are encoded once and answers not decoded, which favours etcd."""

    def __init__(self, address: str) -> None:
        self._grpc = grpc
        self._address = address
        self.prepare_request = partial(_prepare_etcd_request, grpc.insecure_channel(address))

    @asynccontextmanager
    async def connect_async(self) -> AsyncIterator[Prepare]:
        """Provide the counterpart of `prepare_request` for asyncio."""
        async with self._grpc.aio.insecure_channel(self._address) as channel:
            yield partial(_prepare_etcd_request, channel)


def _prepare_etcd_request(channel: Any, key: str, is_read: bool) -> Callable[[], Any]:
    # RangeRequest{1: key} is linearizable by default. PutRequest{1: key, 2: value}.
    request = _encode_field(1, key.encode())
    if is_read:
        return partial(channel.unary_unary("/etcdserverpb.KV/Range"), request)
    return partial(channel.unary_unary("/etcdserverpb.KV/Put"), request + _encode_field(2, PAYLOAD))


def _encode_field(number: int, data: bytes) -> bytes:
    """Encode a protobuf field of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(data)]) + data


def _repeat_blocking(request: Callable[[], Any], from_ns: int, until_ns: int) -> list[int]:
    took_ns = []
    while (sent_ns := time.monotonic_ns()) < until_ns:
        request()
        if from_ns <= (now_ns := time.monotonic_ns()) < until_ns:
            took_ns.append(now_ns - sent_ns)
    return took_ns


async def _repeat_in_tasks(client: OurClient | EtcdClient, load: ClientLoad, from_ns: int, until_ns: int) -> list[int]:
    took_ns = []

    async def repeat(request: Callable[[], Awaitable[Any]]) -> None:
        while (sent_ns := time.monotonic_ns()) < until_ns:
            await request()
            if from_ns <= (now_ns := time.monotonic_ns()) < until_ns:
                took_ns.append(now_ns - sent_ns)

    async with client.connect_async() as prepare:
        await asyncio.gather(*[repeat(prepare(f"key-{task}", load.is_read)) for task in range(load.tasks)])
    return took_ns


def _serve(system: str, *arguments: str) -> None:
    client = EtcdClient(*arguments) if system == "etcd" else OurClient(*arguments)
    client.prepare_request("key-0", False)()
    print(flush=True)
    for line in sys.stdin:
        fields, number, from_ns, until_ns = json.loads(line)
        load = ClientLoad(*fields)
        if load.tasks:
            took_ns = asyncio.run(_repeat_in_tasks(client, load, from_ns, until_ns))
        else:
            took_ns = _repeat_blocking(client.prepare_request(f"key-{number}", load.is_read), from_ns, until_ns)
        print(json.dumps(took_ns), flush=True)


if __name__ == "__main__":
    _serve(*sys.argv[1:])
