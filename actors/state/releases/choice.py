"""Where a rollback goes: to the newest release that worked, and differs from what runs.

A service that is down because of an earlier release is repaired first (`repairs.py`), and a stopped one stays stopped.
A rollback is a release, too. Until it has succeeded, another one continues it. Once it has succeeded, another rollback
undoes it like any other release.

The user has to confirm a rollback that may not be what they mean: either it skips a release that has already been
undone or cannot be undone, or it brings back what they have rolled back (`doubts.py`). A user who selects the version
of one service leaves no such doubt.

The leader calls `choose_rollback` when somebody asks, through whatever interface. The log only gets the result, so this
file and `plans.py` can change without new log rules.
"""

from collections.abc import Collection
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from ..services.commands import check_version
from ..services.served import has_way_back
from ..services.stacks import check_stack_version
from ..services.stopping import list_kept_stops
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import steps_of
from ..tables.services import Service
from ..tables.versions import previous_template
from ..values.records import Refused
from ..values.releases import REMOVED, RESCALED, Release, RollbackKind, Version
from ..values.removals import KEPT_DAYS
from .doubts import KeptChange, Rejection, find_kept_change, list_rejections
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
from .repairs import find_repairs, may_return, was_repaired_since
from .steps import Steps, find_last_release, list_usable_steps, select_steps
from .wording import describe_kept_change


class RollbackRequest(NamedTuple):
    """Either a `stack` or a `service`, and the target if the user has named one."""

    stack: str = ""
    service: str = ""
    to_release: int | None = None
    to_version: int | None = None
    version: int | None = None
    """If given, the stack or service must still have this version."""
    undo: int | None = None
    """The log entry of a deployment of the stack. Only its release is undone, and only if that is the newest."""

    @property
    def kind(self) -> RollbackKind:
        if self.undo is not None:
            return "on-failure"
        return "plain" if self.to_release is None and self.to_version is None else "selected"


def choose_rollback(tables: ClusterTables, request: RollbackRequest) -> Rollback:
    """Decide what a rollback does, without changing anything. Raises Refused if it has nowhere to go."""
    rollback = _choose_target(tables, request)
    stopped = list_kept_stops(tables, {definition.name: definition.spec for definition in rollback.command.services})
    return rollback._replace(command=replace(rollback.command, stays_stopped=stopped, kind=request.kind))


def _choose_target(tables: ClusterTables, request: RollbackRequest) -> Rollback:
    if not request.service:
        check_stack_version(request.stack, tables.services.of_stack(request.stack), request.version)
        return _choose_for_stack(read_stack(tables, request.stack), request)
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
    has_steps = service.stack and steps_of(service, tables.services)
    timeline = read_stack(tables, service.stack) if has_steps else read_service(tables, service)
    if request.to_version is not None:
        return plan_numbered_spec(timeline, service, request.to_version)
    return _choose_for_service(timeline, service, request.to_release)


def _with_rejections(
    timeline: Timeline, rollback: Rollback, versions: dict[str, Version], kind: RollbackKind
) -> Rollback:
    """Add the doubts about the versions that return although the user has rolled them back."""
    changed = [name for name, fields in rollback.changes.items() if fields != RESCALED]
    rejections = list_rejections(timeline, {name: versions[name] for name in changed if name in versions})
    service = rollback.command.service
    doubts = [rejection for rejection in rejections if not _is_meant(timeline, rejection, service, kind)]
    return rollback._replace(doubts=(*rollback.doubts, *doubts))


def _is_meant(timeline: Timeline, rejection: Rejection, service: str, kind: RollbackKind) -> bool:
    """Check whether the user undoes their last rollback, by repeating its command or by selecting what it replaced."""
    earlier = rejection.rollback
    last_number = find_last_release(timeline, service) if service else timeline.releases[-1].number
    if earlier.number != last_number:
        return False
    is_same_command = earlier.rollback_kind == "plain" and earlier.restores_one_service == bool(service)
    return is_same_command or kind == "selected"


# -- stacks


def _choose_for_stack(timeline: Timeline, request: RollbackRequest) -> Rollback:
    if not timeline.releases:
        raise Refused("unknown-stack", f"there is no stack {timeline.stack}")
    newest, number = timeline.releases[-1], request.to_release
    if request.undo is not None:
        if number is not None:
            raise Refused("invalid", "a rollback has one target; name either a release or a deployment to undo")
        return _plan_undo(timeline, request.undo)
    is_unfinished = _is_unfinished_rollback(timeline, newest)
    if is_unfinished and not newest.restores_one_service and number in (None, newest.restores):
        return _continue_rollback(timeline, newest)
    if number is not None:
        return _plan_named(timeline, number)
    target = _find_target(timeline)
    if is_unfinished and (target is None or _would_undo(target, newest)):
        return _continue_rollback(timeline, newest)
    if target is None:
        raise Refused("invalid", _explain_no_target(timeline))
    return _with_rejections(timeline, _plan_found(timeline, target), target.versions, "plain")


