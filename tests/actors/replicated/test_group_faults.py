"""A replicated state machine has the fault verbs of a Yard."""

import inspect
from collections.abc import Iterator

import pytest

from raftyard.actors import InvalidRequest, Live, NoLeader, Replicated, Unavailable, Virtual
from raftyard.actors.messages import DescribeLink, link_actor, node_actor
from raftyard.actors.scenarios import Simulation
from raftyard.actors.storage.simulated import DiskFaults


class Sum:
    total = 0

    def apply(self, command):
        self.total += command
        return self.total

    def read(self, query):
        return self.total

    def snapshot(self):
        return str(self.total).encode()

    def restore(self, data):
        self.total = int(data)


@pytest.fixture
def group() -> Iterator[Replicated]:
    with Virtual(seed=1, raise_crashes=True) as system, Replicated(system, "sum", Sum, disks=DiskFaults()) as group:
        yield group


def link(group, source=0, target=1):
    return group.system.ask(link_actor("sum", f"member_{source}", f"member_{target}"), DescribeLink())


def cut_links(group):
    return {(a, b) for a in range(3) for b in range(3) if a != b and link(group, a, b).cut}


def running(group):
    return [group.system.is_alive(node_actor("sum", member)) for member in group.members]


def test_the_verbs_have_the_options_of_a_yard():
    verbs = "cut restore isolate partition delay loss duplicate reorder heal crash restart pause resume wipe clock disk"
    for verb in [*verbs.split(), "calm", "settle"]:
        ours, theirs = (inspect.getfullargspec(getattr(cls, verb)).kwonlyargs for cls in (Replicated, Simulation))
        assert ours == theirs, verb


def test_the_word_leader_waits_for_the_first_election(group):
    with pytest.raises(NoLeader, match="no leader"):
        group.isolate(group.leader())
    with group.isolate("leader"):
        first = group.leader()
        assert group.call(1) == 1 and group.leader() != first
    assert cut_links(group) == set()


def test_faults_of_links_overlap_and_end_by_themselves(group):
    fault = group.partition([["member_0"]], for_="100ms")
    group.cut("member_0", "member_1")
    with group.cut("member_1-member_2"):
        assert len(cut_links(group)) == 6
    group.delay("20ms", links="member_0->member_1")
    group.loss("50%", for_=0.1)
    assert (link(group).policy.delay_s, link(group).policy.loss, link(group, 1, 0).policy.delay_s) == (0.02, 0.5, 0)
    group.system.run(0.1)
    assert fault.is_mended and cut_links(group) == {(0, 1)}
    assert (link(group).policy.delay_s, link(group).policy.loss) == (0.02, 0)
    group.heal("member_1")
    assert cut_links(group) == set() and link(group).policy.delay_s == 0


def test_a_crashed_member_restarts_at_once_unless_it_is_held_down(group):
    group.crash("member_0")
    group.crash("member_1", for_="1s")
    with group.crash("member_2"):
        group.system.run(0.5)
        assert running(group) == [True, False, False]
    assert group.call(1) == 1
    group.system.run(0.5)
    assert running(group) == [True] * 3
    group.crash("member_0", for_="1h")
    group.restart("all")
    assert running(group) == [True] * 3 and group.read() == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "break_it",
    [
        lambda group: group.pause("majority"),
        lambda group: group.disk("majority", full=True),
        lambda group: group.disk(slow="3s"),
        lambda group: group.loss(1),
        lambda group: group.crash("majority", for_="1h"),
    ],
)
def test_after_any_outage_the_group_settles(group, break_it):
    group.call(1)
    break_it(group)
    with pytest.raises(Unavailable):
        group.call(0, timeout_s=2)
    group.settle()
    assert group.call(1) == 2
    group.check_members()


@pytest.mark.slow
def test_nothing_is_lost_with_power_cuts_wrong_clocks_and_wiped_members(group):
    group.call(1)
    before = group.system.peek(node_actor("sum", "member_0"))
    group.disk(lose_power=True)
    group.settle()
    member = group.system.peek(node_actor("sum", "member_0"))
    assert member is not before
    with group.clock("member_0", leap="1h", rate=2):
        began_s = member.context.now()
        group.system.run(1)
        assert began_s > 3600 and member.context.now() - began_s == pytest.approx(2)
    group.wipe("leader")
    assert [group.read(member=member) for member in group.members] == [1, 1, 1]


def test_faults_do_not_reach_the_next_group_of_that_name(group):
    group.cut("member_0->member_1", for_="100ms")
    group.pause("member_2")
    group.close()
    with Replicated(group.system, "sum", Sum) as later:
        later.cut("member_0->member_1")
        later.system.run(0.2)
        assert cut_links(later) == {(0, 1)}
        with pytest.raises(InvalidRequest, match="no simulated disks"):
            later.disk(full=True)
        with pytest.raises(ValueError, match="not a time"):
            later.crash("member_0", for_="soon")
        assert running(later) == [True] * 3


@pytest.mark.slow
def test_faults_end_in_real_time():
    with Live() as system, Replicated(system, "sum", Sum) as group:
        group.crash("all", for_="1ms")
        group.partition("ring", for_="1ms")
        with group.isolate("leader"), group.delay("1ms"):
            assert group.call(1, timeout_s=60) == 1
        group.restart("follower")
        group.settle()
        assert running(group) == [True] * 3


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "remedy"), [("isolate", "heal"), ("cut", "restore")])
def test_the_links_of_the_former_leader_are_restored_by_the_same_word(group, fault, remedy):
    getattr(group, fault)("leader")
    group.system.run(2.0)

    getattr(group, remedy)("leader")

    assert cut_links(group) == set()


@pytest.mark.slow
def test_the_former_leader_restarts_and_resumes_by_the_same_word(group):
    with group.crash("leader"):
        group.system.run(2.0)
        group.restart("leader")
        group.system.run(0.1)
        assert running(group) == [True] * 3
    group.pause("leader")
    group.system.run(2.0)

    group.resume("leader")

    group.crash("leader", for_="1m")
    group.system.run(2.0)
    assert group.leader() is not None, "the paused member is needed for that"
