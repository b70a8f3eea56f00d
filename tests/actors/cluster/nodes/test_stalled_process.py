"""A process that could not run, because it collected garbage or others had the processor, elects no other leader."""

import pytest
from checked_yard import CheckedYard

from raftyard.actors.messages import node_actor


@pytest.mark.parametrize(("stalled_ms", "leaders"), [(0, 2), (700, 1)])
def test_time_in_which_nothing_ran_does_not_count_as_silence_of_the_leader(stalled_ms: int, leaders: int) -> None:
    with CheckedYard(seed=2, nodes=3) as yard:
        yard.settle()
        leader = node_actor("0", yard.leader())
        yard.system.pause(leader)
        yard.run(0.1)
        yard.system.stalled_ns += stalled_ms * 1_000_000
        yard.run(0.9)
        yard.system.resume(leader)
        yard.run(2.0)
        assert len(yard.events("leader-elected")) == leaders


def test_a_leader_that_has_ended_is_replaced_however_often_the_process_stalls() -> None:
    with CheckedYard(seed=2, nodes=3) as yard:
        yard.settle()
        yard.system.pause(node_actor("0", yard.leader()))
        for _ in range(30):
            yard.system.stalled_ns += 90_000_000
            yard.run(0.1)
        assert len(yard.events("leader-elected")) == 2