def _plan_found(timeline: Timeline, target: Target) -> Rollback:
    """Plan the return to an automatically chosen target, and add the doubts about the releases that it skips."""
    rollback = plan_stack(timeline, target)
    passed = [release for release in _list_candidates(timeline) if release.number > target.release.number]
    if not passed:
        return rollback
    newest = timeline.releases[-1]
    has_undone_itself = newest.rollback_kind == "on-failure" and newest in passed
    if has_undone_itself or timeline.is_undone_automatically():
        return rollback._replace(follows_fallback=True)
    kept = find_kept_change(timeline, timeline.versions_in(passed[0]), passed[0].number)
    return rollback._replace(doubts=(kept,) if kept else ())


def _find_target(timeline: Timeline) -> Target | None:
    for release in reversed(_list_candidates(timeline)):
        target = _with_repairs(timeline, _select_versions(timeline, release))
        if target.versions and would_change_stack(timeline, target):
            return _with_removed_since(timeline, target)
    return None


def _list_candidates(timeline: Timeline) -> list[Release]:
    """List the releases that worked, oldest first.

    Releases before the first one that worked are also listed if their only failures are services that have never
    worked. So is any release whose only failures are from earlier ones. Otherwise, one broken service would prevent
    undoing any mistake, even `down`.
    """
    releases = [release for release in timeline.releases if not was_repaired_since(timeline, release)]
    worked = [release for release in releases if timeline.judge_changes(release) == "worked"]
    earlier = takewhile(lambda release: release not in worked, releases)

    def has_broken_something(release: Release) -> bool:
        changed = timeline.changed_versions(release).items()
        return any(_find_working(timeline, name, version) not in (None, version) for name, version in changed)

    return [*[release for release in earlier if not has_broken_something(release)], *worked]


def _select_versions(timeline: Timeline, release: Release, insisted: Collection[str] = ()) -> Target:
    """Select the versions that a rollback to this release restores. The release may contain versions that had already
    failed in earlier releases. Those are only restored for the services in `insisted`, which the user has explicitly
    asked for."""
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


def _with_repairs(timeline: Timeline, target: Target, insisted: Collection[str] = ()) -> Target:
    """Repair the services that are down and were already broken in the target, by giving them the versions with which
    they last worked."""
    release, versions, repaired = target.release, dict(target.versions), {}
    recorded = timeline.versions_in(release)
    for name, repair in find_repairs(timeline).items():
        if name in insisted or name not in recorded or repair.release > release.number:
            continue
        if repair.version is None:
            versions.pop(name, None)
            release = replace(release, services={other: id for other, id in release.services.items() if other != name})
        elif name not in versions or recorded[name].spec.is_job:
            versions[name] = repair.version
        if not recorded[name].spec.is_job:
            repaired[name] = repair.release
    return Target(release, versions, repaired)


def _find_working(timeline: Timeline, name: str, version: Version) -> Version | None:
    """Return this version if it worked, or else the last one before it that did."""
    working = [other for other in timeline.versions[name] if other.id <= version.id and may_return(other)]
    return working[-1] if working else None


def _is_rejected_job(name: str, recorded: dict[str, Version], working: dict[str, Version | None]) -> bool:
    """Check whether this is a job, such as a migration, whose dependent services have never worked."""
    if not recorded[name].spec.is_job:
        return False
    waiting = [other for other, version in recorded.items() if version.spec.depends_on.get(name) == "completed"]
    return bool(waiting) and not any(working[other] for other in waiting)


def _with_removed_since(timeline: Timeline, target: Target) -> Target:
    """Add to the target the working services that a failed release introduced, and that `down` has since removed. This
    is skipped if that release also dropped services, because the new ones may be the same services renamed, with the
    same ports and volumes."""
    newest = timeline.releases[-1]
    if not newest.services.keys() >= target.release.services.keys():
        return target
    removed = {
        name: version
        for name, version in timeline.versions_in(newest).items()
        if name not in timeline.services and version.has_worked and not version.spec.is_job
        if name not in target.versions
    }
    return target._replace(versions=target.versions | removed)


def _plan_named(timeline: Timeline, number: int) -> Rollback:
    release = _require_release(timeline, number)
    target = _select_versions(timeline, release, insisted=release.changes)
    target = _with_repairs(timeline, target, insisted=release.changes)
    return _with_rejections(timeline, plan_stack(timeline, target), target.versions, "selected")


def _plan_undo(timeline: Timeline, log_index: int) -> Rollback:
    """Plan the return to what ran before the deployment in this log entry. What it has not changed stays as it is."""
    *earlier, own = timeline.releases
    if own.origin.index > log_index:
        raise Refused("invalid", f"release {own.number} is newer than this deployment, so nothing was rolled back")
    if own.origin.index < log_index:
        raise Refused("invalid", "this deployment has made no release, so nothing was rolled back")
    if not earlier:
        raise Refused("invalid", f"stack {timeline.stack} has no previous deployment, so nothing was rolled back")
    if not own.services.keys() <= timeline.services.keys():
        raise Refused("invalid", "services have been removed since this deployment, so nothing was rolled back")
    versions = {
        name: version
        for name, version in _select_versions(timeline, earlier[-1]).versions.items()
        if _has_changed(timeline, own, name) or timeline.is_current(name, version)
    }
    target = Target(earlier[-1], versions)
    if not would_change_stack(timeline, target):
        raise Refused("invalid", f"nothing is left of release {own.number} that a rollback could undo")
    return plan_stack(timeline, target)


