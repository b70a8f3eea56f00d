"""Which services the state shows while calls wait."""

from state_log import Log

from raftyard.actors.state import views
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.shown_services import ShownServices
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.task_states import TaskState


def shown(state):
    return {view["name"]: view["status"] for view in views.services(state, str)}


def test_a_service_whose_call_waits_is_shown_and_one_that_was_removed_is_not():
    log = Log(nodes=1)
    log.submit(web=1, api=1)
    log.submit(db=2)
    assert shown(log.state) == {"web": "spreading", "api": "spreading", "db": "spreading pending"}
    assert set(views.load_table(log.state, str)) == {"call-1", "call-2"}
    for _ in range(2):
        log.execute()
    log.do(c.RemoveService(name="web"))
    log.do(c.RemoveService(name="db"))
    copy = ClusterState()
    copy.restore(log.state.snapshot())
    for state in (log.state, copy):
        assert shown(state) == {"api": "executed"}
        assert set(views.load_table(state, str)) == {"call-1"}


def test_a_removed_service_that_a_waiting_call_asks_for_again_is_shown():
    log = Log(nodes=1)
    log.submit(web=1)
    log.execute()
    log.do(c.RemoveService(name="web"))
    log.submit(web=2)
    [view] = views.services(log.state, str)
    assert (view["status"], view["pending"]) == ("spreading", 2)


def test_counts_of_all_services_are_those_of_each():
    log = Log(nodes=4)
    assert log.state.replica_counts() == {}
    log.submit(web=5)
    log.execute(starts=[(1, 3, 0), (4, 2, 1)])
    log.submit(api=4)
    log.execute(starts=[(1, 2, 2), (3, 2, 1)], service="api")
    log.report("n1", {6: TaskState.RUNNING, 7: TaskState.RUNNING})
    log.submit(idle=1)
    log.execute()
    for status in ("ready", "down", "ready"):
        log.do(c.SetNodeStatus(name="n1", status=status, term=1))
        found = log.state.replica_counts()
        for service in ("web", "api", "idle"):
            expected = log.state.load_distribution(service), log.state.running_count(service)
            assert found.get(service, ({}, 0)) == expected


def test_services_are_described_again_after_each_change_and_while_time_matters():
    log, shown_services = Log(nodes=1), ShownServices()

    def described(now_ms=None):
        return shown_services.views(log.state, str, "0", now_ms)

    assert described() == []
    log.run(1, (1, 1, 0))
    starting = [described(seconds * 1_000) for seconds in (1, 100)]
    assert starting == [views.services(log.state, str, now_ms=seconds * 1_000) for seconds in (1, 100)]
    assert "reason" not in starting[0][0] and "for up to" in starting[1][0]["reason"]
