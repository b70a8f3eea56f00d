"""Finds out in advance whether the engine would refuse a version: it may be too old for a setting, or lack a
permission for an engine option."""

from collections.abc import Callable
from functools import partial

from ...runtimes.containers.engine_features import needs_features
from ...runtimes.interface import DesiredReplica, Runtime
from ...state.specs.privileges import list_engine_privileges
from ...state.specs.volumes import written_mounts
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

_Attempt = tuple[str, str, int, int]
"""The cluster, the service, its version, and the number of the attempt to deploy it."""


class UpcomingRefusals:
    """Asks about the versions that will run here soon, so that no replica is stopped for a successor that cannot start.
    `report` is called when an answer has arrived."""

    def __init__(self, table: ReplicaTable, calls: RuntimeCalls, report: Callable[[], None]) -> None:
        self._table = table
        self._calls = calls
        self._report = report
        self._refusals: dict[_Attempt, str | None] = {}
        """None while the engine is being asked."""

    def check_upcoming(self) -> None:
        """Ask about the versions for which there is no answer yet."""
        upcoming = {_attempt_of(replica): replica for replica in self._table.upcoming() if _is_checked(replica)}
        self._refusals = {attempt: refusal for attempt, refusal in self._refusals.items() if attempt in upcoming}
        for attempt, replica in upcoming.items():
            if attempt not in self._refusals:
                self._refusals[attempt] = None
                arguments = ((replica.service, replica.spec),), replica.key.cluster, replica.stack
                self._calls.run(Runtime.refusals, *arguments, lane="read", then=partial(self._note, attempt))

    def _note(self, attempt: _Attempt, result: CallResult[tuple[tuple[str, str], ...]]) -> None:
        if result.problem:
            self._refusals.pop(attempt, None)  # The next listing asks again.
        else:
            self._refusals[attempt] = result.value[0][1] if result.value else ""
            self._report()

    def find_refusal(self, replica: DesiredReplica) -> str | None:
        """Return why an upcoming replica would be refused, an empty string if it would not, or None until that is
        known."""
        return self._refusals.get(_attempt_of(replica)) if _is_checked(replica) else ""


def _is_checked(replica: DesiredReplica) -> bool:
    spec = replica.spec
    # Other services would be rolled back, and `permission grant` only finds what the current spec needs.
    needs_permission = bool(written_mounts(spec)) and any(list_engine_privileges(spec.engine_options))
    return not replica.is_spare and (needs_features(spec) or needs_permission)


def _attempt_of(replica: DesiredReplica) -> _Attempt:
    return replica.key.cluster, replica.service, replica.version, replica.attempt
