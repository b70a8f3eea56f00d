"""Plans: what a change would start, stop, move and leave waiting is what then really happens."""

import os
import random

import pytest
from control_loop import ControlLoop
from scheduling_plans import Ranked, everything_goes_well, finished, plan, running
from scheduling_storm import Storm

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.scheduling.preview.effects import plan_slices
from raftyard.actors.scheduling.preview.plan_requests import (
    CallPlanRequest,
    DrainPlanRequest,
    LossPlanRequest,
    ServicePlanRequest,
    StackPlanRequest,
    commands_of,
)
from raftyard.actors.state.forks import fork
from raftyard.actors.state.values import commands as c

SEED = int(os.environ.get("RAFTYARD_SEED", "1"))


def put(name="web", version=None, **spec):
    return ServicePlanRequest(name=name, spec=read_spec(spec, name=name), version=version)


def only(planned):
    (service,) = planned.services
    return service


# services


def test_a_new_service_starts_where_there_is_room_and_the_rest_waits_with_its_reason_node_by_node():
    service = only(plan(ControlLoop(nodes=2, capacity=3), put(replicas=8)))
    assert (service.starts, service.waits, service.before) == (6, 2, None)
    assert service.nodes == (("n0", 3, 0), ("n1", 3, 0))
    assert service.summary == "no suitable node (too few free slots on 2 nodes)"
    assert dict(service.failed_filters)["n1"] == "0 of 3 slots free, 1 needed"


def test_a_change_of_the_number_alone_keeps_what_runs():
    service = only(plan(running(replicas=6), put(replicas=8)))
    assert (service.starts, service.stops, service.keeps, service.replaces) == (2, 0, 6, 0)
    assert [(one.field, one.before, one.after, one.replaces) for one in service.changes] == [("replicas", 6, 8, False)]
    service = only(plan(running(replicas=6), put(replicas=2)))
    assert (service.starts, service.stops, service.keeps) == (0, 4, 2)


def test_another_image_replaces_all_replicas_and_the_steps_say_how_long_that_takes():
    loop = running(replicas=6, image="a")
    planned = plan(loop, put(replicas=6, image="b", update={"parallelism": 2, "delay_s": 10}))
    service = only(planned)
    assert (service.replaces, service.moves, service.keeps, service.waits) == (6, 0, 0, 0)
    assert {one.field: one.replaces for one in service.changes} == {
        "image": True,
        "update.parallelism": False,
        "update.delay_s": False,
    }
    assert [(step.at_ms, step.starts, step.stops) for step in planned.steps] == [
        (0, 2, 2),
        (10_000, 2, 2),
        (20_000, 2, 2),
    ]
    assert planned.is_complete


def test_an_update_too_long_to_be_followed_says_so():
    planned = plan(running(replicas=20, image="a"), put(replicas=20, image="b", update={"delay_s": 10_000}))
    assert not planned.is_complete
    assert only(planned).replaces < 20


def test_the_same_spec_again_changes_nothing():
    planned = plan(running(replicas=3), put(replicas=3))
    assert only(planned).keeps == 3
    assert not planned.steps


def test_a_plan_is_refused_for_the_same_reason_as_the_change_itself():
    loop = running(replicas=3)
    assert plan(loop, put(replicas=5, version=7)).refusal.code == "stale-version"
    assert plan(loop, put(mode="global")).refusal.code == "mode"


def test_services_that_wait_get_what_another_gives_up_and_stand_in_the_plan():
    loop = running(replicas=30)
    loop.put("late", replicas=4)
    loop.settle()
    planned = plan(loop, put(replicas=27))
    services = {service.name: service for service in planned.services}
    assert (services["web"].stops, services["late"].starts) == (3, 3)
    assert (services["late"].waited, services["late"].waits) == (4, 1)


def test_a_service_that_waits_for_another_starts_in_a_later_step():
    loop = ControlLoop(nodes=2)
    loop.put("web", replicas=2, depends_on={"db": "healthy"})
    planned = plan(loop, put("db", replicas=1))
    assert [step.services for step in planned.steps] == [("db",), ("web",)]


def test_a_plan_carries_the_index_that_it_was_made_at():
    loop = running(replicas=3)
    assert plan(loop, put(replicas=5)).made_at == loop.index


