"""Processes that use a group without being its members, over real connections."""

import asyncio
import multiprocessing
import socket
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from waiting import until

from raftyard.actors import (
    Conflict,
    Live,
    NoLeader,
    PortInUse,
    RaftyardError,
    Replicated,
    ReplicatedClient,
    SharedDict,
    SharedLock,
    SharedQueue,
    SharedState,
    SystemClosed,
    TimedOut,
)
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.sqlite import SqliteStorage

pytestmark = pytest.mark.slow
SECRET = "only for these tests"


def free_addresses(count: int) -> list[str]:
    with ExitStack() as held:
        servers = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]


@pytest.fixture
def opened() -> Iterator[ExitStack]:
    threads = set(threading.enumerate())
    with ExitStack() as opened:
        yield opened
    assert set(threading.enumerate()) <= threads


def start_member(opened: ExitStack, me: str, **options: Any) -> Replicated:
    system = opened.enter_context(Live())
    return opened.enter_context(Replicated(system, "app", SharedState, me=me, secret=SECRET, **options))


def test_each_command_of_a_client_is_applied_once_although_its_only_known_member_ends(opened: ExitStack) -> None:
    addresses = free_addresses(3)
    members = {address: start_member(opened, address, peers=addresses) for address in addresses}
    SharedDict(members[addresses[0]], "settings")["color"] = "blue"
    leader = str(members[addresses[0]].leader())
    client = opened.enter_context(ReplicatedClient("app", [leader], secret=SECRET))
    assert SharedDict(client, "settings").copy() == {"color": "blue"}
    jobs = SharedQueue(client, "jobs")

    def put_job(number: int) -> None:
        if number == 50:
            members[leader].close()
        jobs.put(number)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(put_job, range(200)))
    assert len(jobs) == 200
    assert client.leader() not in (None, leader)
    for _ in range(2):
        client.session("worker").call(["put", "jobs", "once"], sequence=1)
    assert len(jobs) == 201
    client.close()
    with pytest.raises(SystemClosed):
        len(jobs)


@pytest.mark.parametrize("is_async", [False, True])
def test_closing_a_client_does_not_report_an_applied_command_as_refused(opened: ExitStack, is_async: bool) -> None:
    is_applying = threading.Event()
    is_closed = threading.Event()

    class SlowState(SharedState):
        def apply(self, command: Any) -> None:
            is_applying.set()
            is_closed.wait(60)

    [address] = free_addresses(1)
    system = opened.enter_context(Live())
    opened.enter_context(Replicated(system, "app", SlowState, me=address, secret=SECRET))
    client = opened.enter_context(ReplicatedClient("app", [address], secret=SECRET))
    with ThreadPoolExecutor(1) as pool:
        call = (
            pool.submit(asyncio.run, client.call_async("pay", 60)) if is_async else pool.submit(client.call, "pay", 60)
        )
        assert is_applying.wait(60)
        client.close()
        is_closed.set()
        with pytest.raises(TimedOut, match="closed; it is unknown whether the command was applied"):
            call.result()


@pytest.mark.skipif(sys.platform != "linux", reason="forking with threads needs Linux")
def test_forked_workers_share_a_client_that_was_already_used(opened: ExitStack) -> None:
    [address] = free_addresses(1)
    start_member(opened, address)
    client = opened.enter_context(ReplicatedClient("app", [address], secret=SECRET))
    counts = SharedDict(client, "counts")
    counts["visits"] = 0

    def count_visits() -> None:
        with client:
            for _ in range(5):
                with SharedLock(client, "visits"):
                    counts["visits"] += 1

    workers = [multiprocessing.get_context("fork").Process(target=count_visits, daemon=True) for _ in range(3)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert counts["visits"] == 15


@pytest.mark.parametrize(("name", "secret", "hint"), [("app", SECRET * 2, "the secret"), ("ap", SECRET, "the name")])
def test_a_client_is_told_what_does_not_match(opened: ExitStack, name: str, secret: str, hint: str) -> None:
    [address] = free_addresses(1)
    start_member(opened, address)
    client = opened.enter_context(ReplicatedClient(name, [address], secret=secret))

    def read_hint() -> str:
        with pytest.raises(NoLeader) as refusal:
            client.call(["clear", "counts"], timeout_s=0.1)
        return refusal.value.hint

    assert any(f"check {hint}" in read_hint() for _ in range(100))


def test_workers_that_each_open_the_group_are_told_of_clients(opened: ExitStack, tmp_path: Path) -> None:
    [address] = free_addresses(1)
    start_member(opened, address, data=tmp_path)
    for kind, options in ((Conflict, {"data": tmp_path}), (PortInUse, {})):
        with pytest.raises(kind) as refusal:
            start_member(opened, address, **options)
        assert "ReplicatedClient" in refusal.value.hint
        assert "--data" not in str(refusal.value)


def test_a_member_listens_on_another_address_than_it_advertises(opened: ExitStack) -> None:
    advertised, inside = free_addresses(2)
    opened.enter_context(socket.create_server(("127.0.0.1", int(advertised.partition(":")[2]))))
    assert start_member(opened, advertised, listen=inside).members == (advertised,)
    with socket.create_connection(("127.0.0.1", int(inside.partition(":")[2]))) as connection:
        assert connection.recv(1) == b"\xff"  # The greeting of ZeroMQ.


def test_a_client_learns_that_a_disk_has_failed(opened: ExitStack, tmp_path: Path, monkeypatch) -> None:
    def fail(*_: object) -> None:
        raise StorageBroken("no space left on device")

    [me] = free_addresses(1)
    member = start_member(opened, me, peers=[], data=tmp_path)
    client = opened.enter_context(ReplicatedClient("app", [me], secret=SECRET))
    settings = SharedDict(client, "settings")
    settings["color"] = "blue"
    monkeypatch.setattr(SqliteStorage, "save_many", fail)

    def read_hint() -> str:
        with pytest.raises(RaftyardError) as raised:
            client.call(None, 0.3)
        return raised.value.hint

    until(lambda: f"{me} does not participate: no space left" in read_hint())
    assert me in member.failed()


def test_a_client_refuses_patched_threads_at_once(monkeypatch) -> None:
    monkeypatch.setattr(threading, "get_ident", partial(threading.get_ident))
    with pytest.raises(RaftyardError, match="gevent") as raised:
        ReplicatedClient("app", free_addresses(1), secret=SECRET).read()
    assert "gthread" in raised.value.hint
