"""Campaigns: run one scenario with thousands of seeds on any executor, and reduce the first failure.

    with ProcessPoolExecutor() as pool:
        campaign = run_campaign(text, "file.yaml", range(10_000), pool)

Workers only receive texts and numbers, so executors on other machines, such as Dask's, are supported.
"""

import logging
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import FIRST_COMPLETED, Executor, Future, wait
from itertools import islice
from threading import Lock
from typing import Any

import msgspec

from .parsing import read_scenario
from .running import play

BATCH = 20
WINDOW = 64
"""The number of batches that are submitted at a time, so that memory use does not depend on the number of seeds."""

Progress = Callable[["Campaign"], None]


class Campaign(msgspec.Struct, kw_only=True):
    """The progress of a campaign. `failures`: (seed, property, reason) for each seed that failed."""

    seeds: int
    done: int = 0
    cpu_s: float = 0.0
    virtual_s: float = 0.0
    """The total time on the scenario's clock, which is the live one if the scenario or the caller specifies it."""
    wall_s: float = 0.0
    failures: list[tuple[int, str, str]] = []
    warnings: tuple[str, ...] = ()
    """The warnings of one seed, if any seed has some."""
    sometimes: dict[str, int] = {}
    """For each `sometimes` step: the number of seeds with which its condition has held."""

    @property
    def unmet(self) -> list[str]:
        """The `sometimes` steps that have held with no seed. Empty until all seeds have run."""
        if self.done < self.seeds:
            return []
        return [name for name, held in self.sometimes.items() if not held]

    @property
    def passed(self) -> bool:
        return not self.failures and not self.unmet

    @property
    def rate(self) -> float:
        """Seeds per second."""
        return self.done / self.wall_s if self.wall_s else 0.0

    @property
    def left_s(self) -> float:
        return (self.seeds - self.done) / self.rate if self.rate else 0.0


class _Result(msgspec.Struct, frozen=True):
    done: int
    cpu_s: float
    virtual_s: float
    failures: list[tuple[int, str, str]]
    warnings: tuple[str, ...] = ()
    sometimes: dict[str, int] = {}


def run_campaign(
    text: str,
    file: str,
    seeds: range,
    executor: Executor | Any,
    *,
    clock: str | None = None,
    stop_at: int | None = 1,
    progress: Progress = lambda _: None,
) -> Campaign:
    """Run a scenario with these seeds. Ends early once `stop_at` of them have failed (None: never). It finds the
    failures with the lowest seeds, regardless of the number of workers.

    `clock` overrides the scenario's clock. `executor` has a method `submit` as in `concurrent.futures`. Raises the
    exceptions of the workers.
    """
    campaign = Campaign(seeds=len(seeds), failures=[])
    began = time.monotonic()
    batches = _batches(seeds)
    running: dict[Future[bytes], int] = {}

    def begin(many: int) -> None:
        for first, last in islice(batches, many):
            running[executor.submit(play_batch, text, file, first, last, clock, stop_at)] = first

    begin(WINDOW)
    while running:
        finished, _ = wait(running, return_when=FIRST_COMPLETED)
        for future in finished:
            del running[future]
            result = msgspec.msgpack.decode(future.result(), type=_Result)
            campaign.done += result.done
            campaign.cpu_s += result.cpu_s
            campaign.virtual_s += result.virtual_s
            campaign.failures += result.failures
            campaign.warnings = campaign.warnings or result.warnings
            _add_counts(campaign.sometimes, result.sometimes)
        campaign.failures.sort()
        campaign.wall_s = time.monotonic() - began
        progress(campaign)
        if stop_at is not None and len(campaign.failures) >= stop_at:
            # A lower seed may still fail, so earlier batches are completed, but no others.
            last_seed = campaign.failures[stop_at - 1][0]
            for future in [future for future, first in running.items() if first > last_seed]:
                future.cancel()
                del running[future]
        else:
            begin(len(finished))
    return campaign


def _add_counts(totals: dict[str, int], counts: Mapping[str, int]) -> None:
    for name, count in counts.items():
        totals[name] = totals.get(name, 0) + count


def _batches(seeds: range) -> Iterator[tuple[int, int]]:
    for first in range(seeds.start, seeds.stop, BATCH):
        yield first, min(first + BATCH, seeds.stop)


def play_batch(text: str, file: str, first: int, last: int, clock: str | None = None, stop_at: int | None = 1) -> bytes:
    """Called in a worker: run the seeds from `first` to before `last` until `stop_at` have failed. Returns msgpack."""
    with QUIET:
        return msgspec.msgpack.encode(_played(text, file, range(first, last), clock, stop_at))


class _Quiet:
    """A context manager that hides log messages about actors that are crashed on purpose. The important messages are in
    the event log. Several threads can use it, and the logger is restored when the last one exits."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._batches = 0
        self._level = logging.NOTSET

    def __enter__(self) -> None:
        logger = logging.getLogger("raftyard")
        with self._lock:
            if self._batches == 0:
                self._level = logger.level
                logger.setLevel(logging.CRITICAL + 1)
            self._batches += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._batches -= 1
            if self._batches == 0:
                logging.getLogger("raftyard").setLevel(self._level)


QUIET = _Quiet()


def _played(text: str, file: str, seeds: range, clock: str | None, stop_at: int | None) -> _Result:
    scenario = read_scenario(text, file)
    done, cpu_s, virtual_s, warnings = 0, 0.0, 0.0, tuple[str, ...]()
    failures: list[tuple[int, str, str]] = []
    sometimes: dict[str, int] = {}
    for seed in seeds:
        outcome = play(scenario, seed=seed, clock=clock)
        done += 1
        cpu_s += outcome.cpu_s
        virtual_s += outcome.t_ns / 1e9
        warnings = warnings or outcome.warnings
        _add_counts(sometimes, outcome.sometimes)
        if outcome.failure is not None:
            failures.append((seed, outcome.failure.promise, outcome.failure.reason.splitlines()[0]))
            if len(failures) == stop_at:
                break
    return _Result(done, cpu_s, virtual_s, failures, warnings, sometimes)