def _has_changed(timeline: Timeline, release: Release, name: str) -> bool:
    """Check whether a release has changed a service. Its `changes` are not enough, because they also list services as
    removed that were already gone before the release."""
    removed = timeline.tables.removed.get(name)
    if release.changes.get(name) == REMOVED and removed is not None and timeline.tables.services.find(name) is None:
        return removed.index >= release.origin.index
    return name in release.changes


def _is_unfinished_rollback(timeline: Timeline, release: Release) -> bool:
    if release.restores is None:
        return False
    if release.restores_failure:
        return timeline.judge_changes(release) == "in-progress"  # If it fails again, there must be a way out.
    return any(version.progress != "worked" for version in timeline.changed_versions(release).values())


def _would_undo(target: Target, rollback: Release) -> bool:
    """Check whether a target has a newer version of a service than the one to which that service is returning."""
    returning = [version for name, version in target.versions.items() if name in rollback.changes]
    return any(version.release > (rollback.restores or 0) for version in returning)


def _continue_rollback(timeline: Timeline, rollback: Release) -> Rollback:
    target = _select_versions(timeline, rollback, insisted=rollback.changes)
    return plan_stack(timeline, target).continuing(rollback)


def _explain_no_target(timeline: Timeline) -> str:
    stack, candidates = timeline.stack, _list_candidates(timeline)
    if candidates:
        working = {
            name: version for name, version in timeline.versions_in(candidates[0]).items() if may_return(version)
        }
        if kept := find_kept_change(timeline, working, candidates[0].number):
            return describe_kept_change(kept)
    if len(timeline.releases) == 1:
        why = f"stack {stack} has no previous deployment"
    elif any(0 in release.services.values() for release in timeline.releases):
        why = f"stack {stack} has nothing to undo, except for services that were removed over {KEPT_DAYS} days ago"
    else:
        why = f"no earlier release of stack {stack} has worked and differs from what runs"
    return f"{why}; deploy the file that you want instead"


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
        steps = select_steps(timeline, rollback, name)
        return plan_service(timeline, service, timeline.versions[name][-1], steps).continuing(rollback)
    if number is not None:
        release = _require_release(timeline, number)
        version = timeline.versions_in(release).get(name)
        if version is None:
            raise Refused("invalid", f"release {number} does not have {name}; choose another one")
        return plan_service(timeline, service, version, select_steps(timeline, release, name))
    kept = None
    for version in reversed(timeline.versions.get(name, ())):
        if not may_return(version):
            continue
        for steps in list_usable_steps(timeline, name, version):
            if would_change_services(timeline, {name: version} | steps):
                return _plan_found_version(timeline, service, version, steps, kept)
        kept = find_kept_change(timeline, {name: version}, version.release)
    is_updating = service.update is not None and service.update.completed_ms is None
    if is_updating and has_way_back(service) and may_return(timeline.versions[name][-1]):
        # An unfinished restart is all that there is to undo.
        return plan_numbered_spec(timeline, service, previous_template(service))
    if kept is not None:
        raise Refused("no-earlier", describe_kept_change(kept))
    if len(timeline.versions.get(name, ())) <= 1:
        raise Refused("no-earlier", f"{name} has no previous spec")
    raise Refused("no-earlier", f"no earlier version of {name} has worked and differs from what runs")


def _plan_found_version(
    timeline: Timeline, service: Service, version: Version, steps: Steps, kept: KeptChange | None
) -> Rollback:
    """Plan the return to an automatically chosen version. `kept` is a newer change that the rollback skips and leaves
    in place."""
    rollback, current = plan_service(timeline, service, version, steps), timeline.versions[service.name][-1]
    returning = {service.name: version} | steps
    is_earlier = not all(timeline.is_current(name, each) for name, each in returning.items())
    release = timeline.find_release(find_last_release(timeline, service.name))
    has_undone_itself = release is not None and release.rollback_kind == "on-failure" and current.has_worked
    if is_earlier and (current.is_sound_fallback or has_undone_itself):
        rollback = rollback._replace(follows_fallback=True)
    elif kept is not None:
        rollback = rollback._replace(doubts=(kept,))
    return _with_rejections(timeline, rollback, returning, "plain")


def _find_unfinished_rollback(timeline: Timeline, service: Service) -> Release | None:
    current = timeline.last_version(service.name)
    if current is None or current.is_fallback:
        return None
    release = timeline.find_release(find_last_release(timeline, service.name))
    if release is None or release.restores is None:
        return None
    if current.progress == "worked" and release is not timeline.releases[-1]:
        return None
    # Its other services may still be on their way.
    whole = read_stack(timeline.tables, service.stack) if service.stack else timeline
    return release if _is_unfinished_rollback(whole, release) else None
