"""Counts how many broken releases pass the rules about responses, and how many good ones fail.

`python -m tests.support.release_bench.scores [FIRST_SEED]` prints the mistakes for five seeds.
"""

import sys
from collections import Counter
from collections.abc import Iterable
from zlib import crc32

from .played_release import PlayedRelease
from .situations import AT_THE_GATE, BEHIND_NGINX, UNVISITED, VISITED, Situation

_PASSING = ("worked", "no-evidence", "suspected")
_KINDS = ("false failure", "false success", "wrong remedy")
_GROUPS = {
    "with visitors": VISITED,
    "mostly unvisited": UNVISITED,
    "at the gate": AT_THE_GATE,
    "behind nginx": BEHIND_NGINX,
}


def count_mistakes(
    situations: Iterable[Situation], seeds: range, *, asks_page: bool, failed_requests: Counter[str] | None = None
) -> dict[str, Counter[str]]:
    """Count for each kind of mistake how often each situation has led to it. The `failed_requests` of broken releases
    are added by mode."""
    mistakes: dict[str, Counter[str]] = {kind: Counter() for kind in _KINDS}
    for situation in situations:
        for seed in seeds:
            release = PlayedRelease(situation, crc32(f"{seed} {situation.name}".encode()), asks_page=asks_page)
            if mistake := _name_mistake(situation.right, release.play()):
                mistakes[mistake][situation.name] += 1
            if failed_requests is not None and situation.right != "good":
                failed_requests[situation.mode] += release.failed_requests
    return mistakes


def _name_mistake(right: str, state: str) -> str:
    if right == "good":
        return "" if state in _PASSING else "false failure"
    if state in _PASSING:
        return "false success"
    return "" if state == {"bad": "failed", "down": "down"}[right] else "wrong remedy"


def print_mistakes(seeds: range) -> None:
    for title, situations in _GROUPS.items():
        good = sum(situation.right == "good" for situation in situations) * len(seeds)
        for asks_page in (True, False):
            requests = "with" if asks_page else "without"
            print(f"{title}: {good} good and {len(situations) * len(seeds) - good} broken, {requests} front pages")
            failed: Counter[str] = Counter()
            for kind, counts in count_mistakes(situations, seeds, asks_page=asks_page, failed_requests=failed).items():
                print(f"  {kind}: {counts.total()}", *[f"{name} ({count})" for name, count in counts.items()], sep="; ")
            print(
                "  failed requests in broken releases",
                *[f"{mode} ({count})" for mode, count in failed.items()],
                sep="; ",
            )


if __name__ == "__main__":
    first = int(sys.argv[1]) if sys.argv[1:] else 0
    print_mistakes(range(first, first + 5))
