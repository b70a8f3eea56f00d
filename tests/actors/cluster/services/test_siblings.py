"""Which replicas learn the names of their stack's services."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack

pytestmark = pytest.mark.slow

FILE = {
    "services": {"web": {"image": "web", "networks": ["default", "proxy"]}, "db": {"image": "web"}},
    "networks": {"proxy": {"external": True}},
}


def test_only_services_in_shared_networks_learn_the_names_of_their_stack() -> None:
    with EngineYard() as yard:
        for stack in ("one", "two"):
            yard.ask(ChangeStack(stack=stack, body=FILE))
        yard.until(lambda: len(yard.engine.seen()) == 4)
        found = {one.wanted.service: one.wanted.siblings for one in yard.engine._replicas.values()}
        assert found == {
            "one_web": ("one_web", "one_db"),
            "one_db": (),
            "two_web": ("two_web", "two_db"),
            "two_db": (),
        }
