"""A network that the engine refuses to remove is tried again while `down` still waits for it."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, RemoveStack
from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = pytest.mark.slow


def test_a_failed_cleanup_is_repeated_soon(monkeypatch) -> None:
    attempts = []

    def refuse_twice(_):
        attempts.append(1)
        if len(attempts) <= 2:
            raise EngineRefused("the network has active endpoints")

    with EngineYard() as yard:
        yard.begin()
        yard.ask(ChangeStack(stack="shop", body={"services": {"web": {"image": "web"}}}))
        yard.until_running(1)
        monkeypatch.setattr(yard.engine.images, "prune", refuse_twice)
        yard.ask(RemoveStack(stack="shop"))
        yard.run(10)
        assert len(attempts) == 3
