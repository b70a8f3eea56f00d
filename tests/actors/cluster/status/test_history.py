"""Changes, problems and decisions outlast restarts and elections, on every host and within their limits."""

import msgspec
import pytest
from checked_yard import CheckedYard
from cluster_hosts import ClusterHosts
from state_rules import new_state

from raftyard.actors.messages import Author
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.requests import ChangeService, DescribeHistory, RemoveService
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.tables.history import MAX_ENTRIES, HistoryTable
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.history import HistoryEntry, SavedHistory

ANNA = Author(name="anna")


class Hosts(ClusterHosts):
    keeps_history = True
    step_s = 0.02

    def history(self, name, **selection):
        return self.ask(name, DescribeHistory(**selection))["results"][::-1]


def deploy(name, **spec):
    return ChangeService(service=name, body={"image": "web", **spec}, by=ANNA)


def kinds(events):
    return [event["kind"] for event in events]


@pytest.mark.slow
def test_a_host_that_was_away_knows_who_removed_a_service_just_before_a_power_cut():
    with Hosts(3) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", deploy("web", replicas=3))
        hosts.run(2)
        hosts.kill("c")
        hosts.run(25)
        hosts.ask("b", RemoveService(service="web", by=ANNA))
        hosts.kill("a")
        hosts.kill("b")
        hosts.start("b")
        hosts.start("c")
        hosts.run(4)
        (removal,) = hosts.history("c", service="web", kinds=("service-removed",))
        assert removal["data"]["author"] == "anna"
        about_c = kinds(hosts.history("c", host="c"))
        assert {"host-joined", "decision", "node-down", "problem-began", "tasks-lost"} <= set(about_c)
        assert "service-removed" not in about_c
        assert "node-down" not in kinds(hosts.history("c", host="b"))


@pytest.mark.slow
def test_a_change_that_arrives_while_the_server_starts_is_recorded_with_its_author():
    class Starting(Hosts):
        step_s = 0.0001

    with Starting(1) as hosts:
        hosts.ask("a", deploy("web"))
        hosts.kill("a")
        hosts.start("a")
        hosts.ask("a", deploy("db"))
        changes = [event["data"] for event in hosts.history("a", kinds=("service-set",))]
        assert [(data["service"], data.get("author")) for data in changes] == [("web", "anna"), ("db", "anna")]


@pytest.mark.slow
def test_a_problem_begins_and_ends_once_although_the_leader_changes():
    with CheckedYard(nodes=3, keeps_history=True) as yard:

        def problems(**selection):
            request = DescribeHistory(service="web", kinds=("problem-began", "problem-ended"), **selection)
            return yard.ask(request)["results"]

        yard.leader()
        yard.ask(deploy("web", env={"PASSWORD": "hunter22"}, placement={"constraints": ["node.labels.a==hunter22"]}))
        (began,) = yard.until(problems, 30, 1)
        assert "<hidden>" in str(began) and "hunter22" not in str(began)
        yard.crash_node(yard.leader())
        yard.run(20)
        yard.ask(deploy("web"))
        yard.run(20)
        assert problems()[1:] == [began]
        assert problems(max_age_ms=25_000) == problems(limit=1) == problems()[:1]
        assert problems(since_ms=began["time_ms"]) == problems()
        assert 25 <= problems()[0]["data"]["lasted_s"] <= 35
        index = yard.state().applied_index
        yard.run(65)
        assert yard.state().applied_index == index, "an idle cluster writes nothing"


@pytest.mark.slow
def test_the_history_can_be_read_without_a_leader_and_records_the_outage():
    with CheckedYard(nodes=3, keeps_history=True) as yard:
        yard.settle()
        yard.ask(deploy("web"))
        yard.cut(*yard.around("node_0"), *yard.around("node_1"))
        yard.run(45)
        during = yard.ask(DescribeHistory())
        assert not during["metadata"]["is_complete"]
        assert {"service-set", "leader-missing"} <= set(kinds(during["results"]))
        yard.heal()
        yard.run(5)
        after = yard.ask(DescribeHistory(kinds=("leader-missing", "leader-found")))
        assert after["metadata"]["is_complete"]
        assert kinds(after["results"]) == ["leader-found", "leader-missing"]


def test_noise_does_not_displace_changes_and_a_snapshot_continues_alike():
    noise = tuple(HistoryEntry(kind="replica-exited", data=b"{}", at_ms=at_ms) for at_ms in range(1, 3_000))
    spec, state, restored = read_spec({"image": "web"}), new_state(), ClusterState()
    commands = [
        c.RecordHistory(),
        c.PutService(name="web", spec=spec),
        c.Authored(author="anna", command=c.RemoveService(name="web"), at_ms=20),
        c.PutService(name="db", spec=spec),
        c.RecordHistory(entries=noise, times=((2, 10),)),
    ]
    for index, command in enumerate(commands, 1):
        assert state.apply(index, 1, command).ok
    restored.restore(state.snapshot())
    for member in (state, restored):
        member.apply(6, 1, c.RecordHistory(times=((4, 30), (5, 40))))
    assert restored.digest() == state.digest()
    assert [entry.at_ms for entry in restored.event_history.sections["changes"]] == [10, 20, 30]
    activity = restored.event_history.sections["activity"]
    assert (len(activity), activity[-1].at_ms) == (MAX_ENTRIES["activity"], 2_999)


def test_a_history_of_version_0_2_can_be_read():
    stored = (
        b'\x82\xa8sections\x81\xa7changes\x91\x95\xadstack-removed\xc4\x10{"stack":"shop"}\x07\x08\x01'
        b"\xa8problems\x91\x82\xa3key\xaaerror/web/\xa5at_ms\x05"
    )
    history = HistoryTable(msgspec.msgpack.decode(stored, type=SavedHistory))
    expected = HistoryEntry(kind="stack-removed", data=b'{"stack":"shop"}', at_ms=7, index=8, position=1)
    assert (history.sections["changes"], history.problems["error/web/"].at_ms) == ([expected], 5)
