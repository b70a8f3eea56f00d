"""Reports share log entries, and neither they nor assignments wait for long."""

import pytest
from checked_yard import CheckedYard
from engine_yard import EngineYard

from raftyard.actors.messages import LinkPolicy, SetLinkPolicy, agent_actor, link_actor
from raftyard.actors.requests import ChangeService
from raftyard.actors.system import Statistics


@pytest.mark.parametrize(("delay_s", "steps"), [(0.005, [5]), (0.03, [4, 5])])
def test_reports_wait_for_that_of_a_slower_node_unless_it_is_late(yard: CheckedYard, delay_s: float, steps: list[int]):
    leader = yard.leader()
    slow = next(name for name in yard.names() if name != leader)
    yard.system.send(link_actor("0", slow, leader), SetLinkPolicy(policy=LinkPolicy(delay_s=delay_s)))
    state, counts = yard.node(leader).state, set()
    yard.later(ChangeService(service="web", body={"image": "web", "replicas": 5}))
    for _ in range(50):
        yard.run(0.001)
        counts.add(sum(len(state.tasks_on(name).running()) for name in yard.names()))
    assert sorted(counts - {0}) == steps


def test_after_a_restart_the_agent_does_not_wait_for_a_repetition_of_its_assignments():
    with EngineYard(nodes=1) as yard:
        yard.serve()
        yard.until_running(1)
        yard.kill_program()
        yard.start_program()
        yard.run(0.2)
        assert yard.system.ask(agent_actor("0", "node_0"), Statistics())["running"] == 1