# service calls, drains, losses


def test_a_service_call_is_planned_as_it_would_be_carried_out():
    requests = (c.ServiceRequest(name="web", replicas=2), c.ServiceRequest(name="new", replicas=4))
    plan_request = CallPlanRequest(services=requests)
    services = {service.name: service for service in plan(running(replicas=6), plan_request).services}
    assert (services["web"].stops, services["web"].keeps, services["new"].starts) == (4, 2, 4)


def test_a_drain_moves_what_fits_and_says_what_does_not():
    loop = running(replicas=27)
    service = only(plan(loop, DrainPlanRequest(nodes=("n0",))))
    assert (service.moves, service.stops, service.waits, service.keeps) == (2, 7, 7, 18)
    assert dict(service.failed_filters)["n0"] == "draining"


def test_a_gentle_drain_is_followed_step_by_step():
    planned = plan(running(replicas=6), DrainPlanRequest(nodes=("n0",), parallel=1))
    assert [(step.starts, step.stops) for step in planned.steps] == [(1, 1), (1, 1)]


def test_the_loss_of_nodes_moves_what_fits_elsewhere():
    service = only(plan(running(replicas=15), LossPlanRequest(nodes=("n0", "n1"))))
    assert (service.moves, service.stops, service.waits, service.keeps) == (5, 5, 5, 5)
    assert service.nodes == (("n0", 0, 5), ("n1", 0, 5), ("n2", 5, 0))


def test_a_global_service_simply_has_fewer_replicas_without_the_node():
    service = only(plan(running(mode="global"), LossPlanRequest(nodes=("n0",))))
    assert (service.moves, service.waits, service.keeps) == (0, 0, 2)
    assert service.after.replicas == 2


def test_a_rebalance_that_is_under_way_goes_on_in_the_plan():
    loop = running(nodes=2, replicas=4)
    slot, (_, task) = next((slot, at) for slot, at in loop.tasks().items() if at[0] == "n0")
    move = c.RebalanceMove(task=task, service="web", slot=slot, source=0, target=1)
    costs = {"made_at": loop.index, "cost_before": 2.0, "cost_after": 1.0}
    loop.do(c.StartRebalance(max_parallel=1, moves=(move,), **costs))
    services = {service.name: service for service in plan(loop, put("new", replicas=1)).services}
    assert services["web"].moves == 1
    assert services["web"].nodes == (("n0", 0, 1), ("n1", 1, 0))


def test_a_plan_shows_preempted_replicas_as_stopped_and_pending_with_the_reason():
    loop = running(nodes=2, capacity=4, name="low", replicas=8, priority=20)
    loop.do(c.ChangeSettings(preemption=True))
    planned = plan(loop, put("high", replicas=3, priority=80))
    services = {service.name: service for service in planned.services}
    high, low = services["high"], services["low"]
    assert (high.starts, high.waits, high.preempted_by) == (3, 0, ())
    assert (low.stops, low.waits, low.keeps, low.preempted_by) == (3, 3, 5, (("high", 3),))
    assert low.reason.startswith("preempted by high; no room")
    assert [(step.starts, step.stops, sorted(step.services)) for step in planned.steps] == [(3, 3, ["high", "low"])]


def test_a_plan_preempts_nothing_unless_preemption_is_enabled():
    loop = running(nodes=2, capacity=4, name="low", replicas=8, priority=20)
    high = only(plan(loop, put("high", replicas=3, priority=80)))
    assert (high.starts, high.waits) == (0, 3)


# the promise


