"""A stopped service is no problem, and keeps its anonymous volumes."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, DescribeHealth, StartService, StopService


@pytest.mark.slow
@pytest.mark.parametrize("deploy", [{"replicas": 2}, {"mode": "global"}])
def test_a_stopped_service_is_well_and_starts_with_the_same_volumes(deploy):
    with EngineYard() as yard:
        service = {"image": "db", "volumes": ["/data"], "ports": ["8080:80"], "deploy": deploy}
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": service}}))
        yard.run(3)
        volumes = set(yard.engine.volumes.anonymous)

        assert yard.ask(StopService(service="shop_db"))["is_stopped"]
        yard.run(15)
        assert not yard.running_ids()
        assert yard.ask(DescribeHealth())["problems"] == []
        assert set(yard.engine.volumes.anonymous) == volumes != set()

        yard.ask(StartService(service="shop_db"))
        yard.run(3)
        assert len(yard.engine.seen()) == len(volumes)
        assert set(yard.engine.volumes.anonymous) == volumes
