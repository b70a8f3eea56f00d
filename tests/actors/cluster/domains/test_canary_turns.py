"""For how long the proxy is told that the versions of a service take turns."""

import pytest
from port_yard import HTTP, PortYard

from raftyard.actors.requests import PauseUpdate

pytestmark = pytest.mark.slow

WEB = HTTP | {"replicas": 3, "update": {"order": "start-first", "monitor_s": 20, "delay_s": 60}}


def has_canary(yard: PortYard) -> bool:
    (port,) = yard.proxy.ports
    return port.has_canary


def start_update(yard: PortYard) -> None:
    yard.serve(**WEB)
    yard.until_running(3)
    yard.run(5)
    assert not has_canary(yard)
    yard.serve(**WEB, env={"VERSION": "2"})
    yard.run(10)
    assert has_canary(yard)


def test_the_turns_end_when_the_canary_has_been_judged_although_the_update_continues() -> None:
    with PortYard() as yard:
        start_update(yard)
        yard.run(20)
        assert not has_canary(yard)
        assert len({replica.digest for replica in yard.engine.seen() if replica.state == "running"}) == 2


def test_the_turns_end_when_the_update_pauses() -> None:
    with PortYard() as yard:
        start_update(yard)
        yard.ask(PauseUpdate(service="web"))
        yard.run(5)
        assert not has_canary(yard)
