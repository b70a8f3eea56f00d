"""Scenarios: scripted outages that give the same result every time.

from raftyard.actors.scenarios import Simulation
"""

import importlib
import typing

if typing.TYPE_CHECKING:
    from .campaign import Campaign as Campaign, run_campaign as run_campaign
    from .checkers import CHECKERS as CHECKERS, Checker as Checker, PromiseBroken as PromiseBroken
    from .document import Mistake as Mistake, WrongScenario as WrongScenario
    from .format import Scenario as Scenario
    from .library import (
        describe_stories as describe_stories,
        find_scenario as find_scenario,
        stories as stories,
    )
    from .parsing import read_scenario as read_scenario, read_scenario_file as read_scenario_file
    from .running import Failure as Failure, Interrupted as Interrupted, Outcome as Outcome, play as play
    from .schema import json_schema as json_schema
    from .shrinking import as_yaml as as_yaml, shrink as shrink
    from .simulation import Simulation as Simulation
    from .stage import Fault as Fault, ScenarioFailed as ScenarioFailed, StepFailed as StepFailed
    from .summary import told as told

# Imported on first use, because the pytest plugin is in this package, and is part of every pytest run.
_NAMES = {
    "campaign": "Campaign run_campaign",
    "checkers": "CHECKERS Checker PromiseBroken",
    "document": "Mistake WrongScenario",
    "format": "Scenario",
    "library": "describe_stories find_scenario stories",
    "parsing": "read_scenario read_scenario_file",
    "running": "Failure Interrupted Outcome play",
    "schema": "json_schema",
    "shrinking": "as_yaml shrink",
    "simulation": "Simulation",
    "stage": "Fault ScenarioFailed StepFailed",
    "summary": "told",
}
_HOME = {name: module for module, names in _NAMES.items() for name in names.split()}
__all__ = list(_HOME)

_sometimes_collectors: list[dict[str, bool]] = []
"""One for each pytest session: whether each `sometimes` of the current test has held. The plugin cannot know the
simulations that a test creates."""

if not typing.TYPE_CHECKING:  # Otherwise, a type checker would accept every name, including misspelt ones.

    def __getattr__(name):
        if name not in _HOME:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        value = getattr(importlib.import_module(f".{_HOME[name]}", __name__), name)
        globals()[name] = value
        return value

    def __dir__():
        return sorted(globals() | _HOME)
