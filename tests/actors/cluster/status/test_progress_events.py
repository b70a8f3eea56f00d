"""Events that save programs from polling: elections, votes, commits, truncated logs, faults of links, who waits."""

from itertools import pairwise

import pytest
from checked_yard import CheckedYard

from raftyard.actors.messages import LINK_FAULTS, LinkPolicy
from raftyard.actors.requests import SetLinkPolicyRequest


def data(yard: CheckedYard, kind: str) -> list[dict]:
    return [event.data for event in yard.events(kind)]


def test_an_election_is_told_vote_by_vote():
    with CheckedYard() as yard:
        yard.begin()

        (elected,) = yard.events("leader-elected")
        (started,) = yard.events("election-started")
        votes = yard.events("vote-granted")

        assert (started.node, started.term) == (elected.node, elected.term)
        assert started.seq < votes[0].seq < votes[1].seq < elected.seq
        assert {vote.data["to"] for vote in votes} == {elected.node}
        assert {vote.term for vote in votes} == {elected.term}
        assert len({vote.node for vote in votes} - {elected.node}) == len(votes) <= 4


@pytest.mark.slow
def test_commits_are_told_once_a_second_however_many_there_are():
    with CheckedYard() as yard:
        yard.begin()
        yard.run(3)
        before = len(yard.events("committed"))

        for replicas in range(1, 101):
            yard.submit(web=replicas)
        took_s = yard.now
        yard.run(2)

        told = yard.events("committed")
        assert 1 <= len(told) - before <= took_s + 2
        assert told[-1].data["index"] == yard.node(yard.leader()).raft.commit_index > 100
        times = [event.t_ns for event in told]
        assert all(later - earlier >= 10**9 for earlier, later in pairwise(times))


@pytest.mark.slow
def test_an_idle_cluster_tells_no_commits():
    with CheckedYard() as yard:
        yard.begin()
        yard.run(3)
        before = yard.system.events.last_seq

        yard.run(60)

        assert yard.system.events.last_seq == before


@pytest.mark.slow
def test_entries_that_a_new_leader_replaced_are_told():
    with CheckedYard() as yard:
        yard.begin()
        old = yard.leader()
        agreed = yard.node(old).raft.last_index
        yard.cut(*yard.around(old))
        yard.submit(wait_s=0.0, web=5)  # It enters the log of the former leader, where nobody else sees it.
        yard.run(5)
        assert yard.node(old).raft.last_index > agreed

        yard.heal()
        yard.run(2)

        (truncated,) = yard.events("log-truncated")
        assert truncated.node == old
        assert truncated.data["first"] == agreed + 1


def test_faults_of_a_link_are_told_when_they_change():
    with CheckedYard() as yard:
        yard.begin()
        for loss in (0.5, 0.5, 0.0):
            policy = LinkPolicy(delay_s=0.02, loss=loss)
            yard.ask(SetLinkPolicyRequest(source="node_0", target="node_1", policy=policy))

        ends = dict.fromkeys(LINK_FAULTS, 0.0)
        ends |= {"source": "node_0", "target": "node_1", "delay_s": 0.02, "jitter_s": 0.0}
        assert data(yard, "link-changed") == [
            ends | {"loss": 0.5, "duplicate": 0.0, "reorder": 0.0},
            ends | {"loss": 0.0, "duplicate": 0.0, "reorder": 0.0},
        ]


@pytest.mark.slow
def test_services_that_begin_and_cease_to_wait_are_told_once_each_whoever_leads():
    with CheckedYard(capacity=1) as yard:
        yard.begin()
        yard.submit(web=7, api=1)
        yard.run(3)
        (waits, other) = data(yard, "service-waits")
        assert (waits["service"], waits["waits"], other["service"]) == ("web", 2, "api")
        assert waits["reason"].startswith("no room: 2 of 7 replicas wait")

        yard.crash_node(yard.leader())
        yard.run(10)
        assert len(data(yard, "service-waits")) == 2, "a new leader does not tell it again"
        yard.crash_node(yard.leader())
        yard.submit(web=1)
        yard.run(5)

        ended = data(yard, "service-waits")[2:]
        assert sorted(one["service"] for one in ended) == ["api", "web"]
        assert {(one["waits"], one["reason"]) for one in ended} == {(0, "")}


def test_a_node_that_joins_says_whether_it_votes():
    with CheckedYard(nodes=7) as yard:
        yard.begin()

        votes = {one["name"]: one["votes"] for one in data(yard, "node-added")}

        assert [votes[f"node_{i}"] for i in range(7)] == [True] * 5 + [False] * 2
