"""The benchmarks live, failover, virtual and rest do what they say; how fast is for people to read, not for tests."""

import json
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from benchmarks import _engines, _pysyncobj, durable, failover, growth, page, rest, virtual
from benchmarks._loads import Counter, load_from_actor
from benchmarks._processes import Processes
from raftyard.actors import LinkPolicy, Replicated, ReplicatedClient, Virtual
lazy from benchmarks import metrics

pytestmark = pytest.mark.release("long-tests")


@pytest.fixture
def system() -> Iterator[Virtual]:
    with Virtual(seed=3, raise_crashes=True) as system:
        yield system


@pytest.mark.parametrize("outstanding", [1, 7])
def test_the_load_keeps_its_commands_under_way_until_its_time_is_over(system: Virtual, outstanding: int) -> None:
    # On the virtual clock messages take no time, so every link is given some: else one instant would hold all commands.
    with Replicated(system, "bench", Counter, link=LinkPolicy(delay_s=0.001)) as group:
        group.call(None)
        took_ns = load_from_actor(group, None, outstanding, 0.2)
    # One way to the followers and one back; both clocks' ends may cut a round off.
    assert set(took_ns) == {2_000_000}
    assert 99 * outstanding <= len(took_ns) <= 101 * outstanding
    assert took_ns == sorted(took_ns)


def test_a_simulated_second_of_load_is_a_hundred_applied_proposals(monkeypatch: pytest.MonkeyPatch) -> None:
    assert virtual.sim_s_per_cpu_s(nodes=3, for_s=1.0, is_loaded=True, seed=1) > 0
    monkeypatch.setattr(virtual.Proposer, "on_start", lambda self: None)
    with pytest.raises(RuntimeError, match="only 0 of 100 proposals were applied"):
        virtual.sim_s_per_cpu_s(nodes=3, for_s=1.0, is_loaded=True, seed=1)


@pytest.mark.parametrize("engine", ["ours", "simpys"])
def test_both_engines_run_the_events_that_they_count(engine: str) -> None:
    worlds = _engines.ours() if engine == "ours" else _engines.simpys()
    if not worlds:
        pytest.skip("simpy is not installed")
    assert list(worlds) == ["timers2", "timers1000", "ping_pong1000"]
    assert [world(3_000)[0] for world in worlds.values()] == [3_000, 3_000, 3_000]


def test_our_sleepers_and_players_handle_one_message_an_event() -> None:
    with Virtual(seed=1) as system:
        system.spawn(_engines.Sleeper, "sleeper")
        system.spawn(_engines.Player, "a", "b", True, 10)
        system.spawn(_engines.Player, "b", "a", False, 10)
        system.run(5.0)
        # 5 wakes; the serve, and 10 balls back from each, of which the last finds nobody who sends it on.
        assert system.statistics()["handled"] == 5 + 1 + 20


def test_a_peer_that_is_not_installed_is_null(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(_pysyncobj.importlib.util, "find_spec", lambda name: None)
    with _pysyncobj.Peers() as peers:
        assert not peers.is_there
    assert "pip install -e '.[benchmarks]'" in capsys.readouterr().err


ANSWERS = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nokHTTP/1.1 404 Not Found\r\ncontent-length: 4\r\n\r\ngone"


def test_a_connection_takes_answers_apart_however_they_arrive() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        connection = rest.Connection(listener.getsockname()[1])
        server, _ = listener.accept()
        with server:
            threading.Thread(target=lambda: [server.send(bytes([byte])) for byte in ANSWERS]).start()
            assert connection.receive() == (200, b"ok")
            assert connection.receive() == (404, b"gone")
            server.sendall(ANSWERS)
            assert connection.ask(b"GET") == (200, b"ok")
            with pytest.raises(RuntimeError, match="the server answered 404: gone"):
                connection.ask(b"GET")
        connection.close()


def test_requests_are_what_the_server_expects() -> None:
    assert rest.get("/x", 80) == b"GET /x HTTP/1.1\r\nHost: localhost:80\r\n\r\n"
    head, body = rest.post("/x", 80, {"a": 1}).split(b"\r\n\r\n")
    assert head.startswith(b"POST /x HTTP/1.1\r\n")
    assert head.endswith(b"Content-Length: 8")
    assert body == b'{"a": 1}'


def test_the_longest_task_of_a_page_is_that_of_its_main_thread() -> None:
    trace = [
        {"name": "thread_name", "pid": 7, "tid": 1, "args": {"name": "CrRendererMain"}},
        {"name": "thread_name", "pid": 7, "tid": 2, "args": {"name": "Compositor"}},
        {"name": "RunTask", "pid": 7, "tid": 1, "dur": 90_000, "tdur": 12_500},
        {"name": "RunTask", "pid": 7, "tid": 1, "tdur": 3_000},
        {"name": "RunTask", "pid": 7, "tid": 2, "tdur": 80_000},
        {"name": "Mark", "pid": 7, "tid": 1},
    ]

    assert page.longest_task_ms(json.dumps({"traceEvents": trace}).encode()) == 12.5


def test_the_events_that_a_page_is_sent_are_links_between_voters_and_of_no_other_node() -> None:
    matrix = page.between_voters(0)

    assert sum(len(row) for row in matrix.values()) == 20
    assert {target for row in matrix.values() for target in row} == set(matrix) == {f"node_{i}" for i in range(5)}


def test_a_leader_that_was_killed_returns_and_has_what_was_committed_without_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with Processes() as processes:
        if not processes.is_there:
            pytest.skip("pyzmq is not installed")
        leader, secret = processes.describe_access()
        with ReplicatedClient("bench", [leader], secret=secret) as client:
            for fault in failover.FAULTS.values():
                failover.time_failover(processes, client, fault)
            assert client.read("key", 60, member=leader) == failover.COMMAND[1]
            assert client.call(failover.COMMAND, 60) == 5


def test_each_size_of_a_growing_cluster_has_its_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(growth, "WAITING", (1, 3))
    monkeypatch.setattr(growth, "TASKS", (40,))
    report = growth.run({"runs": "1", "times": "1"})
    figures = ("command_cpu_us_1_waiting", "command_cpu_us_3_waiting", "list_cpu_us_40_tasks", "stats_cpu_us_40_tasks")
    assert tuple(report) == ("runs", *figures)
    assert all(report[name]["min"] > 0 for name in figures)


def test_metrics_are_measured_once_all_replicas_run() -> None:
    report = metrics.run({"runs": "1", "services": "3"})
    assert report["bytes"] > 1_000
    assert report["scrape_cpu_ms"]["max"] > 0


def test_each_load_of_the_clients_has_figures_for_every_process() -> None:
    report = durable.run({"runs": "1", "seconds": "1", "only": "clients"})
    assert tuple(report["clients"]) == tuple(durable.CLIENT_LOADS)
    for systems in report["clients"].values():
        assert ("ratio" in systems) == ("etcd" in systems)
        for name in ("per_s", "client_cpu_us", "leader_cpu_us", "follower_cpu_us"):
            assert systems["raftyard"][name]["min"] > 0
