"""Members in several processes, in virtual time: founded once, with or without their data, nothing is lost."""

from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Any

import pytest
from simulated_hosts import GroupHosts, Text, peeked

from raftyard.actors import (
    ApplyCommand,
    Conflict,
    InvalidRequest,
    NoLeader,
    Replicated,
    SharedState,
    Unavailable,
    Virtual,
)
from raftyard.actors.messages import node_actor
from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.replicated.group_members import ReplaceMember
from raftyard.actors.replicated.machine_member import MAX_HOLD_NS


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[GroupHosts]:
    made = GroupHosts(monkeypatch)
    yield made
    made.close()


def test_calls_from_every_process_are_applied_once(hosts: GroupHosts) -> None:
    hosts.start()
    assert [hosts.call(name, f"{name}-{number}") for number in range(2) for name in hosts.names] == [*range(1, 7)]
    expected = ["a:1-0", "b:1-0", "c:1-0", "a:1-1", "b:1-1", "c:1-1"]
    assert [hosts.read(name, member) for name in hosts.names for member in hosts.names] == [expected] * 9


def test_a_group_is_founded_only_when_all_have_been_reached(hosts: GroupHosts) -> None:
    hosts.start("a:1", "b:1")
    with pytest.raises(NoLeader) as refused:
        hosts.call("b:1", "early", within_s=3.0)
    assert "c:1 not reachable" in refused.value.hint
    assert hosts.failed("a:1") == {"a:1": "waits for the group to be founded"}
    hosts.start("c:1")
    assert hosts.call("b:1", "now") == 1


@pytest.mark.slow
def test_a_member_that_lost_its_data_has_no_vote_until_it_has_the_state(hosts: GroupHosts) -> None:
    hosts.start()
    assert hosts.call("a:1", "one") == 1
    leader = hosts.groups["a:1"].leader()
    assert leader is not None
    late, wiped = (name for name in hosts.names if name != leader)
    hosts.kill(late)
    assert hosts.call(leader, "two") == 2  # the wiped one and the leader have it
    hosts.kill(leader)
    hosts.kill(wiped, wipe=True)
    hosts.start(late, wiped)
    with pytest.raises(NoLeader):
        hosts.call(late, "three", within_s=3.0)
    assert hosts.failed(wiped) == {wiped: "is being added, and has no vote yet"}
    assert hosts.failed(late) == {}
    hosts.start(leader)
    assert hosts.call(late, "three") == 3
    assert hosts.read(wiped, wiped) == ["one", "two", "three"]
    hosts.run_until(lambda: hosts.failed(wiped) == {})
    hosts.kill(leader)
    assert hosts.call(wiped, "four") == 4, "it votes again"


@pytest.mark.slow
def test_callers_hear_that_most_members_have_lost_their_data(hosts: GroupHosts) -> None:
    hosts.start()
    assert hosts.call("a:1", "one") == 1
    for name in hosts.names:
        hosts.kill(name, wipe=name != "b:1")
    hosts.start()
    with pytest.raises(NoLeader) as refused:
        hosts.call("b:1", "two", within_s=3.0)
    assert "a:1, c:1 have no data, and therefore no vote: 2 of 3 members need their data" in refused.value.hint


def test_answers_that_are_too_long_for_a_message_come_from_the_own_process(
    hosts: GroupHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftyard.actors.replicated.machine_member.MAX_ANSWER", 50)
    hosts.start()
    words = [str(number) * 10 for number in range(9)]
    for word in words:
        hosts.call("a:1", word)
    leader = str(hosts.groups["a:1"].leader())
    for name in hosts.names:
        assert hosts.read(name) == words
    other = next(name for name in hosts.names if name != leader)
    with pytest.raises(InvalidRequest, match=r"the answer has \d+ bytes, which is too long for another process"):
        hosts.read(other, leader)
    assert hosts.groups["a:1"].leader() == leader


def test_followers_elect_another_leader_as_soon_as_its_process_has_ended(hosts: GroupHosts) -> None:
    """The closed connection tells them; its silence would do so only after 0.4 s or more."""
    hosts.start()
    hosts.call("a:1", "one")
    hosts.run(1)
    leader = hosts.groups["a:1"].leader()
    assert leader is not None
    hosts.kill(leader)
    killed_s = hosts.now_s
    assert hosts.call(next(iter(hosts.groups)), "two") == 2
    assert hosts.now_s - killed_s < 0.2


@pytest.mark.slow
def test_a_connection_that_is_closed_and_opened_again_deposes_nobody(hosts: GroupHosts) -> None:
    hosts.start()
    hosts.call("a:1", "one")
    leader = hosts.groups["a:1"].leader()
    assert leader is not None
    follower = next(name for name in hosts.names if name != leader)
    for _ in range(5):
        hosts.wires[follower].disconnected(leader)
        hosts.run(0.5)
    assert {group.leader() for group in hosts.groups.values()} == {leader}
    events = [event for group in hosts.groups.values() for event in group.system.events.since(0)]
    assert sum(event.kind == "leader-elected" for event in events) == 1


@pytest.mark.slow
def test_a_group_grows_to_five_members_and_shrinks_to_three_while_it_works(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch, count=5)) as hosts:
        three, two = hosts.names[:3], hosts.names[3:]
        hosts.start(*three, peers=three)
        assert hosts.call("a:1", "one") == 1
        for asked, name in zip(three, two, strict=False):
            hosts.change(asked, "add", name)
            hosts.start(name, peers=(name, "c:1"))  # one that it can ask is enough
            hosts.run_until(hosts.is_whole)
        assert {group.members for group in hosts.groups.values()} == {hosts.names}
        hosts.kill("a:1")
        hosts.kill("b:1")
        assert hosts.call("e:1", "two are gone") == 2
        hosts.start("b:1", peers=three)  # What it has learned since counts, not what it is started with.
        assert hosts.read("b:1", "b:1") == ["one", "two are gone"]
        hosts.change("b:1", "remove", "a:1")  # It is lost for good.
        hosts.change("c:1", "remove", "b:1")
        hosts.kill("b:1")
        hosts.run_until(hosts.is_whole)
        hosts.kill("c:1")
        assert hosts.call("e:1", "three are gone") == 3
        assert hosts.groups["e:1"].members == ("c:1", "d:1", "e:1")


