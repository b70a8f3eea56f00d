"""What notices mutants: tests, random simulations, and explorations of all orders of a few events."""

import inspect
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from importlib.util import module_from_spec, spec_from_file_location
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any

import pytest
from raft_chaos import Chaos
from raft_clients import ServedChaos
from raft_exploration import Exploration, Limits
from replicated_story import check_seed

from raftyard.actors.raft.invariants import Invariants
from raftyard.actors.scenarios.checkers.linearizability import NotLinearizable

Test = Callable[..., None]


@dataclass(frozen=True)
class Simulation:
    """Fails on some of its seeds if there is a bug. The first seeds are those that notice the rarest bugs."""

    name: str
    play: Callable[[int], object]
    seeds: tuple[int, ...]


Check = Simulation | Test
Mutant = tuple[str, str, str, *tuple[Check, ...]]
"""The name of a function, its right text, the wrong one, and everything that must notice this, each alone."""


def load_tests(name: str) -> SimpleNamespace:
    """Return the tests of the file `name`.py, wherever it is, so that a mutant can name them."""
    [file] = Path(__file__).parents[1].rglob(f"{name}.py")
    if name not in sys.modules:
        sys.modules[name] = module = module_from_spec(spec_from_file_location(name, file))
        module.__spec__.loader.exec_module(module)
    return SimpleNamespace(**{key: test for key, test in vars(sys.modules[name]).items() if key.startswith("test_")})


def name_of(check: Check) -> str:
    return check.name if isinstance(check, Simulation) else check.__name__


def notice(check: Check, seeds: Sequence[int] = ()) -> int | None:
    """How many seeds it takes until the check fails. A test counts as one. None: it does not fail."""
    plays = check.play if isinstance(check, Simulation) else lambda seed: call(check)
    for count, seed in enumerate((seeds or check.seeds) if isinstance(check, Simulation) else (0,), 1):
        try:
            plays(seed)
        except (Exception, pytest.fail.Exception) as error:
            if "from pytest-timeout" in str(error):  # The time is up, and nothing has been noticed.
                raise
            return count
    return None


def call(test: Test) -> None:
    """Run a test with each of its parameters, and with the fixtures that it needs."""
    for arguments in every_case(test):
        with TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
            fixtures = {"tmp_path": Path(folder), "monkeypatch": patch}
            needed = fixtures.keys() & inspect.signature(test).parameters
            test(**arguments, **{name: fixtures[name] for name in sorted(needed)})


def every_case(test: Test) -> list[dict[str, Any]]:
    """The arguments of a parametrized test. A plain test has one empty case."""
    columns = []
    for mark in getattr(test, "pytestmark", ()):
        if mark.name == "parametrize":
            names, rows = mark.args
            names = names.split(",") if isinstance(names, str) else names
            columns.append([dict(zip(names, row if len(names) > 1 else (row,), strict=True)) for row in rows])
    return [{key: value for part in parts for key, value in part.items()} for parts in product(*columns)]


def without_order(seed: int) -> None:
    """Only what clients hear counts: all other checks are off."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Invariants, "check_step", lambda *args: None)
        try:
            ServedChaos(seed).run()
        except NotLinearizable:
            raise
        except AssertionError:
            pass


SEEDS = (40, 37, 34, 29, 28, 17, 15, 12, 103, 385, 324, 157, 183, 203, 169, 104, 107, 75, *range(800))
"""Begins with those that notice the bugs for which it takes the most seeds. Any others would do, but take longer."""
CHAOS = Simulation("chaos", lambda seed: Chaos(seed).run(), SEEDS)
SERVED = Simulation("chaos with clients", lambda seed: ServedChaos(seed).run(), SEEDS)
"""For bugs that only clients notice."""
ORDER = Simulation("histories of clients", without_order, (7, 57, 67, 107, *range(300)))
REPLICATED = Simulation("replicated histories", check_seed, SEEDS)
"""For bugs that need a state machine that really is restored, or a disk of bytes."""


def explored(size: int, sync: bool, depth: int, after_election: bool) -> Simulation:
    """All orders of a few events in a small cluster. This draws nothing, so it needs no seeds."""

    def explore(_: int) -> None:
        limits = Limits(timeouts=2, crashes=1, doubles=0, proposals=int(after_election), heartbeats=0)
        exploration = Exploration(size, limits, sync=sync)
        exploration.run(depth, 100_000, exploration.elected() if after_election else None)

    return Simulation(f"exploration of {size} members", explore, (0,))
