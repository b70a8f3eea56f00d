"""Logs, events, commands and other requests, from a program."""

import asyncio
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from falcon.testing import simulate_get
from waiting import until

from raftyard import Yard
from raftyard.actors import Conflict, InvalidRequest, TimedOut, UnknownService
from raftyard.api import Client
from raftyard.api.calling import output
from raftyard.api.resources.event_streams import Watchers
from raftyard.cli.client.connection import connect
from raftyard.embedded import yard as yard_module

pytestmark = pytest.mark.slow
needs_processes = pytest.mark.skipif(sys.platform != "linux", reason="these replicas need Linux")


@pytest.fixture
def simulated() -> Iterator[Yard]:
    with Yard(3, clock="virtual", shape={"engine": {}}) as yard:
        yard.update({"web": {"image": "nginx", "replicas": 2}}, within="60s")
        yield yard


def test_ask_sends_queries_and_verbs_do_not_take_names_for_them(simulated: Yard) -> None:
    for path in ("/services/web/logs", "services/web/logs", "/clusters/0/services/web/logs"):
        assert [line["slot"] for line in simulated.ask("GET", f"{path}?slot=2&search=star%74")["results"]] == [2]
    assert simulated.ask("get", "/services/web/logs?tail=5", tail=0, previous=False)["results"] == []
    events = simulated.ask("GET", "/events?kinds=leader-elected&kinds=service-set")["results"]
    assert {event["kind"] for event in events} == {"leader-elected", "service-set"}
    assert simulated.ask("PATCH", "/services/web?wait=1m", {"replicas": 3})["verdict"]["state"] == "succeeded"
    with pytest.raises(InvalidRequest, match="single answer"):
        simulated.ask("GET", "/services/web/logs?follow=true")
    with pytest.raises(UnknownService):
        simulated.delete("web?")
    assert simulated.service("web")["replicas"] == 3


def test_following_advances_the_virtual_clock(simulated: Yard, monkeypatch: pytest.MonkeyPatch) -> None:
    assert [line["text"] for line in simulated.logs("web.2")] == ["started"]
    lines = simulated.logs("web", tail=0, follow=True)
    elections = simulated.events("leader-elected", follow=True, for_="10s")
    simulated.scale({"web": 3})
    assert next(lines)["slot"] == 3
    leader, began_ns = simulated.leader(), simulated.system.now_ns
    simulated.isolate("leader", for_="2s")
    assert [event["node"] != leader for event in elections] == [True]
    assert 9e9 < simulated.system.now_ns - began_ns < 11e9
    monkeypatch.setattr(yard_module, "MAX_QUIET_S", 2.0)
    with pytest.raises(TimedOut, match="no new line"):
        list(lines)


def test_asyncio_follows_in_virtual_time(simulated: Yard, monkeypatch: pytest.MonkeyPatch) -> None:
    async def follow() -> None:
        lines = simulated.logs("web", tail=0, follow=True)
        changes = simulated.events("service-set", follow=True, for_="3s")
        simulated.scale({"web": 3})
        assert [event["data"]["service"] async for event in changes] == ["web"]
        assert (await anext(lines))["slot"] == 3
        with pytest.raises(TimedOut, match="no new line"):
            await anext(lines)
        assert [part["exit_code"] async for part in simulated.exec("web", "hostname", follow=True)] == [None, 0]
        events = simulated.events(since=0, follow=True)
        await anext(events)
        await events.aclose()
        assert list(events) == []

    monkeypatch.setattr(yard_module, "MAX_QUIET_S", 2.0)
    asyncio.run(follow())


def list_readers() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == "raftyard-following"]


