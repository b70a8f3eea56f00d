"""Deliberate bugs in what protects an operator from mistakes: one for each check of the campaign."""

from careless_story import CarelessStory
from noticing import Mutant, Simulation

STORIES = Simulation("stories of a careless operator", lambda seed: CarelessStory(seed).tell(), range(30))

CARELESS: dict[str, Mutant] = {
    "starts a renamed database beside the old one": (
        "_is_expected", "return writer.service == wanted.service or", "return True or", STORIES,
    ),
    "deletes the data of a removed service early": (
        "expire_removals", "tables.clock_ms + KEPT_MS", "tables.clock_ms", STORIES,
    ),
    "rolls guards back with the release": (
        "_with_guard_of", "serving.password or route.password", "route.password", STORIES,
    ),
    "reports success before the replicas are ready": (
        "_judge_service", "if is_ready and not obstacles", "if not obstacles", STORIES,
    ),
}  # fmt: skip
