"""Scenarios: scripted outages that give the same result every time.

from raftyard.actors.scenarios import Simulation
"""

# These are lazy, because the pytest plugin is in this package, and is part of every pytest run.
lazy from .campaign import Campaign as Campaign, run_campaign as run_campaign
lazy from .checkers.base import Checker as Checker, PromiseBroken as PromiseBroken
lazy from .checkers.registry import CHECKERS as CHECKERS
lazy from .document import Mistake as Mistake, WrongScenario as WrongScenario
lazy from .format import Scenario as Scenario
lazy from .library import describe_stories as describe_stories, find_scenario as find_scenario, stories as stories
lazy from .parsing import read_scenario as read_scenario, read_scenario_file as read_scenario_file
lazy from .running import Failure as Failure, Interrupted as Interrupted, Outcome as Outcome, play as play
lazy from .schema import json_schema as json_schema
lazy from .shrinking import as_yaml as as_yaml, shrink as shrink
lazy from .simulation import Simulation as Simulation
lazy from .stage import Fault as Fault, ScenarioFailed as ScenarioFailed, StepFailed as StepFailed
lazy from .summary import told as told

__all__ = [name for name in dir() if name[0].isalpha()]

_sometimes_collectors: list[dict[str, bool]] = []
"""One for each pytest session: whether each `sometimes` of the current test has held. The plugin cannot know the
simulations that a test creates."""