@pytest.mark.slow
def test_the_first_command_of_a_group_can_add_a_member(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch, count=4)) as hosts:
        hosts.start(*hosts.names[:3], peers=hosts.names[:3])
        hosts.change("a:1", "add", "d:1")
        hosts.start("d:1")
        hosts.run_until(hosts.is_whole)
        assert {group.members for group in hosts.groups.values()} == {hosts.names}


@pytest.mark.slow
def test_a_member_that_returns_hears_from_a_snapshot_who_has_joined(monkeypatch: pytest.MonkeyPatch) -> None:
    often = partial(RaftConfig, snapshot_entries=1, keep_entries=0)
    monkeypatch.setattr("raftyard.actors.replicated.program_api.RaftConfig", often)
    with closing(GroupHosts(monkeypatch, count=4)) as hosts:
        three = hosts.names[:3]
        hosts.start(*three, peers=three)
        hosts.call("a:1", "one")
        away, here, *_ = (name for name in three if name != hosts.groups["a:1"].leader())
        hosts.kill(away)
        hosts.change(here, "add", "d:1")
        hosts.start("d:1")
        hosts.run(3)
        hosts.start(away, peers=three)
        hosts.run(1)
        assert hosts.groups[away].members == hosts.names


@pytest.mark.slow
def test_a_lease_ends_although_nobody_asks_the_new_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch, machine=SharedState)) as hosts:
        hosts.start()
        acquire = ApplyCommand.of(["acquire", "printer", 1500], 5.0)
        assert hosts.ask("a:1", acquire)[0]
        leader = hosts.groups["a:1"].leader() or ""
        hosts.kill(leader)
        hosts.run(4)
        other = next(iter(hosts.groups))
        assert hosts.ask(other, acquire)[0]


@pytest.mark.slow
def test_a_member_that_was_removed_hears_so_and_cannot_come_back_by_itself(hosts: GroupHosts) -> None:
    hosts.start()
    hosts.call("a:1", "one")
    leader = hosts.groups["a:1"].leader() or ""
    hosts.change(leader, "remove", leader)
    rest = tuple(name for name in hosts.names if name != leader)
    assert hosts.failed(leader) == {leader: "has been removed from the group"}
    hosts.run(3)
    assert [hosts.groups[name].members for name in rest] == [rest] * 2
    assert hosts.call(rest[0], "two") == 2
    with pytest.raises(Unavailable) as refused:
        hosts.call(leader, "never", within_s=2)
    assert refused.value.hint.endswith(f"{leader} has been removed from the group")
    hosts.kill(leader)
    with pytest.raises(Conflict, match=f"{leader} has been removed from jobs") as conflict:
        hosts.start(leader)
    assert "delete" in conflict.value.hint


def test_a_lost_majority_is_said(hosts: GroupHosts) -> None:
    hosts.start()
    hosts.call("a:1", "one")
    hosts.kill("a:1")
    hosts.change("b:1", "remove", "a:1")
    hosts.kill("c:1")
    with pytest.raises(Unavailable) as refused:
        hosts.call("b:1", "two", within_s=3)
    assert "1 of 2 members can be reached, and 2 are needed: start the others" in refused.value.hint


