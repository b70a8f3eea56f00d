"""A replica keeps its uptime when the cluster clock loses time."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeService, ListReplicas, TransferRequest

pytestmark = pytest.mark.slow


def test_uptimes_include_the_idle_time_before_an_election():
    with EngineYard(nodes=3) as yard:
        yard.ask(ChangeService(service="web", body={"image": "web"}))
        yard.run(180)

        yard.ask(TransferRequest())

        [replica] = yard.ask(ListReplicas(service="web"))["results"]
        assert replica["age_s"] == pytest.approx(180, abs=3)
