"""What all benchmarks share: samples, CPU time, and messages to the terminal. Not installed."""

import statistics
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any
lazy import resource  # Windows lacks it.

__all__ = [
    "Options",
    "UsageError",
    "cpu_s",
    "cpu_s_of",
    "number",
    "percentile",
    "sample",
    "samples_of",
    "spread",
    "talk",
]

Options = Mapping[str, str | bool]
"""The options of a benchmark: `--lists a,b --batch` is {"lists": "a,b", "batch": True}."""


class UsageError(ValueError):
    """The options are invalid. The message says why, and what is valid."""


def talk(text: str) -> None:
    """Print a message for the user. Standard output is reserved for the JSON object."""
    print(text, file=sys.stderr, flush=True)


def cpu_s() -> float:
    """The CPU seconds used so far by this process, all its threads and its ended children. Calculate differences."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def cpu_s_of(process: int) -> float:
    """The CPU seconds used so far by another process and all its threads. Linux only."""
    # Linux derives the ID of that clock from the process ID (clock_getcpuclockid).
    return time.clock_gettime((~process << 3) | 2)


def number(options: Options, name: str, default: int) -> int:
    """The integer value of an option, or its default. Raises UsageError with a suggestion."""
    text = str(options.get(name, default))
    if not (text.isascii() and text.isdigit() and int(text) > 0):
        raise UsageError(f"--{name} {text}: expected a whole number of at least 1, such as --{name} {default}")
    return int(text)


def sample(values: Iterable[float], digits: int = 3) -> dict[str, float]:
    """{"median", "min", "max"} of at least one value, rounded to `digits` significant digits or whole numbers."""
    ordered = sorted(values)
    told = {"median": statistics.median(ordered), "min": ordered[0], "max": ordered[-1]}
    return {key: _rounded(value, digits) for key, value in told.items()}


def spread(values: Iterable[float], digits: int = 3) -> dict[str, float]:
    """{"median", "mean", "min", "p90", "p99", "max"}, for frequent measurements such as failovers."""
    ordered = sorted(values)
    told = {
        "median": statistics.median(ordered),
        "mean": statistics.fmean(ordered),
        "min": ordered[0],
        "p90": percentile(ordered, 90),
        "p99": percentile(ordered, 99),
        "max": ordered[-1],
    }
    return {key: _rounded(value, digits) for key, value in told.items()}


def percentile(ordered: Sequence[float], percent: float) -> float:
    """The smallest of the sorted values that is not exceeded by at least `percent` of them (nearest rank)."""
    rank = -(-len(ordered) * percent // 100)
    return ordered[max(0, int(rank) - 1)]


def samples_of(run: Callable[[], float], runs: int = 5) -> dict[str, float]:
    """The `sample` of the results of `run`, after a first run that does not count."""
    run()
    return sample(run() for _ in range(runs))


def _rounded(value: float, digits: int) -> Any:
    if abs(value) >= 10**digits:
        return round(value)
    return float(f"{value:.{digits}g}")
