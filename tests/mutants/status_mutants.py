"""Deliberate bugs that keep problems after their cause has ended, or keep outages from being told."""

from noticing import Mutant, Simulation
from status_story import StatusStory

STORIES = Simulation("stories of the status", lambda seed: StatusStory(seed).tell(), tuple(range(30)))

STATUS: dict[str, Mutant] = {
    "believes a former leader until it resigns": (
        "superseded", "claim.is_current = False", "pass", STORIES,
    ),
    "reports a full disk forever": (
        "_fails", "< BELIEVED_S", "< 1e9", STORIES,
    ),
    "lets a warning mute an outage": (
        "news", "max(grade + 1, untold.get(affected, 0))", "len(GRADES)", STORIES,
    ),
    "tells nobody without a leader": (
        "_looked", "self._majority.tell(problems, has_leader=answer.error is None)", "pass", STORIES,
    ),
    "forgets the receivers with a restart": (
        "receivers_in_log", "_TAGS not in payload or", "True or", STORIES,
    ),
    "only sends from the host of the leader": (
        "_turn", "1 + min(here, default=len(others))", "1_000", STORIES,
    ),
}  # fmt: skip
