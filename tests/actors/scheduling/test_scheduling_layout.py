"""An assignment that changes move by move has the same costs as a slow calculation from scratch."""

import random
from dataclasses import replace

import numpy as np
import pytest
from reassignment_instances import instance

from benchmarks._roadef import fleet_of, judged_breaches, judged_cost
from raftyard.actors.scheduling.rebalancing.layout import Layout
from raftyard.actors.scheduling.rebalancing.problem import Problem
from raftyard.actors.scheduling.rebalancing.reassignment import ReassignmentLayout


@pytest.mark.parametrize("seed", range(60))
def test_prices_are_what_a_move_changes_and_infinite_just_when_the_judge_refuses_it(seed: int) -> None:
    given, rng = instance(seed, tight=seed % 3 == 0), random.Random(seed)
    layout = ReassignmentLayout(fleet_of(given))
    staying = list(range(len(given.processes)))
    rng.shuffle(staying)
    for task in staying:
        before, prices = layout.place.tolist(), layout.prices(task).tolist()
        for node, price in enumerate(prices):
            after = [node if one == task else place for one, place in enumerate(before)]
            allowed = after != before and not judged_breaches(given, after)
            assert (price < np.inf) == allowed
            if allowed:
                assert price == judged_cost(given, after) - judged_cost(given, before)
        able = [node for node, price in enumerate(prices) if price < np.inf]
        if able:
            layout.move(task, rng.choice(able))
            assert layout.cost == judged_cost(given, layout.place.tolist())


@pytest.mark.parametrize("seed", range(60))
def test_an_exchange_costs_what_its_two_moves_cost(seed: int) -> None:
    given = replace(instance(seed, tight=seed % 3 == 0), service_weight=0, machine_weight=0)
    layout, homes = ReassignmentLayout(fleet_of(given)), list(given.initial)
    for task, here in enumerate(homes):
        for other, price in enumerate(layout.exchange_prices(task).tolist()):
            after = list(homes)
            after[task], after[other] = homes[other], here
            if price < np.inf:
                assert price == judged_cost(given, after) - judged_cost(given, homes)
            else:
                assert after == homes or judged_breaches(given, after)


def test_a_task_may_return_home_but_goes_nowhere_that_its_kind_may_not() -> None:
    fleet = Problem(
        capacity=np.full((3, 1), 10),
        safety=np.zeros((3, 1), dtype=np.int64),
        requirement=np.array([[1], [1]]),
        home=np.array([0, 1]),
        service=np.array([0, 1]),
        resource_weight=np.array([1]),
        max_per_node=np.array([1, 1]),
        task_move_cost=np.array([3, 3]),
        eligible=np.array([[False, True, False], [True, True, True]]),
        kind=np.array([0, 1]),
    )
    layout = Layout(fleet)
    assert np.isfinite(layout.prices(0)).tolist() == [False, True, False]
    assert np.isfinite(layout.exchange_prices(1)).tolist() == [True, False]
    layout.move(0, 1)
    assert layout.cost == 2 + 3
    layout.move(0, 0)
    assert layout.cost == 2
