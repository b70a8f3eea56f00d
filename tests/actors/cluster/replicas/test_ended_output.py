"""The output of replicas that have ended, on whichever host they were."""

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard

from raftyard.actors.errors import UnknownService
from raftyard.actors.replicas.engine.output import MAX_READINGS
from raftyard.actors.requests import ChangeService, DescribeLogs, RemoveService, UpdateNodeRequest

pytestmark = pytest.mark.slow


def texts(hosts: ClusterHosts, name: str, **asked: object) -> list[str]:
    return [line["text"] for line in hosts.ask(name, DescribeLogs(service="web", **asked))["lines"]]


def running(hosts: ClusterHosts) -> str:
    """The host whose engine runs the only replica."""

    def found() -> list[str]:
        return [name for name, host in hosts.hosts.items() for one in host.engine.seen() if one.state == "running"]

    hosts.until(lambda: len(found()) == 1)
    return found()[0]


def test_every_host_tells_the_previous_output_wherever_the_replica_was() -> None:
    with ClusterHosts(has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", ChangeService(service="web", body={"image": "web", "restart": {"delay_s": 0}}))
        first = running(hosts)
        [node] = [one.node for one in hosts.hosts[first].engine.seen()]
        hosts.ask("a", UpdateNodeRequest(node=node, body={"availability": "drain"}))
        hosts.until(lambda: running(hosts) != first)
        second = running(hosts)
        hosts.until(lambda: texts(hosts, "a", is_previous=True) == ["started", "it was told to stop"])
        hosts.hosts[second].engine.kill(hosts.system(second).now_ns)
        for name in "abc":
            hosts.until(lambda name=name: texts(hosts, name, is_previous=True) == ["started", "out of memory"])
            assert texts(hosts, name, with_ended=True, search="TO") == ["it was told to stop"]
            assert texts(hosts, name, is_previous=True, slot=2) == []

        hosts.ask("a", RemoveService(service="web"))
        hosts.until(lambda: texts(hosts, "b", is_previous=True) == ["started", "it was told to stop"])
        with pytest.raises(UnknownService):
            texts(hosts, "b")


def test_too_many_readings_at_a_time_are_answered_as_incomplete() -> None:
    with EngineYard() as yard:
        yard.serve()
        yard.until_running(1)
        asked = [yard.later(DescribeLogs(service="web", with_ended=True)) for _ in range(MAX_READINGS + 1)]
        yard.until(lambda: all(promise.kept for promise in asked))
        assert [promise.result()["is_complete"] for promise in asked] == [True] * MAX_READINGS + [False]
        assert yard.ask(DescribeLogs(service="web", with_ended=True))["is_complete"]
