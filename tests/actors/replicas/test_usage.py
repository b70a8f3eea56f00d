"""What real replicas use reaches the leader, as the simulated ones' load does."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.messages import MeasureUsage, ServiceUsage
from raftyard.actors.replicas.engine_messages import ReplicasUse
from raftyard.actors.replicas.usage import UsageCollector, used_by_service
from raftyard.actors.requests import ChangeService, DescribeService
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey, ReplicaUsage
from raftyard.actors.state.specs.service import ServiceSpec


def replica(task: int) -> DesiredReplica:
    key, spec = ReplicaKey("home", "0", task), ServiceSpec(image="web")
    return DesiredReplica(
        key=key,
        kind="container",
        node="node_0",
        service="web",
        slot=task,
        version=1,
        spec=spec,
        image="web",
        digest="a",
    )


ASKED = MeasureUsage(leader="node_0", term=1, round=7, loads=(("web", 2, 0),))


def test_replicas_of_a_service_are_added_up_and_those_that_were_not_measured_left_out():
    replicas = [(replica(task), f"c{task}") for task in (1, 2, 3)]
    used = {id: ReplicaUsage(cpu_milli=100, memory_mib=8) for id in ("c1", "c3")}
    (service,) = used_by_service(replicas, used)
    assert (service.replicas, service.totals) == (2, (("cpu_milli", 200), ("memory_mib", 16)))


def test_an_answer_waits_for_every_engine_and_has_only_what_was_asked_for():
    simulated = [ServiceUsage(service="db", replicas=1, totals=())]
    measuring = UsageCollector(ASKED, simulated, ("container", "process"))
    web = ServiceUsage(service="web", replicas=2, totals=())
    assert not measuring.add(ReplicasUse(kind="container", round=6, services=()))
    assert not measuring.add(ReplicasUse(kind="container", round=7, services=(web,)))
    assert measuring.add(ReplicasUse(kind="process", round=7, services=()))
    assert measuring.report().services == (web,)


@pytest.mark.slow
def test_a_service_on_an_engine_shows_what_its_replicas_use():
    with EngineYard(seed=1) as yard:
        yard.begin()
        yard.ask(ChangeService(service="web", body={"image": "nginx", "replicas": 2}))
        yard.until(lambda: yard.ask(DescribeService(service="web")).get("usage"), within_s=40)
        assert yard.ask(DescribeService(service="web"))["usage"]["memory_mib"]["replicas"] == 2
