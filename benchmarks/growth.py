"""What a request costs as a group or cluster grows, on the virtual clock, so that other load hardly matters.

Each figure is given for several sizes. It should stay the same.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from raftyard.actors import (
    OrchestratorSettings,
    ReadState,
    Replicated,
    SharedDict,
    SharedLock,
    SharedState,
    Virtual,
    start_orchestrator,
)
from raftyard.actors.member.state_machine import answered
from raftyard.actors.messages import cluster_actor
from raftyard.actors.requests import ChangeService, DescribeCluster, DescribeServices

from . import Options, number, sample, talk

WAITING = (1, 100, 1_000)
TASKS = (1_000, 3_000, 10_000)
SERVICES = 20
CLUSTER = cluster_actor("0")


def cpu_us(work: Callable[[], object], times: int) -> float:
    """Of one call, after a first one that does not count."""
    work()
    begin = time.process_time()
    for _ in range(times):
        work()
    return (time.process_time() - begin) / times * 1e6


def command_us(waiting: int, times: int, seed: int) -> float:
    """Of a command to a dictionary, while so many callers wait for a lock."""
    with Virtual(seed=seed) as system, Replicated(system, "growth", SharedState) as group:
        settings = SharedDict(group, "settings")
        token = SharedLock(group, "lock", lease_s=1e6).acquire()
        for _ in range(waiting):
            question = ReadState.of(["holder", "lock"], 1e6, unless=answered(token))
            system.ask_later(group.actor, question)
        system.run(0.1)
        return cpu_us(lambda: settings.update(color="blue"), times)


@contextmanager
def cluster_of(tasks: int, seed: int) -> Iterator[Virtual]:
    """A cluster with 20 services, whose replicas all run."""
    with Virtual(seed=seed) as system:
        start_orchestrator(system, OrchestratorSettings(capacity=tasks))
        for service in range(SERVICES):
            body = {"replicas": tasks // SERVICES}
            system.ask(CLUSTER, ChangeService(service=f"service-{service}", body=body))
        system.run(5.0)
        yield system


def run(options: Options) -> dict[str, Any]:
    """`--runs 3 --times 300`: how often each size is measured, and how many requests are sent each time."""
    runs, times = number(options, "runs", 3), number(options, "times", 300)
    report: dict[str, Any] = {"runs": runs}
    for waiting in WAITING:
        report[f"command_cpu_us_{waiting}_waiting"] = sample(command_us(waiting, times, seed) for seed in range(runs))
    talk("growth: commands measured")
    for tasks in TASKS:
        lists, stats = [], []
        for seed in range(runs):
            with cluster_of(tasks, seed) as system:
                lists.append(cpu_us(lambda: system.ask(CLUSTER, DescribeServices()), times))
                stats.append(cpu_us(lambda: system.ask(CLUSTER, DescribeCluster(limit=1)), times))
        report |= {f"list_cpu_us_{tasks}_tasks": sample(lists), f"stats_cpu_us_{tasks}_tasks": sample(stats)}
    return report
