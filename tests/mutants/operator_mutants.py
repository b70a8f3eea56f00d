"""Deliberate bugs for the campaign that plays an operator: some for each checker and for each rule of admission, and
fixes that are taken back.

The campaign is not told how to find them. The seeds that are named only come first, because they are known to."""

from functools import partial

from noticing import Mutant, Simulation
from release_campaign.history import draw_history
from release_campaign.player import CHECKERS as ALL_CHECKERS
from release_campaign.promises.listed_outcomes import OutcomesAreTrue
from release_campaign.promises.ordered_versions import VersionsWaitForTheirNeeds
from release_campaign.promises.planned_effects import EffectsArePlanned
from release_campaign.promises.possible_repairs import RepairsArePossible
from release_campaign.promises.previous_release import PreviousReleaseServes
from release_campaign.promises.promise import PromiseChecker
from release_campaign.promises.removals_and_restores import RemovalsEndAndRestoresWork
from release_campaign.promises.safe_volumes import VolumesAreSafe
from release_campaign.promises.schema import CodeHasItsSchema
from release_campaign.promises.true_success import SuccessIsTrue
from release_campaign.promises.undisturbed_jobs import JobsAreUndisturbed
from release_campaign.search import play_history


def check_promises(checkers: tuple[type[PromiseChecker], ...], seed: int) -> None:
    """Only a broken promise counts, not a mutant that crashes."""
    played = play_history(draw_history(seed), checkers)
    assert played.kind not in [checker.name for checker in checkers], played.failure


def found_by(checker: type[PromiseChecker], *first_seeds: int) -> Simulation:
    return Simulation(checker.name, partial(check_promises, (checker,)), (*first_seeds, *range(1, 300)))


def found_in(*first_seeds: int) -> Simulation:
    return Simulation("histories of an operator", partial(check_promises, ALL_CHECKERS), (*first_seeds, *range(1, 300)))


CHECKERS: dict[str, Mutant] = {
    "plans an automatic rollback, and pauses instead": (
        "_is_undone_on_failure", 'if replacement.on_failure != "rollback":', "if True:",
        found_by(PreviousReleaseServes, 126),
    ),
    "opens a guarded domain without a danger": (
        "compare_domains", "if not getattr(serving, field):", "if False:", found_by(EffectsArePlanned, 1),
    ),
    "leaves changed services out of a rollback's plan": (
        "_describe_plan", "if fields not in (ADDED, REMOVED)]", "if False]", found_by(EffectsArePlanned, 17),
    ),
    "starts an older database on newer files without a danger": (
        "list_program_dangers", "if newer := _find_newer_writer(sides, name, spec):", "if newer := None:",
        found_by(VolumesAreSafe, 13),
    ),
    "starts a database on another volume without a danger": (
        "_compare_mount", "if old.name not in sides.before and not sides.has_data(volume):", "if True:",
        found_by(VolumesAreSafe, 8),
    ),
    "reports success without waiting for the replicas": (
        "_judge_service", "if is_ready and not obstacles", "if not obstacles", found_by(SuccessIsTrue, 1),
    ),
    "says that all is well whatever the problems": (
        "_sentences", 'if view["severity"] != "notice"]', "if False]", found_by(SuccessIsTrue, 86),
    ),
    "leaves the replicas of a removed cluster running": (
        "begin", "if self._first is None or not has_real_replicas:", "if True:",
        found_by(RemovalsEndAndRestoresWork, 85),
    ),
    "restores another backup than the chosen one": (
        "restore_volume", "record.find(command.snapshot)", 'record.find("")', found_by(RemovalsEndAndRestoresWork, 40),
    ),
    "lists a failed release as worked": (
        "state_release_outcome", "return outcome", 'return "worked"', found_by(OutcomesAreTrue, 3),
    ),
}  # fmt: skip

ADMISSION: dict[str, Mutant] = {
    "rule 1: only waits for direct dependencies": (
        "list_needs", "elif other is not None:", "elif False:", found_by(VersionsWaitForTheirNeeds, 12),
    ),
    "rule 1: ends the wait for a job that has failed": (
        "is_forgiven", "return is_repair and search_halt", "return search_halt", found_by(CodeHasItsSchema, 3),
    ),
    "rule 2: replaces a server under a running job": (
        "_would_disturb", "return is_used_by(tables, service, job)", "return False", found_by(JobsAreUndisturbed, 4),
    ),
    "rule 3: starts the previous version on files that a step has opened": (
        "withdraw_from_owner", "if owner is None or", "if True or", found_by(VolumesAreSafe, 72),
    ),
    "rule 4: starts what was waiting for a service that is rolled back": (
        "_is_waiting_for", "if service is rejected or", "if True or", found_by(VersionsWaitForTheirNeeds, 114),
    ),
    "lets `up --no-deps` wait for a job that has failed": (
        "is_forgiven", "if wait.service in service.left_out:", "if False:", found_by(RepairsArePossible, 224),
    ),
}  # fmt: skip

REVERTED_FIXES: dict[str, Mutant] = {
    "rolls a database on a shared volume back to its older image": (
        "_why_irreversible", "if data.outlives_replica:",
        "if data.outlives_replica and not any(place.is_shared for place in data.places):", found_in(83),
    ),
    "leaves the site down when it crashes after a failed migration": (
        "is_decided_here", "if service.update is None or", "if True or", found_in(62),
    ),
    "keeps a stopped site waiting for the migration that has failed": (
        "_starts_despite", "if wait.condition !=", "if True or wait.condition !=", found_in(1305),
    ),
    "removes what the old version needs before the release has worked": (
        "choose_leavers", "if not omitted:", "if True:", found_in(722),
    ),
    "succeeds although a new database has never listened": (
        "is_new_database", "return service.is_first_start and", "return False and", found_in(1287),
    ),
    "stops an application in the middle of its migration": (
        "let_finish", "if not self._table", "if True or not self._table", found_in(410),
    ),
    "interrupts a running job for the next release": (
        "select_runs", "if not runs_once(job) or", "if True or", found_in(95),
    ),
    "lets a plain rollback switch to stale data unasked": (
        "needs_confirm", "if not proposal.is_rollback:", 'if proposal.action != "numbered-rollback":', found_in(492),
    ),
    "lets a rollback repeat a removed job unasked": (
        "list_program_dangers", "if spec.is_job and", "if False and", found_in(129),
    ),
    "lets `run` start a second database": (
        "check_command", "if target.port or not", "if True or not", found_in(18),
    ),
}  # fmt: skip
