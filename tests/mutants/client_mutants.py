"""Deliberate bugs in how the status learns what clients get."""

from client_story import ClientStory
from noticing import Mutant, Simulation

STORIES = Simulation("stories of failing applications", lambda seed: ClientStory(seed).tell(3), tuple(range(20)))

CLIENTS: dict[str, Mutant] = {
    "takes server errors for answers": (
        "_counts_of", 'answers.get("5xx", 0)', "0", STORIES,
    ),
    "overlooks requests that get no answer": (
        "add", "if now_s < self._slow_until_s:", "if True:", STORIES,
    ),
}  # fmt: skip
