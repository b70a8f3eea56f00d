"""The changes that no step has waited for. A run that ended before them would not have checked their effects."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Protocol

from ...errors import NotFound, Unavailable
from ...polling import poll_until_timeout
from ...state.values.records import ACTIVE_UPDATE_STATES
from ...system import ActorError
from ..views import ServiceView, View

MAX_SETTLE_S, MAX_LIVE_SETTLE_S = 300.0, 30.0
BEGIN_S = 1.0
"""How long a change may need to have its first effect."""


class _Run(Protocol):
    """The part of a `Stage` that is needed here."""

    cluster: str
    is_live: bool
    warn: Callable[[str], object]
    notes: list[str]

    @property
    def now(self) -> float: ...
    @property
    def view(self) -> View: ...
    def clusters(self) -> list[str]: ...
    def acting_in(self, cluster: str) -> AbstractContextManager[object]: ...
    def wait(self, time: float) -> None: ...


@dataclass
class OpenChange:
    """A change that the cluster has accepted."""

    verb: str
    cluster: str
    made_s: float
    running_before: dict[str, int]
    read_progress: Callable[[], str | None]
    """Says what the change waits for, or None if it has succeeded or failed. Raises the errors of requests."""
    read_failure: Callable[[], str | None]
    """Says why the change has failed, once `read_progress` has seen that."""
    is_examined: bool = False
    """Whether a later step has looked at the services or rolled back, so that a failure may be intended."""


def count_running(view: View) -> dict[str, int]:
    """Count the replicas of the services that have any."""
    return {service.name: count for service in view.services if (count := service.running)}


def describe_starting(services: Iterable[ServiceView]) -> str | None:
    """Name a service whose replicas are placed, but do not all run yet."""
    return next((f"{service.name} is starting" for service in services if service.running < service.placed), None)


class OpenChanges:
    """The open changes of one run, in all its clusters."""

    def __init__(self, stage: _Run) -> None:
        self._stage = stage
        self._changes: list[OpenChange] = []
        self._unseen: OpenChange | None = None
        """The newest change, until a step has waited for something."""

    def add(self, change: OpenChange) -> None:
        self._changes.append(change)
        self._unseen = change

    def forget(self) -> None:
        self._changes, self._unseen = [], None

    def note_wait(self) -> None:
        """A step has waited for an effect, so the following checks are no longer early by accident."""
        self._unseen = None

    def note_examined(self) -> None:
        """A step has looked at the result of the changes so far."""
        for change in self._changes:
            change.is_examined = True

    def find_not_begun(self, *, counts_replicas: bool, is_awaited: bool) -> OpenChange | None:
        """Return the change whose effects a check cannot have seen yet, if any.

        A check that `counts_replicas` has seen the effects once the numbers of running replicas have changed. A check
        that `is_awaited` is meant to outlast an update, so it is also too early while an update is in progress.
        """
        change, stage = self._unseen, self._stage
        if change is None or change.cluster != stage.cluster:
            return None
        view = stage.view
        if counts_replicas and count_running(view) != change.running_before:
            return None
        is_early = round(stage.now - change.made_s, 6) < BEGIN_S
        return change if is_early or (is_awaited and has_update(view)) else None

    def let_settle(self) -> bool:
        """Let time pass until all changes have succeeded or failed, and report the failed and the late ones. Returns
        whether any was still in progress."""
        stage, has_waited = self._stage, False

        def wait(for_s: float) -> None:
            nonlocal has_waited
            has_waited = True
            stage.wait(for_s)

        limit_s = MAX_LIVE_SETTLE_S if stage.is_live else MAX_SETTLE_S
        end_s = stage.now + limit_s
        for change in self._changes:
            with stage.acting_in(change.cluster):
                progress = self._follow_change(change, end_s - stage.now, wait)
            if progress is not None:
                late = f"{change.verb} has not settled {limit_s:g} s after the last step"
                stage.warn(f"{late}, so its effects may not have been checked: {progress}")
                break
            self._report_failure(change)
        self.forget()
        return has_waited

    def _report_failure(self, change: OpenChange) -> None:
        reason = change.read_failure()
        if reason is None:
            return
        failure = f"the {change.verb} at {change.made_s:.3f} s has failed: {reason.rstrip('.')}"
        if change.is_examined:
            self._stage.notes.append(failure)
        else:
            self._stage.warn(f"{failure}; add `within` to fail because of that, or check its result with a condition")

    def _follow_change(self, change: OpenChange, timeout_s: float, wait: Callable[[float], None]) -> str | None:
        stage, progress = self._stage, None
        is_recent = stage.now - change.made_s < BEGIN_S

        def read(_: bool) -> str | None:
            try:
                return change.read_progress() if change.cluster in stage.clusters() else None
            except NotFound:
                return None
            except (Unavailable, ActorError) as error:
                # Many runs end without a leader, long after their changes were complete.
                is_open = (is_recent and change is self._unseen) or progress is not None or has_update(stage.view)
                return str(error) if is_open else None

        for progress in poll_until_timeout(
            read, timeout_s, now=lambda: stage.now, sleep=wait, choose_pause_s=lambda passed_s: 0.1 + passed_s / 5
        ):
            if progress is None:
                break
        return progress


def has_update(view: View) -> bool:
    """Check whether an update or a rollback is in progress."""
    return any(service.update in ACTIVE_UPDATE_STATES for service in view.services)
