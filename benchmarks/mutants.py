"""Measures how many random seeds are needed to detect each deliberate bug, which shows how good the simulations'
checks are."""

import importlib
import logging
import statistics
import sys
import time
from pathlib import Path
from typing import Any

from . import Options, number, talk

TESTS = Path(__file__).parent.parent / "tests"


def run(options: Options) -> dict[str, Any]:
    """Each bug separately, for up to `--seeds` runs of the first check that should detect it (`by`).

    Bugs that a test detects have no seeds, and only count as detected. Those that no longer apply are left out.
    """
    # The bugs are tests' own: nothing installed can reach them.
    sys.path[:0] = [str(folder) for folder in (TESTS / "mutants", *TESTS.glob("support/**/"))]
    checks, planting = importlib.import_module("noticing"), importlib.import_module("planting")
    mutants = importlib.import_module("raft_mutants").MUTANTS
    seeds = number(options, "seeds", 500)
    table = []
    for name, (function, right, wrong, check, *_) in mutants.items():
        begin = time.process_time()
        by, is_test = checks.name_of(check), not isinstance(check, checks.Simulation)
        logging.disable(logging.CRITICAL)  # members crash on purpose, and for the bug
        try:
            with planting.planted(function, right, wrong):
                took = checks.notice(check, range(seeds))
        except planting.NoLongerApplies as error:
            talk(f"no longer applies: {name}: {error}")
            continue
        finally:
            logging.disable(logging.NOTSET)
        spent_s = round(time.process_time() - begin, 3)
        drawn = None if is_test else took
        table.append({"name": name, "by": by, "killed": took is not None, "seeds": drawn, "cpu_s": spent_s})
        talk(f"{'survived' if took is None else drawn or 'test':>8}  {name}{'' if by == 'chaos' else f' ({by})'}")
    found = [row["seeds"] for row in table if row["seeds"] is not None]
    killed = sum(row["killed"] for row in table)
    return {
        "runs": 1,
        "mutants": table,
        "survived": len(table) - killed,
        "killed": killed,
        "killed_by_a_test_alone": killed - len(found),
        "median_seeds": statistics.median(found) if found else None,
        "max_seeds": max(found, default=None),
        "seeds_tried_at_most": seeds,
    }
