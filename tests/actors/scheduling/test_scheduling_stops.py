"""Services of every mode stop and start without a change of their spec."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.scheduling.reconcile import plan_repair
from raftyard.actors.state.values import commands as c

STOP, START = c.StopService(name="web"), c.StartService(name="web")
SPECS = {
    "replicated": {"replicas": 3},
    "global": {"mode": "global"},
    "job": {"mode": "replicated-job", "replicas": 3},
    "autoscaled": {"replicas": 3, "autoscale": {"min": 2, "max": 5, "metric": "queue", "target": 5}},
}


def stopped(**spec) -> ControlLoop:
    loop = ControlLoop(nodes=3)
    loop.put(**spec)
    loop.settle()
    assert loop.do(STOP).ok
    loop.settle()
    return loop


@pytest.mark.parametrize("spec", SPECS.values(), ids=SPECS)
@pytest.mark.parametrize("command", [START, c.RestartService(name="web"), None], ids=["start", "restart", "deploy"])
def test_a_stopped_service_has_no_replicas_until_it_is_started(spec, command):
    loop = stopped(**spec)
    loop.status("n0", "down")
    loop.status("n0", "ready")
    loop.settle()
    assert (loop.state.service("web").placed, loop.state.why_not_running("web"), loop.state.autoscaled()) == (0, "", {})
    assert loop.do(STOP).duplicate

    assert not (loop.do(command) if command else loop.put(**spec)).duplicate
    loop.settle()
    assert (loop.state.service("web").placed, loop.state.service("web").version) == (3, 1)


def test_a_rollback_does_not_start_a_stopped_service():
    loop = stopped(replicas=2, image="a")
    loop.put(replicas=2, image="b")
    loop.do(STOP)
    assert loop.do(c.RollBackService(name="web")).ok
    assert plan_repair(loop.state) is None
    loop.do(START)
    assert (loop.state.service("web").replicas, loop.state.service("web").spec.image) == (2, "a")


def test_a_stopped_schedule_starts_no_runs_and_makes_up_for_none():
    loop = stopped(mode="cron", schedule="* * * * *")
    assert loop.state.crons() == []
    assert loop.do(c.RunDue(name="web", term=1, version=1, up_to_ms=60_000, run_ms=60_000)).duplicate
    assert "start it first" in loop.do(c.RunNow(name="web", now_ms=1)).reason
    loop.do(START)
    assert [cron.decided_ms for cron in loop.state.crons()] == [None]


def test_a_started_service_waits_for_its_dependencies_again():
    loop = ControlLoop(nodes=1)
    loop.put("db")
    loop.put(depends_on={"db": "healthy"})
    for command in (None, STOP, c.StopService(name="db"), START):
        assert command is None or loop.do(command).ok
        loop.settle()
        loop.all_run("n0")
        loop.settle()
        assert loop.state.service("web").placed == (command is None)
