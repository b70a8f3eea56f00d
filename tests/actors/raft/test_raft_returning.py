"""A node that returns with an empty disk is a new member: nobody counts it, hears it or asks it as its predecessor."""

import pytest
from raft_simulation import RaftSimulation

from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.raft.events import AddLearner, ChangeMembership, RemoveMember


def return_among_former_members() -> RaftSimulation:
    """A voter is replaced by an empty one of its name, which installs a snapshot from before two others were replaced,
    and then is alone with those two: three of the five that the snapshot takes for voters."""
    simulation = RaftSimulation(voters=5, spare=2, config=RaftConfig(keep_entries=0))
    leader = simulation.elect()
    former, returning, staying = (
        (others := [name for name in simulation.names[:5] if name != leader])[:2],
        others[2],
        others[3],
    )
    simulation.agree(b"early", simulation.names[:5])
    simulation.snapshot(leader)
    simulation.run(100)
    simulation.isolate(*former)
    for name in ("n5", "n6"):
        simulation.step(leader, AddLearner(member=name))
        simulation.run(200)
    voters = (leader, returning, staying, "n5", "n6")
    simulation.step(leader, ChangeMembership(voters=voters))
    simulation.run(200)
    simulation.step(leader, RemoveMember(member=returning))
    simulation.run(200)
    assert simulation.core(leader).membership.voters == (leader, staying, "n5", "n6")
    simulation.wipe(returning)
    installed = simulation.installed
    simulation.step(leader, AddLearner(member=simulation.id(returning)))
    assert simulation.run_until(lambda: simulation.installed > installed, 1_000)
    simulation.heal()
    simulation.isolate(*former, returning)
    simulation.agree(b"acknowledged", (leader, staying, "n5", "n6"))
    simulation.run(10_000)
    return simulation


@pytest.mark.slow
def test_a_returning_node_does_not_vote_with_members_that_were_replaced_before() -> None:
    simulation = return_among_former_members()
    assert len(simulation.leaders()) == 1
    simulation.heal()
    simulation.run(5_000)
    members = simulation.core(simulation.elect()).membership.names.members
    assert simulation.run_until(lambda: simulation.all_applied(b"acknowledged", members), 5_000)
