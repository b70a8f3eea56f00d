"""Measures how long a cluster is without a leader, in real time with default timeouts.

First a complete orchestrator with five nodes in one process: from its start to the first leader, from cutting all
links of the leader until a service call that was posted at that moment is executed, and from the request for a
transfer to the new leader. Then a replicated state machine in three processes that sync to disk: the leader's process
is killed (SIGKILL), and another process is asked for a command at that moment. It is restarted before the next kill.
etcd runs alternately in the same way. Finally, clients in all three processes call the state machine, and no election
should take place.
"""

from __future__ import annotations

import threading
import time
from typing import Any

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.messages import cluster_actor
from raftyard.actors.requests import DescribeCluster, SetConnections, SubmitServiceCall, TransferRequest

from . import Options, number, sample, spread, talk
from ._etcd import Etcd
from ._processes import Processes

CLUSTER = cluster_actor("0")
CALL = {"container": {"id": 5, "replicas": 25}}
PATIENCE_S = 20.0


class Nodes:
    """A whole orchestrator on the live clock, from its start to its first service call."""

    def __init__(self, system: Live) -> None:
        self._system = system
        self._elected = threading.Event()
        self._leader = ""
        system.events.observe(self._look)
        begin = time.monotonic()
        start_orchestrator(system, OrchestratorSettings())
        self._wait()
        self.start_to_leader_s = time.monotonic() - begin
        self.call()

    def _look(self, event: Any) -> None:
        if event.kind == "leader-elected":
            self._leader = event.node
            self._elected.set()

    def _wait(self) -> None:
        if not self._elected.wait(PATIENCE_S):
            raise RuntimeError(f"no leader within {PATIENCE_S:g} s; the machine is too busy to measure")

    def call(self) -> None:
        """A service call, until it is executed."""
        call = SubmitServiceCall(body=CALL, wait_s=PATIENCE_S)
        answer = self._system.ask(CLUSTER, call, timeout_s=PATIENCE_S + 5)
        if answer["status"] != "executed":
            raise RuntimeError(f"a service call is {answer['status']} after {PATIENCE_S:g} s; expected executed")

    def transfer_s(self) -> float:
        """The leader hands over to another."""
        self._elected.clear()
        begin = time.monotonic()
        self._system.ask(CLUSTER, TransferRequest())
        self._wait()
        return time.monotonic() - begin

    def isolated_s(self) -> float:
        """All links of the leader are cut, both ways."""
        others = [name for name in self._names() if name != self._leader]
        matrix = {name: {self._leader: 0} for name in others} | {self._leader: dict.fromkeys(others, 0)}
        begin = time.monotonic()
        self._system.ask(CLUSTER, SetConnections(matrix=matrix))
        self.call()
        return time.monotonic() - begin

    def _names(self) -> list[str]:
        shown = self._system.ask(CLUSTER, DescribeCluster())
        return [node["address"] for node in shown["nodes"]]


def killed(processes: Processes, client: int) -> tuple[float, float]:
    """Kill the leader's process, and restart it. Returns the time until a command was applied, and the CPU time of the
    other two until then. `client` selects which of them receives the command."""
    leader = processes.leader()
    process = processes.running.pop(leader)
    asked = tuple(processes.running)[client % len(processes.running)]
    begin, cpu_begin = time.monotonic(), processes.cpu_s()
    process.kill()
    processes.ask(asked, verb="commit")
    took = time.monotonic() - begin, processes.cpu_s() - cpu_begin
    process.communicate()
    processes.start(leader)
    return took


def run(options: Options) -> dict[str, Any]:
    """`--runs 20 --kills 50 --load-s 60`; every run has a fresh cluster, and every fifth kill one of etcd beside it."""
    runs, kills = number(options, "runs", 20), number(options, "kills", 50)
    load_s = number(options, "load_s", 60)
    started, transferred, isolated = [], [], []
    for turn in range(runs):
        with Live() as system:
            nodes = Nodes(system)
            started.append(nodes.start_to_leader_s)
            transferred.append(nodes.transfer_s())
            isolated.append(nodes.isolated_s())
        talk(f"failover: run {turn + 1} of {runs}")
    return (
        {
            "runs": runs,
            "kills": kills,
            "load_s": load_s,
            "start_to_leader_s": spread(started),
            "isolated_to_commit_s": spread(isolated),
            "transfer_s": spread(transferred),
        }
        | kill_leaders(kills)
        | look_for_elections(load_s)
    )


def kill_leaders(kills: int) -> dict[str, Any]:
    """Kill leaders of Raftyard and of etcd in turn."""
    ours: list[tuple[float, float]] = []
    theirs: list[float] = []
    with Processes() as processes, Etcd() as etcd:
        for turn in range(kills):
            if processes.is_there:
                ours.append(killed(processes, turn))
            if etcd.is_there and turn % 5 == 0:
                theirs.append(etcd.killed_s())
            talk(f"failover: kill {turn + 1} of {kills}")
    return {
        "killed_to_commit_s": spread(took_s for took_s, _ in ours) if ours else None,
        "killed_to_commit_cpu_ms": sample(1000 * cpu_s for _, cpu_s in ours) if ours else None,
        "etcd_killed_to_commit_s": spread(theirs) if theirs else None,
    }


def look_for_elections(for_s: int) -> dict[str, Any]:
    """Nobody is killed, so there is no reason for any."""
    with Processes() as processes:
        if not processes.is_there:
            return {"elections_under_load": None, "calls_per_s_under_load": None}
        calls_per_s, elections = processes.work(for_s)
    return {"elections_under_load": elections, "calls_per_s_under_load": round(calls_per_s)}
