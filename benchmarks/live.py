"""Measures what a commit in memory costs through `Replicated`, beside PySyncObj through its own API.

Each side has three members with default timeouts, and a client that keeps 1, 100 or 1,000 commands of 100 bytes in
flight. Ours is an actor or asyncio, with all members in its process, and asyncio in the leader's of three processes.
PySyncObj always has three processes, with the client in the leader's, where it is fastest. It is measured with its
default settings and, for a single command, also without batching, as it advises.
"""

import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any

from raftyard.actors import Live, Replicated

from . import Options, number, sample, talk
from ._loads import PATIENCE_S, PAYLOAD, WARM_UP_S, Counter, Figures, Load, figures, load_from_actor, load_from_asyncio
from ._processes import Processes
from ._pysyncobj import Peers

OUTSTANDING = (1, 100, 1000)


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --seconds 2`: ours and the peer's runs, in turn."""
    runs, for_s = number(options, "runs", 5), float(number(options, "seconds", 2))
    taken: dict[int, dict[str, list[Figures]]] = {outstanding: defaultdict(list) for outstanding in OUTSTANDING}
    with Peers() as peers, Peers(is_batched=False) as unbatched, Processes(is_durable=False) as processes:
        for turn in range(runs):
            for outstanding, samples in taken.items():
                samples["actor"].append(measure_one_process(load_from_actor, outstanding, for_s))
                samples["asyncio"].append(measure_one_process(load_from_asyncio, outstanding, for_s))
                if processes.is_there:
                    load = partial(processes.load, outstanding, for_s)
                    samples["three_processes"].append(_measure(load, processes.cpu_s, for_s))
                if peers.is_there:
                    samples["pysyncobj"].append(measure_peers(peers, outstanding, for_s))
                if peers.is_there and outstanding == 1:
                    samples["pysyncobj_unbatched"].append(measure_peers(unbatched, outstanding, for_s))
            talk(f"live: run {turn + 1} of {runs}")
    return {"runs": runs} | {f"outstanding_{outstanding}": _summarize(taken[outstanding]) for outstanding in taken}


def measure_one_process(load: Load, outstanding: int, for_s: float) -> Figures:
    """Put one load on fresh members."""
    with Live() as system, Replicated(system, "bench", Counter) as group:
        group.call(PAYLOAD, PATIENCE_S)
        return _measure(partial(load, group, PAYLOAD, outstanding, for_s), time.process_time, for_s)


def measure_peers(peers: Peers, outstanding: int, for_s: float) -> Figures:
    """Put one load on PySyncObj, and count the CPU time of its three processes."""
    return _measure(partial(peers.load, outstanding, for_s, WARM_UP_S), peers.measure_cpu_s, for_s)


def _measure(load: Callable[[], list[int]], read_cpu_s: Callable[[], float], for_s: float) -> Figures:
    began_s = read_cpu_s()
    took_ns = load()
    counted_s = (read_cpu_s() - began_s) * for_s / (for_s + WARM_UP_S)
    return figures(took_ns, for_s) | {"cpu_us_per_commit": 1e6 * counted_s / max(1, len(took_ns))}


def _summarize(samples: dict[str, list[Figures]]) -> dict[str, Any]:
    """Summarize each system's runs. Ours are also compared with the run of PySyncObj in the same turn."""
    summary = {name: {key: sample(one[key] for one in runs) for key in runs[0]} for name, runs in samples.items()}
    if peer_runs := samples.get("pysyncobj_unbatched") or samples.get("pysyncobj"):
        for name in [name for name in samples if not name.startswith("pysyncobj")]:
            pairs = zip(samples[name], peer_runs, strict=True)
            ratios = [ours["cpu_us_per_commit"] / theirs["cpu_us_per_commit"] for ours, theirs in pairs]
            summary[name]["cpu_of_pysyncobj"] = sample(ratios)
    return summary
