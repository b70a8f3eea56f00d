"""Where a rollback goes: to the newest release that worked, and differs from what runs.

A rollback is a release, too. Until it has succeeded, another one continues it. After that, the same rule undoes it.
After an automatic rollback, it needs a confirmation, or `up || rollback` would give up a good release.

The leader calls `choose_rollback` when somebody asks, through whatever interface. The log only gets the result, so this
file and `plans.py` can change without new log rules.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import takewhile
from typing import NamedTuple

from ..services.commands import check_version
from ..services.served import has_way_back
from ..services.stacks import check_stack_version
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..tables.versions import previous_template
from ..values.records import Refused
from ..values.releases import Release, Version
from ..values.removals import KEPT_DAYS
from .plans import (
    Rollback,
    Target,
    plan_numbered_spec,
    plan_return,
    plan_service,
    plan_stack,
    would_change_services,
    would_change_stack,
)
from .reading import Timeline, read_service, read_stack


class RollbackRequest(NamedTuple):
    """Either a `stack` or a `service`, and the target if the user has named one."""

    stack: str = ""
    service: str = ""
    to_release: int | None = None
    to_version: int | None = None
    version: int | None = None
    """If given, the stack or service must still have this version."""


def choose_rollback(tables: ClusterTables, request: RollbackRequest) -> Rollback:
    """Decide what a rollback does, without changing anything. Raises Refused if it has nowhere to go."""
    if not request.service:
        check_stack_version(request.stack, tables.services.of_stack(request.stack), request.version)
        return _choose_for_stack(read_stack(tables, request.stack), request.to_release)
    is_removed = request.service in tables.removed and tables.services.find(request.service) is None
    if is_removed and request.to_release is None and request.to_version is None and not request.version:
        return plan_return(tables, tables.removed[request.service])
    service = tables.services.known(request.service)
    check_version(service.name, service, request.version)
    if service.departure is not None:
        advice = "roll back the whole stack, or put the service back into its file"
        raise Refused("invalid", f"{service.name} is leaving the stack {service.stack}; to keep it, {advice}")
    if request.to_release is not None and request.to_version is not None:
        raise Refused("invalid", "a rollback has one target; name either a release or a version")
    timeline = read_service(tables, service)
    if request.to_version is not None:
        return plan_numbered_spec(timeline, service, request.to_version)
    return _choose_for_service(timeline, service, request.to_release)


# -- stacks


def _choose_for_stack(timeline: Timeline, number: int | None) -> Rollback:
    if not timeline.releases:
        raise Refused("unknown-stack", f"there is no stack {timeline.stack}")
    newest = timeline.releases[-1]
    is_unfinished = _is_unfinished_rollback(timeline, newest)
    if is_unfinished and not newest.restores_one_service and number in (None, newest.restores):
        return _continue_rollback(timeline, newest)
    if number is not None:
        return _plan_named(timeline, number)
    target = _find_target(timeline)
    if is_unfinished and (target is None or _would_undo(timeline, target, newest)):
        return _continue_rollback(timeline, newest)
    if target is None:
        raise Refused("invalid", f"{_explain_no_target(timeline)}; deploy the file that you want instead")
    is_further_back = target.release is not _list_candidates(timeline)[-1]
    follows_fallback = is_further_back and timeline.is_undone_automatically()
    return plan_stack(timeline, target)._replace(follows_fallback=follows_fallback)


def _find_target(timeline: Timeline) -> Target | None:
    for release in reversed(_list_candidates(timeline)):
        target = _select_versions(timeline, release)
        if target.versions and would_change_stack(timeline, target):
            return _with_removed_since(timeline, target)
    return None


def _list_candidates(timeline: Timeline) -> list[Release]:
    """List the releases that worked, oldest first.

    Before the first of them, a service that has never worked does not count against a release. Otherwise, one broken
    service would keep all mistakes from being undone, even `down`."""
    worked = [release for release in timeline.releases if timeline.judge_release(release) == "worked"]
    earlier = takewhile(lambda release: release not in worked, timeline.releases)

    def has_broken_something(release: Release) -> bool:
        changed = timeline.changed_versions(release).items()
        return any(_find_working(timeline, name, version) not in (None, version) for name, version in changed)

    return [*[release for release in earlier if not has_broken_something(release)], *worked]


def _select_versions(timeline: Timeline, release: Release, insisted: Collection[str] = ()) -> Target:
    """Select the versions with which a release returns. It may contain failures of earlier releases, which only return
    for the services on which the user has `insisted`."""
    recorded = timeline.versions_in(release)
    working = {name: _find_working(timeline, name, version) for name, version in recorded.items()}
    versions = {}
    for name, version in recorded.items():
        substitute = None if _is_rejected_job(name, recorded, working) else working[name]
        if name in insisted or substitute is version:
            versions[name] = version
        elif name not in timeline.services:
            versions[name] = substitute or version
        elif substitute is not None and not timeline.is_current(name, version):
            versions[name] = substitute
    return Target(release, versions)


def _find_working(timeline: Timeline, name: str, version: Version) -> Version | None:
    """Return this version if it worked, or else the last one before it that did."""
    working = [other for other in timeline.versions[name] if other.id <= version.id and _may_return(other)]
    return working[-1] if working else None


def _may_return(version: Version) -> bool:
    """A first version that was replaced before it could start gets the benefit of the doubt."""
    return version.has_worked or (version.id == 1 and version.progress == "starting")


def _is_rejected_job(name: str, recorded: dict[str, Version], working: dict[str, Version | None]) -> bool:
    """Check for a migration whose services have never worked."""
    if not recorded[name].spec.is_job:
        return False
    waiting = [other for other, version in recorded.items() if version.spec.depends_on.get(name) == "completed"]
    return bool(waiting) and not any(working[other] for other in waiting)


def _with_removed_since(timeline: Timeline, target: Target) -> Target:
    """Add the working services that a failed release has brought, and `down` has removed. If that release has dropped
    services, too, they may be those under new names, with the same ports and volumes."""
    newest = timeline.releases[-1]
    if not newest.services.keys() >= target.release.services.keys():
        return target
    removed = {
        name: version
        for name, version in timeline.versions_in(newest).items()
        if name not in timeline.services and version.has_worked and not version.spec.is_job
        if name not in target.versions
    }
    return Target(target.release, target.versions | removed)


def _plan_named(timeline: Timeline, number: int) -> Rollback:
    release = _require_release(timeline, number)
    return plan_stack(timeline, _select_versions(timeline, release, insisted=release.changes))


def _is_unfinished_rollback(timeline: Timeline, release: Release) -> bool:
    if release.restores is None:
        return False
    if release.restores_failure:
        return timeline.judge_release(release) == "in-progress"  # If it fails again, there must be a way out.
    return any(version.progress != "worked" for version in timeline.changed_versions(release).values())


def _would_undo(timeline: Timeline, target: Target, rollback: Release) -> bool:
    """Check whether a target has a newer version of a service than the one to which that service is returning."""
    returning = [version for name, version in target.versions.items() if name in rollback.changes]
    return any(version.release > (rollback.restores or 0) for version in returning)


def _continue_rollback(timeline: Timeline, rollback: Release) -> Rollback:
    target = _select_versions(timeline, rollback, insisted=rollback.changes)
    return plan_stack(timeline, target).continuing(rollback)


def _explain_no_target(timeline: Timeline) -> str:
    stack = timeline.stack
    if len(timeline.releases) == 1:
        return f"stack {stack} has no previous deployment"
    if any(0 in release.services.values() for release in timeline.releases):
        return f"stack {stack} has nothing to undo, except for services that were removed over {KEPT_DAYS} days ago"
    return f"no earlier release of stack {stack} has worked and differs from what runs"


def _require_release(timeline: Timeline, number: int) -> Release:
    if (release := timeline.find_release(number)) is None:
        numbers = ", ".join([str(release.number) for release in timeline.releases])
        raise Refused("invalid", f"there is no release {number}; choose one of {numbers}")
    return release


# -- single services


def _choose_for_service(timeline: Timeline, service: Service, number: int | None) -> Rollback:
    name = service.name
    rollback = _find_unfinished_rollback(timeline, service)
    if rollback is not None and number in (None, rollback.restores):
        return plan_service(timeline, service, timeline.versions[name][-1]).continuing(rollback)
    if number is not None:
        version = timeline.versions_in(_require_release(timeline, number)).get(name)
        if version is None:
            raise Refused("invalid", f"release {number} does not have {name}; choose another one")
        return plan_service(timeline, service, version)
    for version in reversed(timeline.versions.get(name, ())):
        if _may_return(version) and would_change_services(timeline, {name: version}):
            current = timeline.versions[name][-1]
            follows_fallback = version is not current and current.is_sound_fallback
            return plan_service(timeline, service, version)._replace(follows_fallback=follows_fallback)
    is_updating = service.update is not None and service.update.completed_ms is None
    if is_updating and has_way_back(service) and _may_return(timeline.versions[name][-1]):
        # An unfinished restart is all that there is to undo.
        return plan_numbered_spec(timeline, service, previous_template(service))
    if len(timeline.versions.get(name, ())) <= 1:
        raise Refused("no-earlier", f"{name} has no previous spec")
    raise Refused("no-earlier", f"no earlier version of {name} has worked and differs from what runs")


def _find_unfinished_rollback(timeline: Timeline, service: Service) -> Release | None:
    current = timeline.last_version(service.name)
    release = None if current is None or current.is_fallback else timeline.find_release(current.release)
    if current is None or release is None or release.restores is None:
        return None
    if current.progress == "worked" and release is not timeline.releases[-1]:
        return None
    # Its other services may still be on their way.
    whole = read_stack(timeline.tables, service.stack) if service.stack else timeline
    return release if _is_unfinished_rollback(whole, release) else None