@pytest.mark.parametrize("is_leader", [True, False])
def test_a_member_is_replaced_in_its_own_process(monkeypatch: pytest.MonkeyPatch, is_leader: bool) -> None:
    with closing(GroupHosts(monkeypatch)) as hosts:
        hosts.start()
        hosts.call("a:1", "one")
        leader = hosts.groups["a:1"].leader()
        name = next(name for name in hosts.names if (name == leader) == is_leader)
        hosts.ask(name, ReplaceMember(member=name, within_s=10.0))
        assert hosts.is_whole()
        assert hosts.call(name, "two") == 2
        assert hosts.read(name, name) == ["one", "two"]


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"me": "127.0.0.1:4321", "secret": "x" * 20}, "need real time"),
        ({"me": "a:1", "peers": ["b:1"], "members": 5}, "2 addresses, not 5 members"),
        ({"me": "a:1", "peers": [f"{letter}:1" for letter in "bcdef"]}, "1 to 5 members, not 6"),
        ({"peers": ["b:1"]}, "need `me`"),
        ({"me": "a:1", "peers": "b:1"}, "`peers` is a list of addresses, not text"),
    ],
)
def test_invalid_group_options_are_refused(options: dict[str, Any], reason: str) -> None:
    with Virtual(seed=1) as system, pytest.raises(InvalidRequest, match=reason):
        Replicated(system, "jobs", Text, **options)


def test_another_member_is_neither_crashed_nor_replaced_from_here(hosts: GroupHosts) -> None:
    hosts.start()
    with pytest.raises(InvalidRequest, match="b:1 runs in another process"):
        hosts.groups["a:1"].crash("b:1")
    with pytest.raises(InvalidRequest, match="b:1 runs in another process"):
        hosts.groups["a:1"].replace("b:1")
    with pytest.raises(InvalidRequest, match="cannot be compared here"):
        hosts.groups["a:1"].check_members()


def test_processes_that_were_started_with_different_members_found_nothing(
    hosts: GroupHosts, caplog: pytest.LogCaptureFixture
) -> None:
    hosts.start("a:1", peers=("a:1", "b:1"))
    hosts.start("b:1", "c:1")
    with pytest.raises(NoLeader):
        hosts.call("a:1", "one", within_s=2.0)
    assert [hosts.founders(name) for name in hosts.names] == [()] * 3
    warnings = [record.getMessage() for record in caplog.records if "members differ" in record.getMessage()]
    assert sum("here=a:1,b:1 peer=b:1 there=a:1,b:1,c:1" in text for text in warnings) == 1


@pytest.mark.parametrize("steps", range(8))
def test_a_founder_that_loses_its_data_at_once_founds_no_second_group(hosts: GroupHosts, steps: int) -> None:
    hosts.start()
    hosts.run_until(lambda: bool(hosts.founders("a:1")))
    for _ in range(steps):
        hosts.step()
    hosts.kill("a:1", wipe=True)
    hosts.start("a:1")
    assert hosts.call("c:1", "one") == 1
    hosts.run_until(hosts.is_whole)
    assert len({hosts.founders(name) for name in hosts.names}) == 1


def start_and_find_leader(hosts: GroupHosts) -> str:
    hosts.start()
    hosts.call("a:1", "first")
    hosts.run(0.1)
    return str(hosts.groups["a:1"].leader())


def count_proposed(hosts: GroupHosts, leader: str, *words: str) -> int:
    """Send commands one after the other, and return how many the leader has added to its log in the same instant."""
    group = hosts.groups[leader]
    raft = peeked(group, node_actor("jobs", leader)).raft
    before = raft.last_index
    for word in words:
        group.system.ask_later(group.actor, ApplyCommand.of(word))
        group.system.run(0.0)
    return int(raft.last_index - before)


def test_a_lone_command_is_proposed_at_once_and_later_ones_wait_for_its_commit(hosts: GroupHosts) -> None:
    leader = start_and_find_leader(hosts)
    assert count_proposed(hosts, leader, "lone") == 1
    assert count_proposed(hosts, leader, "second", "third") == 0
    hosts.run(0.02)
    assert hosts.read(leader) == ["first", "lone", "second", "third"]


def test_commands_wait_only_briefly_for_a_slow_commit(hosts: GroupHosts) -> None:
    leader = start_and_find_leader(hosts)
    count_proposed(hosts, leader, "lone", "second", "third")
    group = hosts.groups[leader]
    group.system.run(MAX_HOLD_NS / 1e9)  # The others receive nothing meanwhile.
    raft = peeked(group, node_actor("jobs", leader)).raft
    assert raft.last_index - raft.commit_index == 3


def test_a_follower_that_applies_in_batches_answers_reads_and_catches_up(hosts: GroupHosts) -> None:
    leader = start_and_find_leader(hosts)
    follower = next(name for name in hosts.names if name != leader)
    member = peeked(hosts.groups[follower], node_actor("jobs", follower))
    lags = []
    for number in range(30):
        hosts.call(leader, str(number))
        lags.append(member.raft.commit_index - member.applied)
        if number % 10 == 9:
            assert hosts.read(follower, follower)[-1] == str(number)
    assert 0 < max(lags) <= 2
    hosts.call(leader, "last")
    hosts.run(0.03)
    assert member.machine.words[-1] == "last"