@pytest.mark.parametrize("is_remote", [False, True])
def test_streams_that_are_left_free_their_threads_and_connections(is_remote: bool, monkeypatch) -> None:
    async def leave(client: Client) -> None:
        quiet = [client.events("node-removed", follow=True), client.logs("web", tail=0, follow=True)]
        closed, changes = client.events("node-removed", follow=True), client.events("service-set", follow=True)
        tasks = [asyncio.ensure_future(anext(stream, "ended")) for stream in (*quiet, closed, changes)]
        await asyncio.to_thread(until, lambda: len(watching) == 4)
        client.update({"db": {"replicas": 0}})
        assert (await tasks.pop())["data"]["service"] == "db"
        closed.close()
        assert await tasks.pop() == "ended"
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)

    watching: set[object] = set()
    add, remove = Watchers.add, Watchers.remove
    monkeypatch.setattr(Watchers, "add", lambda self, one: (watching.add(one), add(self, one)))
    monkeypatch.setattr(Watchers, "remove", lambda self, one: (watching.discard(one), remove(self, one)))
    monkeypatch.setattr(output, "_WAIT_S", 60.0)
    with Yard(1, port=0) as yard:
        yard.update({"web": {"replicas": 1}})
        asyncio.run(leave(Client(yard.url, token=yard.token) if is_remote else yard))
        until(lambda: not watching and not list_readers(), within_s=45)


def test_events_are_complete_over_pages_and_name_gaps(simulated: Yard, monkeypatch: pytest.MonkeyPatch) -> None:
    events = simulated.events()
    monkeypatch.setattr(output, "PAGE", 2)
    assert len(events) > 4 and simulated.events() == events
    assert simulated.events(since=events[2]["seq"]) == events[3:]
    assert simulated.events(since=10**9)[0]["kind"] == "events-dropped"
    with pytest.raises(InvalidRequest, match="unknown kind"):
        simulated.events("leader-electd", follow=True)


def test_a_command_runs_in_the_replica_that_is_named(simulated: Yard) -> None:
    assert simulated.exec("web.2", "hostname") == {"stdout": b"web.2\n", "stderr": b"", "exit_code": 0, "problem": ""}
    assert simulated.exec("web", ["cat"], input="")["exit_code"] == 0
    with pytest.raises(Conflict, match="web.7 is not running"):
        simulated.exec("web.7", "true")
    for use in (lambda: simulated.exec("wbe.1", "true"), lambda: simulated.logs("wbe", follow=True)):
        with pytest.raises(UnknownService):
            use()
    for command in ("", "echo 'open"):
        with pytest.raises(InvalidRequest):
            simulated.exec("web", command)


@needs_processes
def test_real_replicas_are_followed_here_and_over_http(tmp_path) -> None:
    file = tmp_path / "said"
    file.write_text("first\n")
    with Yard(1, runtime="process", port=0) as yard, ThreadPoolExecutor() as pool:
        yard.update({"echo": {"command": ["tail", "-f", str(file)], "update": {"monitor_s": 0}}}, within="60s")
        for client in (yard, Client(yard.url, token=yard.token)):
            with closing(client.logs("echo", follow=True)) as lines:
                assert next(lines)["text"] == "first"
                client.exec("echo", ["tee", "-a", str(file)], input=f"{id(client)}\n")
                assert any(line["text"] == str(id(client)) for line in lines)
            data = bytes(range(256)) * 12_000
            assert client.exec("echo", "cat", input=data)["stdout"] == data
            failed = client.exec("echo", ["sh", "-c", "echo $WHY >&2; exit 3"], env={"WHY": "no"}, input=data)
            assert (failed["stderr"], failed["exit_code"]) == (b"no\n", 3)
            with closing(client.exec("echo", "sh -c 'echo early; sleep 600'", follow=True)) as parts:
                assert next(parts) == {"stdout": b"early\n", "stderr": b"", "exit_code": None}
            with pytest.raises(TimedOut):
                client.exec("echo", "sleep 600", within=0.01)
            changes = client.events("service-set", follow=True)
            client.update({f"other{id(client)}": {"replicas": 0}})
            assert next(changes)["data"]["service"] == f"other{id(client)}"

        command_line = connect(yard.url, None)
        command_line.token = yard.token
        with pytest.raises(UnknownService):
            command_line.ask("DELETE", "services/echo?")

        followed = [pool.submit(list, one) for one in (yard.logs("echo", follow=True), yard.events(follow=True))]
        yard.end_streams()
        headers = {"Accept": "text/event-stream", "Authorization": f"Bearer {yard.token}"}
        assert simulate_get(yard.wsgi_app, "/events", headers=headers, host="localhost").status_code == 200
        assert all(isinstance(one.result(60), list) for one in followed)
