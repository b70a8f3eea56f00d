"""Deliberate bugs in releases and rollbacks: at least one for each check of the campaign."""

from noticing import Mutant, Simulation
from release_story import ReleaseStory

STORIES = Simulation("stories of releases", lambda seed: ReleaseStory(seed).tell(), range(30))

RELEASES: dict[str, Mutant] = {
    # check_verdict
    "calls a release that was rolled back a success": (
        "_find_failure", 'if facts["fate"] == "rolled-back":', "if False:", STORIES,
    ),
    "lets a release pass that answers with errors": ("_judge_release", "if reason:", "if False:", STORIES),
    # check_outcomes
    "does not say that a service is broken": ("describe_outcome", "if has_failed and (", "if False and (", STORIES),
    # check_only_served_return
    "returns to a release that has failed": ("choose_target", " and not known.on_trial", "", STORIES),
    # check_rollback
    "lets an old migration hold up a rollback": ("has_finished", " or job.has_failed_in_rollback", "", STORIES),
    "undoes a rollback that is still pending": (
        "_await_rollback", "deployments.begin_trial(", "(", STORIES,
    ),
}  # fmt: skip
