"""The list of services is described again only where something has changed, and always right."""

import random

import pytest
from state_log import Log

from raftyard.actors.scheduling.reconcile import plan_call, plan_repair
from raftyard.actors.state import views
from raftyard.actors.state.shown_services import ShownServices
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.task_states import TaskState

NAMES = ("web", "db", "queue", "mail")
ENDS = (TaskState.RUNNING, TaskState.RUNNING, TaskState.RUNNING, TaskState.COMPLETE, TaskState.FAILED)


def random_change(log: Log, draw: random.Random) -> None:
    state, node = log.state, draw.choice(log.state.nodes()).name
    match draw.randrange(8):
        case 0:
            log.submit(**{name: draw.randrange(4) for name in draw.sample(NAMES, 2)})
        case 1 if state.head() is not None:
            log.do(c.ExecuteCall(call_id=state.head().id, term=1, made_at=0, plan=plan_call(state, state.head())))
        case 2:
            log.status(node, draw.choice(("ready", "ready", "down")))
        case 3 if len(state.nodes()) < 4:
            log.add(f"m{log.index}")
        case 4 if len(state.nodes()) > 3:
            log.do(c.RemoveNode(name=node))
        case 5 if found := [one.name for one in state.services()]:
            log.do(c.RemoveService(name=draw.choice(found)))
        case _:
            if (plan := plan_repair(state)) is not None:
                log.do(c.PlaceTasks(term=1, made_at=0, plan=plan))
            if tasks := state.tasks_of(node):
                log.report(node, [(task.id, draw.choice(ENDS)) for task in draw.sample(tasks, 1)])


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_list_that_follows_all_changes_equals_a_new_one(seed: int) -> None:
    log, shown, draw = Log(nodes=3, capacity=4), ShownServices(), random.Random(seed)
    for _ in range(200):
        random_change(log, draw)
        assert shown.views(log.state, str, "0", None) == views.services(log.state, str)


def test_services_that_have_not_changed_are_not_described_again(monkeypatch: pytest.MonkeyPatch) -> None:
    log, shown = Log(nodes=1), ShownServices()
    log.submit(web=1, db=1, queue=0)
    log.do(c.ExecuteCall(call_id=log.state.head().id, term=1, made_at=0, plan=plan_call(log.state, log.state.head())))
    log.report("n0", [(1, TaskState.RUNNING), (2, TaskState.RUNNING)])
    shown.views(log.state, str, "0", None)
    described = []
    real = views.service_view
    monkeypatch.setattr(
        "raftyard.actors.state.shown_services.service_view",
        lambda state, record, *more: described.append(record.name) or real(state, record, *more),
    )
    log.submit(queue=2)
    shown.views(log.state, str, "0", None)
    assert described == ["queue"]
