"""The leader says why replicas start and stop."""

import pytest
from engine_yard import EngineYard
from still_leader import decisions


@pytest.mark.slow
def test_plans_are_explained_without_repetitions():
    with EngineYard(nodes=1) as yard:
        for change in ({"replicas": 3}, {"replicas": 1}, {"replicas": 1, "image": "newer"}):
            yard.serve(**change)
            yard.run(10)
        for _ in range(2):
            yard.engine.restart(yard.system.now_ns, 0, loses_replicas=True, exit_code=1)
            yard.run(10)
        assert decisions(yard.system) == [
            "start 3 replicas of web on node_0: it should have 3 replicas, and has 0",
            "stop 2 replicas of web: it should have 1 replica, and has 3",
            "start 1 replica of web on node_0, and stop 1: it is being updated",
            "start 1 replica of web on node_0: 1 replica ended",
        ]
