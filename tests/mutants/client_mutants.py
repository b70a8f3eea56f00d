"""Deliberate bugs in how the status learns what clients get."""

from client_story import ClientStory
from noticing import Mutant, Simulation

STORIES = Simulation("stories of failing applications", lambda seed: ClientStory(seed).tell(3), tuple(range(20)))

CLIENTS: dict[str, Mutant] = {
    "takes server errors for answers": (
        "_record_replicas", "errors[version] += error_count", "good[version] += error_count", STORIES,
    ),
    "overlooks requests that get no answer": (
        "_record_replicas", 'view.pop("paths", ())', "()", STORIES,
    ),
}  # fmt: skip
