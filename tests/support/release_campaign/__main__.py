"""Plays seeds of the release campaign, and prints the failing histories. Exits with 1 if there are any."""

import argparse
import gc
import sys
import time

from raftyard.actors.scenarios.checkers.sometimes import describe_count

from .history import draw_history
from .search import Played, describe_failure, play_history, play_seeds, reduce_history


def read_seeds(text: str) -> list[int]:
    bounds = [part.split("-") for part in text.split(",")]
    return [seed for ends in bounds for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def show_seed(seed: int, *, is_reduced: bool) -> bool:
    """Print all that happens in the history of a seed, and return whether it passes."""
    history = draw_history(seed)
    if is_reduced and (played := play_history(history)).kind:
        history = reduce_history(played).history
    played = play_history(history, say=print)
    print(describe_failure(played) if played.kind else f"seed {seed} passes")
    return not played.kind


def search_seeds(seeds: list[int], *, is_reduced: bool) -> bool:
    """Print the histories that fail and what the seeds have reached, and return whether all pass."""

    def report(failed: Played) -> None:
        print(describe_failure(reduce_history(failed) if is_reduced else failed), flush=True)

    began_s = time.process_time()
    campaign = play_seeds(seeds, report)
    cost_s = (time.process_time() - began_s) / len(seeds)
    for situation, count in campaign.sometimes.items():
        print(describe_count(f"sometimes {situation!r}", count, len(seeds)))
    failing = [seed for seed, _, _ in campaign.failures]
    print(f"{len(seeds) - len(failing)} of {len(seeds)} seeds pass, in {cost_s:.2f} s of CPU time each")
    if failing:
        print(f"failing: {','.join(map(str, failing))}")
    return not failing


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=read_seeds, help="such as 1-100,205; a single seed prints all that happens")
    parser.add_argument("--reduce", action="store_true", help="reduce failing histories, which takes about 10 s each")
    arguments = parser.parse_args()
    gc.set_threshold(50_000, 20, 50)
    if len(arguments.seeds) == 1:
        return int(not show_seed(arguments.seeds[0], is_reduced=arguments.reduce))
    return int(not search_seeds(arguments.seeds, is_reduced=arguments.reduce))


sys.exit(main())
