"""For how long the proxy is told that the versions of a service take turns."""

from __future__ import annotations

import pytest
from port_yard import HTTP, PortYard

from raftyard.actors.requests import PauseUpdate

pytestmark = pytest.mark.slow

WEB = HTTP | {"replicas": 3, "update": {"order": "start-first", "monitor_s": 20, "delay_s": 60}}


def start_update(yard: PortYard) -> None:
    yard.serve(**WEB)
    yard.until_running(3)
    yard.run(5)
    assert not yard.proxy.canaries
    yard.serve(**WEB, env={"VERSION": "2"})
    yard.run(10)
    assert yard.proxy.canaries == ["web"]


def test_the_turns_end_when_the_canary_has_been_judged_although_the_update_continues() -> None:
    with PortYard() as yard:
        start_update(yard)
        yard.run(20)
        assert not yard.proxy.canaries
        assert len({replica.digest for replica in yard.engine.seen() if replica.state == "running"}) == 2


def test_the_turns_end_when_the_update_pauses() -> None:
    with PortYard() as yard:
        start_update(yard)
        yard.ask(PauseUpdate(service="web"))
        yard.run(5)
        assert not yard.proxy.canaries
