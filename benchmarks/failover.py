"""Measures how long a cluster is without a leader, in real time with default timeouts.

First a complete orchestrator with five nodes in one process: from its start to the first leader, from cutting all
links of the leader until a service call that was posted at that moment is executed, and from the request for a
transfer to the new leader. Then a replicated state machine in three processes that sync to disk: the leader's process
is killed (SIGKILL) or silenced (SIGSTOP), and a `ReplicatedClient` in this process sends a command at that moment. etcd
runs alternately in the same way, with its default timeout and with ours. Finally, clients in all three processes call
the state machine, and no election should take place.
"""

import signal
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from itertools import product
from typing import Any

from raftyard.actors import Live, OrchestratorSettings, ReplicatedClient, start_orchestrator
from raftyard.actors.messages import cluster_actor
from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.requests import DescribeCluster, SetConnections, SubmitServiceCall, TransferRequest

from . import Options, number, spread, talk
from ._etcd import Etcd
from ._processes import COMMAND, Processes

CLUSTER = cluster_actor("0")
CALL = {"container": {"id": 5, "replicas": 25}}
PATIENCE_S = 20.0
FAULTS = {"killed": signal.SIGKILL, "silent": signal.SIGSTOP}
"""The connections of a killed process close. Those of a stopped one stay open, as after a power cut."""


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


def time_failover(processes: Processes, client: ReplicatedClient, fault: signal.Signals) -> float:
    """Send the leader's process a signal, and return the time until a client's command was applied. That process is
    restarted afterwards."""
    leader = processes.leader()
    client.call(COMMAND, PATIENCE_S)
    begin = time.monotonic()
    processes.running[leader].send_signal(fault)
    client.call(COMMAND, PATIENCE_S)
    took_s = time.monotonic() - begin
    processes.kill(leader)
    processes.start(leader)
    return took_s


def run(options: Options) -> dict[str, Any]:
    """`--runs 20 --kills 20 --load-s 60`; every run has a fresh cluster."""
    runs, kills = number(options, "runs", 20), number(options, "kills", 20)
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
    """Kill and silence the leaders of Raftyard and of etcd in turn."""
    times_s: dict[str, list[float]] = defaultdict(list)
    with ExitStack() as running:
        systems: dict[str, Callable[[signal.Signals], float]] = {}
        if (processes := running.enter_context(Processes())).is_there:
            address, secret = processes.describe_access()
            client = running.enter_context(ReplicatedClient("bench", [address], secret=secret))
            systems["raftyard"] = partial(time_failover, processes, client)
        for name, election_ms in {"etcd": None, "etcd_with_our_timeout": RaftConfig().election_min_ms}.items():
            if (etcd := running.enter_context(Etcd(election_ms))).is_there:
                systems[name] = etcd.time_failover
        for turn in range(kills):
            for (event, fault), (name, measure) in product(FAULTS.items(), systems.items()):
                times_s[f"{event}_{name}_s"].append(measure(fault))
            talk(f"failover: kill {turn + 1} of {kills}")
    return {key: spread(values) for key, values in times_s.items()}


def look_for_elections(for_s: int) -> dict[str, Any]:
    """Nobody is killed, so there is no reason for any."""
    with Processes() as processes:
        if not processes.is_there:
            return {"elections_under_load": None, "calls_per_s_under_load": None}
        calls_per_s, elections = processes.work(for_s)
    return {"elections_under_load": elections, "calls_per_s_under_load": round(calls_per_s)}
