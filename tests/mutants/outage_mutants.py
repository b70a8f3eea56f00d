"""Deliberate bugs in the rules that keep healthy replicas running while hosts fail and return."""

from noticing import Mutant, Simulation
from outage_story import OutageStory

STORIES = Simulation("stories of outages", lambda seed: OutageStory(seed).tell(4), tuple(range(60)))

OUTAGES: dict[str, Mutant] = {
    "takes a silent server for a dead host": (
        "_decide_if_silent", "if facts.grace_s is None:", "if True:", STORIES,
    ),
    "stops the replicas of a host that returns before their successors run": (
        "keep", "if replaced and nodes.has_real", "if False and nodes.has_real", STORIES,
    ),
    "stops running replicas before those that start": (
        "_order_of_removal", "(idle, alive.running())", "(alive,)", STORIES,
    ),
    "counts on replicas whose host is silent": (
        "plan_targets", "if not has_replicas_in_doubt:", "if True:", STORIES,
    ),
}  # fmt: skip
