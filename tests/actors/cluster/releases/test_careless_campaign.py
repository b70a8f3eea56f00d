"""Renames, wrong files, forgotten profiles and variables, removals, rollbacks and overlapping deployments, while hosts
fail. `careless_checks.py` says what must hold. RAFTYARD_SEED repeats a story; RAFTYARD_CAMPAIGN=full tells 100."""

import os
import random
from contextlib import suppress
from dataclasses import replace

import pytest
from careless_checks import GuardCheck
from careless_story import CarelessStory, ShopFile, service
from control_loop import choose_command

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.records import Refused

FIRST = int(os.environ.get("RAFTYARD_SEED", "0"))
IS_FULL = os.environ.get("RAFTYARD_CAMPAIGN") == "full"
ACTIONS = ("rollback", "pause")


@pytest.mark.release("long-tests")
def test_a_careless_operator_loses_neither_data_nor_guards() -> None:
    CarelessStory(FIRST).tell()


@pytest.mark.campaign
@pytest.mark.parametrize("seed", range(FIRST + 1, FIRST + (100 if IS_FULL else 4)))
def test_a_careless_operator_loses_nothing_in_many_stories(seed: int) -> None:
    CarelessStory(seed).tell()


@pytest.mark.release("long-tests")
def test_no_order_of_rollbacks_changes_a_guard() -> None:
    for seed in range(FIRST, FIRST + (2_000 if IS_FULL else 20)):
        print(f"seed {seed}")
        shuffle_guards(seed)


def shuffle_guards(seed: int) -> None:
    """Apply the same mistakes to the state alone, which is fast enough to find rare orders."""
    chance, state, guards, file = random.Random(seed), ClusterState(), GuardCheck(), ShopFile()

    def apply(command: c.Command) -> bool:
        is_applied = state.apply(state.applied_index + 1, 1, command).ok
        guards.check_routes(state.services())
        return is_applied

    def deploy(services: dict) -> bool:
        return apply(c.PutStack(name="shop", services=read_stack("shop", {"services": services}).services))

    apply(c.AddNode(name="n0", host="localhost", port=None, capacity=100, rules=c.RULES))
    for step in range(40):
        web, user = chance.choice(("web", "web", "site")), f"user{step}" if chance.random() < 0.85 else ""
        name, draw = f"shop_{web}", chance.random()
        if draw < 0.4:
            edits = {"web": web, "release": step, "user": user, "admin": user and f"admin{step}"}
            file = replace(file, **dict(chance.sample(list(edits.items()), 2)), failure_action=chance.choice(ACTIONS))
            print(file)
            guards.announce(file.user, file.admin)
            assert deploy({file.web: file.as_document()["services"][file.web]})
            guards.confirm()
        elif draw < 0.5:
            print(f"wrong file with {web}")
            deploy({web: service("blog")})
        else:
            record = state.service(name)
            mistakes = [c.RollBackStack(name="shop"), c.RollBackService(name=name)] * 2 + [c.RemoveService(name=name)]
            if record is not None:
                mistakes.append(c.RollBackService(name=name, to_version=chance.randint(1, record.version)))
                mistakes.append(c.FailUpdate(name=name, template=record.template, reason="it crashes"))
            print(command := chance.choice(mistakes))
            with suppress(Refused):
                apply(choose_command(state, command))