def wish_of(storm, rng):
    match rng.randrange(5):
        case 0:
            names = [node.name for node in storm.state.nodes()]
            chosen = tuple(rng.sample(names, min(len(names), rng.randrange(1, 3))))
            gentle = {"parallel": rng.randrange(1, 3), "deadline_s": rng.choice((None, 7.0))}
            return DrainPlanRequest(nodes=chosen, **(gentle if rng.random() < 0.5 else {}))
        case 1:
            names = [node.name for node in storm.state.nodes()]
            return LossPlanRequest(nodes=tuple(rng.sample(names, min(len(names), rng.randrange(1, 3)))))
        case 2:
            names = rng.sample(("s_a", "s_b", "web"), rng.randrange(1, 3))
            specs = [(name, read_spec({"replicas": rng.randrange(9), "image": rng.choice("xy")})) for name in names]
            return StackPlanRequest(name="s", services=tuple(specs))
        case 3:
            request = c.ServiceRequest(name=rng.choice(("web", "api", "new")), replicas=rng.randrange(30))
            return CallPlanRequest(services=(request,))
        case _:
            name = rng.choice(("web", "api", "everywhere", "new"))
            spec = {"mode": "global"} if name == "everywhere" else {"replicas": rng.randrange(20)}
            update = {"parallelism": rng.randrange(3), "delay_s": rng.choice((0, 2))}
            update["order"] = rng.choice(("stop-first", "start-first"))
            if isinstance(storm, Ranked):
                spec["priority"] = rng.choice((0, 50, 100))
            return put(name, image=rng.choice("xyz"), update=update, **spec)


def holds(seed, storms=Storm):
    storm, rng = storms(seed), random.Random(seed)
    storm.rage(40)
    if not storm.state.nodes():
        storm.join()
    plan_request = wish_of(storm, rng)
    before = storm.state.digest()
    copy = fork(storm.state)
    planned = finished(plan_slices(copy, plan_request, storm.term, storm.state.clock_ms()))
    assert storm.state.digest() == before, "the plan changed what it was made for"
    storm.state.check()
    outcomes = [storm.do(command) for command in commands_of(plan_request, storm.term)]
    if planned.refusal is not None:
        assert not outcomes[-1].ok
        assert outcomes[-1].code == planned.refusal.code
        return
    counts = everything_goes_well(storm)
    copy.check()
    tasks, others = copy._tables.tasks, storm.state._tables.tasks
    assert tasks.columns() == others.columns(), "the plan ends otherwise than the cluster"
    for service in planned.services:
        now = storm.state.service(service.name)
        assert service.waits == (0 if now is None else now.pending)
        found = {node: (starts, stops) for node, starts, stops in service.nodes}
        for node, (starts, _) in found.items():
            assert counts.get((service.name, node), [0, 0])[0] == starts
    named = {service.name for service in planned.services}
    assert {name for name, _ in counts} <= named


@pytest.fixture
def small_tables(monkeypatch):
    monkeypatch.setattr("raftyard.actors.state.tables.tasks.SPARE_ROWS", 2)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + 15))
def test_a_plan_predicts_what_happens(seed, small_tables):
    holds(seed)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + 15))
def test_a_plan_predicts_what_happens_with_preemption(seed, small_tables):
    holds(seed, Ranked)


@pytest.mark.campaign
def test_a_plan_predicts_what_happens_for_many_seeds(small_tables):
    seeds = 5000 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 100
    print(f"seeds {SEED} to {SEED + seeds - 1}; one of them: RAFTYARD_SEED=N pytest {__file__}")
    for seed in range(SEED, SEED + seeds):
        try:
            holds(seed, (Storm, Ranked)[seed % 2])
        except Exception as error:
            raise AssertionError(f"seed {seed}: {error}") from error


def with_migration(image, replicas):
    web = {"image": image, "replicas": replicas, "depends_on": {"s_migrate": "completed"}}
    specs = {"s_migrate": {"image": image, "mode": "replicated-job"}, "s_web": web}
    return StackPlanRequest(name="s", services=tuple((name, read_spec(one, name=name)) for name, one in specs.items()))


@pytest.mark.parametrize(("replicas", "starts", "waits"), [(6, 6, 0), (8, 6, 2)])
def test_what_waits_for_a_migration_is_placed_in_the_room_that_this_leaves(replicas, starts, waits):
    migrate, web = plan(ControlLoop(nodes=2, capacity=3), with_migration("a", replicas)).services
    assert (migrate.starts, migrate.stops, web.starts, web.waits) == (1, 0, starts, waits)


def test_an_update_that_waits_for_a_migration_replaces_its_replicas():
    loop = ControlLoop(nodes=2, capacity=3)
    finished(plan_slices(loop.state, with_migration("a", 3), loop.term, 0))

    migrate, web = plan(loop, with_migration("b", 3)).services

    assert (migrate.starts, web.replaces, web.waits) == (1, 3, 0)
