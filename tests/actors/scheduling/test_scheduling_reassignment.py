"""Programs with a fleet of their own: the rules and costs of Google's machine reassignment challenge."""

import random

import numpy as np
import pytest
from reassignment_instances import instance

from benchmarks._roadef import fleet_of, judged_breaches, judged_cost
from raftyard.actors.scheduling import Balance, Reassignment, even_fleet, plan_rebalance, steps

# (cost before, cost after) of the first release with these rules, which used simulated annealing with 1,000 steps.
# fmt: off
FIRST_RELEASE = [
    (980, 892), (41, 12), (174, 129), (308, 69), (1838, 1813),
    (1637, 1259), (848, 502), (458, 310), (880, 880), (355, 205),
    (2647, 2031), (1196, 786), (953, 897), (720, 607), (46, 0),
    (1040, 1040), (1473, 1259), (3762, 3536), (162, 158), (282, 50),
]
# fmt: on
COLUMNS = {
    "capacity": np.full((2, 1), 10),
    "safety": np.full((2, 1), 5),
    "requirement": np.array([[4], [4]]),
    "home": np.array([0, 0]),
    "service": np.array([0, 0]),
    "resource_weight": np.array([1]),
}


@pytest.mark.slow
def test_plans_satisfy_all_rules_and_save_as_much_as_in_the_first_release() -> None:
    saved = 0
    for seed, (before, _) in enumerate(FIRST_RELEASE):
        given = instance(seed, machines=6, processes=30, tight=False)
        fleet, place = fleet_of(given), list(given.initial)
        plan = plan_rebalance(fleet, random.Random(1), steps(1000), move_limit=fleet.tasks)
        for move in plan.moves:
            assert place[move.task] == move.source
            place[move.task] = move.target
            assert not judged_breaches(given, place)
        assert (plan.cost_before, plan.cost_after) == (before, judged_cost(given, place))
        saved += plan.gain
    assert saved > 0.9 * sum(before - after for before, after in FIRST_RELEASE)


def test_moves_have_no_cost_by_default_if_transient_resources_are_given() -> None:
    def cost(**rules: object) -> int:
        return plan_rebalance(Reassignment(**COLUMNS, **rules), None, steps(9), move_limit=9).cost_after

    assert cost(transient=np.array([False])) == 0
    assert cost() == cost(transient=np.array([False]), task_move_weight=1) == 1
    assert cost(task_move_weight=5) == 3, "staying is cheaper"


def test_an_even_fleet_accepts_further_rules_and_relaxes_those_that_the_homes_break() -> None:
    fleet = even_fleet(
        capacity=np.full((4, 1), 10),
        requirement=np.ones((4, 1), dtype=np.int64),
        home=np.array([0, 0, 1, 1]),
        service=np.array([0, 0, 0, 0]),
        location=np.array([0, 1, 0, 1]),
        spread=np.array([3]),
        max_per_node=np.array([1]),
    )
    assert (fleet.spread.tolist(), fleet.max_per_node.tolist()) == ([2], [2])
    plan = plan_rebalance(fleet, None, steps(50), move_limit=4)
    assert sorted(move.target for move in plan.moves) == [2, 3]


def test_a_fleet_continues_from_where_its_tasks_have_moved() -> None:
    fleet = Reassignment(**COLUMNS).from_here(np.array([0, 1]))
    assert plan_rebalance(fleet, None, steps(9), move_limit=9).cost_before == 0


@pytest.mark.parametrize(
    ("change", "text"),
    [
        ({"safety": np.full((2, 2), 5)}, r"safety has shape \(2, 2\); expected \(2, 1\)"),
        ({"home": np.array([0, 2])}, "home has numbers outside 0 to 1"),
        ({"requirement": np.array([[1], [-1]])}, "negative"),
        ({"node_move_cost": np.zeros((1, 2), dtype=np.int64)}, r"expected \(2, 2\)"),
        ({"resource_weight": np.array([2**53])}, "larger units"),
        ({"balances": (Balance(first=0, second=1, target=1, weight=1),)}, "balance names resource 1"),
        ({"depends": ((0, -1),)}, "depends names service -1"),
    ],
)
def test_columns_that_do_not_fit_are_refused_with_what_was_expected(change: dict[str, object], text: str) -> None:
    with pytest.raises(ValueError, match=text):
        Reassignment(**COLUMNS | change)
