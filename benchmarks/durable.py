"""Measures durable commits and linearizable reads of three members, beside etcd.

Each member syncs before it acknowledges, and all use the same disk, in the working directory. In `clients`, both
systems run as three processes on loopback, and get the same load from Python clients in further processes. `inside` is
the same as `live` with SQLite files: the client is asyncio in the leader's process, which etcd has no counterpart for.
PySyncObj has, but it never syncs its journal, so only its speed is comparable, not its durability.
"""

from collections import defaultdict
from contextlib import ExitStack
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.actors import Live, Replicated, Statistics
from raftyard.actors.messages import disk_actor

from . import Options, UsageError, number, sample, talk
from ._clients import MAX_PROCESSES, ClientLoad, Clients
from ._etcd import Etcd
from ._loads import PATIENCE_S, PAYLOAD, WARM_UP_S, Counter, Figures, figures, load_from_asyncio
from ._processes import Processes
from ._pysyncobj import Peers

OUTSTANDING = (1, 100, 256, 1000)
CLIENT_LOADS = {
    "commits_256_tasks": ClientLoad(is_read=False, tasks=256),
    "commits_8_processes": ClientLoad(is_read=False, processes=MAX_PROCESSES),
    "commits_1_task": ClientLoad(is_read=False, tasks=1),
    "reads_256_tasks": ClientLoad(is_read=True, tasks=256),
    "reads_8_processes": ClientLoad(is_read=True, processes=MAX_PROCESSES),
    "reads_1_task": ClientLoad(is_read=True, tasks=1),
}

Samples = defaultdict[str, defaultdict[str, list[Figures]]]
"""The figures of each run, by load and system."""


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --seconds 2`: ours and the peers' runs, in turn. `--only clients` or `--only inside` runs one part."""
    runs, for_s = number(options, "runs", 5), float(number(options, "seconds", 2))
    parts = {"clients": measure_clients, "inside": measure_inside}
    only = options.get("only")
    if only is not None and only not in parts:
        raise UsageError(f"--only {only}: expected clients or inside")
    chosen = {name: measure for name, measure in parts.items() if only in (None, name)}
    return {"runs": runs} | {name: _summarize(measure(runs, for_s)) for name, measure in chosen.items()}


def measure_clients(runs: int, for_s: float) -> Samples:
    """Put each load on our members and then on etcd's. `ratio` compares these two runs."""
    samples: Samples = defaultdict(lambda: defaultdict(list))
    with ExitStack() as running:
        systems: dict[str, Processes | Etcd] = {"raftyard": Processes(), "etcd": Etcd()}
        systems = {name: running.enter_context(system) for name, system in systems.items() if system.is_there}
        clients = {name: running.enter_context(Clients(name, *systems[name].describe_access())) for name in systems}
        for turn in range(runs):
            for name, load in CLIENT_LOADS.items():
                taken = samples[name]
                for system, members in systems.items():
                    taken[system].append(clients[system].measure_load(load, for_s, members.list_pids()))
                if len(systems) == 2:
                    taken["ratio"].append({"per_s": taken["raftyard"][-1]["per_s"] / taken["etcd"][-1]["per_s"]})
            talk(f"durable, clients: run {turn + 1} of {runs}")
    return samples


def measure_inside(runs: int, for_s: float) -> Samples:
    """Let a client in the leader's process keep each number of commands in flight."""
    samples: Samples = defaultdict(lambda: defaultdict(list))
    with Peers(durable=True) as peers, Processes() as processes:
        for turn in range(runs):
            for outstanding in OUTSTANDING:
                taken = samples[str(outstanding)]
                taken["one_process"].append(measure_one_process(outstanding, for_s))
                if processes.is_there:
                    taken["three_processes"].append(figures(processes.load(outstanding, for_s), for_s))
                if peers.is_there:
                    taken["pysyncobj"].append(figures(peers.load(outstanding, for_s, WARM_UP_S), for_s))
            talk(f"durable, inside: run {turn + 1} of {runs}")
    return samples


def measure_one_process(outstanding: int, for_s: float) -> Figures:
    """Put one load on fresh members with fresh files, all in this process."""
    with (
        TemporaryDirectory(dir=".") as place,
        Live() as system,
        Replicated(system, "bench", Counter, data=place) as group,
    ):
        group.call(PAYLOAD, PATIENCE_S)
        took = load_from_asyncio(group, PAYLOAD, outstanding, for_s)
        disk = system.ask(disk_actor("bench", group.leader() or ""), Statistics())
    syncs = float(disk["syncs"]) / max(1.0, float(disk["entries"]))
    return figures(took, for_s) | {"syncs_per_commit": syncs}


def _summarize(samples: Samples) -> dict[str, Any]:
    return {load: {system: _summarize_runs(runs) for system, runs in taken.items()} for load, taken in samples.items()}


def _summarize_runs(runs: list[Figures]) -> dict[str, Any]:
    return {key: sample(one_run[key] for one_run in runs) for key in runs[0]}
