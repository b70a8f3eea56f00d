"""Recognizes a service that will not meet a condition until a user acts."""

from collections.abc import Callable, Iterable
from typing import Literal, NamedTuple

from ..services.dependencies import never_completes
from ..services.running_jobs import select_runs
from ..tables import restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.notices import list_broken_checks
from ..tables.services import Service, has_failed
from .waits import BACKUPS, Prerequisite

HaltKind = Literal[
    "failed", "paused", "rolled-back", "stopped", "scaled-to-zero", "missing", "endless", "broken-check", "no-backup"
]


class Halt(NamedTuple):
    """A service that keeps others waiting, and why. endless: it has to complete, but always restarts.
    broken-check: it has to be healthy, but its check cannot run. no-backup: the backup before its release has failed,
    which `service` then describes."""

    service: str
    kind: HaltKind
    is_job: bool = False


KnownHalts = dict[Prerequisite, Halt | None]
"""Where earlier searches of the same kind have led, in the same state."""


def follow_waits(
    tables: ClusterTables,
    waits: Iterable[Prerequisite],
    list_further: Callable[[Service], Iterable[Prerequisite]],
    known: KnownHalts,
) -> Halt | None:
    """Follow these waits, and the further waits of their services, to the nearest service that cannot move. With a
    shared `known`, the searches for all services of a chain together take linear time."""
    reached_from: dict[Prerequisite, Prerequisite | None] = {wait: None for wait in waits if wait.service}
    line = [*reached_from]
    for wait in line:
        halt = known[wait] if wait in known else find_halt(tables, wait.service, wait.condition)
        if halt is not None:
            step: Prerequisite | None = wait
            while step is not None:
                known[step] = halt
                step = reached_from[step]
            return halt
        for further in () if wait in known else list_further(tables.services.known(wait.service)):
            if further.service and further not in reached_from:
                reached_from[further] = wait
                line.append(further)
    known.update(dict.fromkeys(line))
    return None


def find_halt(tables: ClusterTables, name: str, condition: str) -> Halt | None:
    """Say why a service that has not met this condition makes no progress. None while it does, or waits for others."""
    service = tables.services.find(name)
    if service is None:
        return Halt(name, "missing")
    if tables.releases.lacks_backup(service):
        return Halt(BACKUPS, "no-backup")
    if service.withdrawn_for:
        return Halt(service.withdrawn_for, "rolled-back")
    kind = _classify(tables, service, condition)
    return None if kind is None else Halt(name, kind, is_job=service.spec.is_job)


def _classify(tables: ClusterTables, service: Service, condition: str) -> HaltKind | None:
    if service.is_looking or select_runs(tables, service):
        return None  # A newer image, or this run, may be the fix.
    if has_failed(service) or service.done > service.completed:
        return "failed"
    if service.is_stopped:
        return "stopped"
    if not service.spec.replicas:
        return "scaled-to-zero"
    if condition == "completed" and never_completes(service):
        return "endless"
    if condition == "healthy" and any(not notice.retry_s for notice in list_broken_checks(service, tables)):
        return "broken-check"
    if service.update is not None and service.update.is_paused:
        return "failed" if service.update.failures else "paused"
    is_crashing = restarts.has_failures(service.restarts) and not tables.running.get(service.number)
    return "failed" if is_crashing and not service.awaits_admission else None
