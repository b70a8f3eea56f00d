"""Runs a `Change` as a step of a scenario. Its errors fail the scenario. If the step has no `within`, the end of the
run waits for the change."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from ...errors import RaftyardError, RolloutFailed, RolloutStuck, TimedOut, Unavailable
from ...rollouts.changes import Change, Repeats
from ...system import ActorError
from ..checkers.open_changes import BEGIN_S, OpenChange, count_running, describe_starting
from ..quantities import ns_of
from ..stage import Stage, StepFailed, failing_step

READ_S = 2.0
"""The timeout of a request for the progress of a change."""
_CAUSED_BY_LATER_STEPS = frozenset({"overtaken", "removed", "paused"})
_EXAMINING_VERBS = ("rollback", "rollback_stack", "wait")


# A program that is written for a Client or a Yard catches their exceptions, and can still be tested with a Simulation.
class _StepRolloutFailed(RolloutFailed, StepFailed):
    pass


class _StepRolloutStuck(RolloutStuck, StepFailed):
    pass


class _StepTimedOut(TimedOut, StepFailed):
    pass


def late_step(error: TimedOut) -> StepFailed:
    """Return the failure of a step whose change is still in progress."""
    return _StepTimedOut(str(error), hint=error.hint)


def _failed_step(verb: str, error: RolloutFailed) -> StepFailed:
    kind = _StepRolloutStuck if isinstance(error, RolloutStuck) else _StepRolloutFailed
    failure = kind(f"{verb}: {error}", hint=error.hint, command=error.command)
    failure.causes = error.causes
    return failure


class StepChange(Change):
    """A change of the stage's current cluster."""

    def __init__(self, stage: Stage, verb: str, within: str | float | None) -> None:
        stage.need_cluster()
        super().__init__(stage._connection, verb, None if within is None else ns_of(within) / 1e9)
        self._stage = stage
        self._running_before = count_running(stage.view) if within is None else {}
        self._failure: str | None = None
        if verb in _EXAMINING_VERBS:
            stage._open_changes.note_examined()

    def ask(self, message: object, subject: str, repeats: Repeats) -> Any:
        """Send a request about a service, a stack, a volume or a node, and return its answer. Raises StepFailed."""
        with failing_step(f"{self.verb} {subject}".rstrip()):
            return self.send(partial(self._stage._request, message), repeats)

    def read(self, question: object) -> Any:
        """Ask about the progress. Raises RaftyardError."""
        try:
            return self._stage._request(question, READ_S)
        except ActorError, TimedOut:
            raise Unavailable("the cluster does not answer") from None

    def follow_verdicts(
        self, list_questions: Callable[[float | None], Sequence[object]], error_of: Callable[[Any], RolloutFailed]
    ) -> None:
        """Wait for the verdicts on `list_questions(max_monitor_s)`, now or at the end of the run."""

        def read_verdict(max_monitor_s: float | None) -> Any:
            for question in list_questions(max_monitor_s):
                verdict = self.read(question)
                if verdict["state"] != "succeeded":
                    return verdict
            return {"state": "succeeded", "is_final": True}

        with self.waiting(partial(self.read_verdict_progress, read_verdict)):
            self.await_verdict(read_verdict, error_of)

    def read_verdict_progress(self, read_verdict: Callable[[float | None], Any]) -> str | None:
        """Say what the change waits for, and remember why it has failed. See `OpenChange.read_progress`."""
        verdict = read_verdict(None)
        if not verdict["is_final"]:
            return str(verdict["message"])
        causes = {service["cause"] for service in verdict.get("services", ()) if "cause" in service}
        if verdict["state"] == "failed" and not causes <= _CAUSED_BY_LATER_STEPS:
            self._failure = verdict["message"]
        return None

    def track(self, read_progress: Callable[[], str | None]) -> None:
        """Without `within`, make the end of the run wait for the change. With `within`, record that the verb itself
        waits for it."""
        if self.within_s is None:
            self.leave_open(read_progress)
        else:
            self._stage._open_changes.note_wait()

    def leave_open(self, read_progress: Callable[[], str | None]) -> None:
        """Let the end of the run wait for this change. See `OpenChange.read_progress`."""
        stage = self._stage
        change = OpenChange(
            self.verb, stage.cluster, stage.now, self._running_before, read_progress, lambda: self._failure
        )
        stage._open_changes.add(change)

    def leave_replicas_open(self) -> None:
        """Let the end of the run wait for a change without a verdict, which may move replicas."""
        begun_s = self._stage.now + BEGIN_S

        def read_progress() -> str | None:
            return "it has not begun" if self._stage.now < begun_s else describe_starting(self._stage.view.services)

        self.leave_open(read_progress)

    @contextmanager
    def waiting(self, read_progress: Callable[[], str | None]) -> Iterator[None]:
        """Turn the errors of a wait into StepFailed. Without `within`, leave the change open."""
        self.track(read_progress)
        try:
            yield
        except RolloutFailed as error:
            raise _failed_step(self.verb, error) from error
        except TimedOut as error:
            raise late_step(error) from None
        except RaftyardError as error:
            raise late_step(self.timeout_error(str(error))) from None
