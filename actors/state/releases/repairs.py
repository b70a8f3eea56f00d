"""Finds the services that are down because of a release, so that a rollback repairs them before it undoes anything.

A later release counts as working if what it has changed works, even while such a service is down. Like `choice.py`,
this file can change without new log rules.
"""

from typing import NamedTuple

from ..tables.services import Service, list_with_dependencies
from ..values.releases import Release, Version
from .reading import Timeline


class Repair(NamedTuple):
    """The version with which a service worked before `release` broke it. None for a `pre_start` step that leaves."""

    release: int
    version: Version | None


def find_repairs(timeline: Timeline) -> dict[str, Repair]:
    """Find the earlier versions of the services that are down, and of the jobs that they need to start."""
    repairs = {}
    for name, service in timeline.services.items():
        broken = timeline.last_version(name)
        if broken is None or not _is_down(timeline, service, broken):
            continue
        working = [version for version in timeline.versions[name] if may_return(version)]
        if working:
            repairs[name] = Repair(broken.release, working[-1])
            repairs |= _find_job_repairs(timeline, service, broken.release)
    return repairs


def may_return(version: Version) -> bool:
    """Check whether a version has worked. A first one that had no time to start gets the benefit of the doubt."""
    return version.has_worked or (version.id == 1 and version.progress == "starting")


def was_repaired_since(timeline: Timeline, release: Release) -> bool:
    """Check whether a service that failed in a release works now, perhaps because another service was repaired.
    A rollback to this release would undo that repair."""
    recorded = timeline.versions_in(release)
    for name in release.failures:
        if name not in recorded or name not in timeline.services or not timeline.versions[name][-1].has_worked:
            continue
        if recorded[name].has_worked:
            return True
        needed = list_with_dependencies(timeline.tables.services, timeline.services[name])[1:]
        servers = [other.name for other in needed if not other.spec.is_job and other.name in recorded]
        if any(not timeline.is_current(server, recorded[server]) for server in servers):
            return True
    return False


def _is_down(timeline: Timeline, service: Service, version: Version) -> bool:
    """Check whether a service should run and does not, because its version or a job that it waits for has failed."""
    if version.has_worked or service.spec.is_job or not service.replicas:
        return False
    jobs = _list_awaited_jobs(timeline, service)
    if not version.has_failed and not any(job.has_failed for job in jobs.values()):
        return False
    running = timeline.tables.replicas_of(service).running()
    has_older_replicas = len(running.of_version(service.template)) < len(running)
    # A replica that keeps crashing also runs for a moment.
    return not has_older_replicas and (not running or version.runs.crashes > 0)


def _find_job_repairs(timeline: Timeline, service: Service, release: int) -> dict[str, Repair]:
    """Find the earlier versions of a service's failed jobs, and of its `pre_start` steps, which use the same image as
    the service."""
    repairs = {}
    for name, job in _list_awaited_jobs(timeline, service).items():
        is_step = job.spec.pre_start_of == service.name
        if job.has_worked and not (is_step and job.release >= release):
            continue
        working = [version for version in timeline.versions[name] if version.release < release and may_return(version)]
        if working:
            repairs[name] = Repair(release, working[-1])
        elif is_step:
            repairs[name] = Repair(release, None)
    return repairs


def _list_awaited_jobs(timeline: Timeline, service: Service) -> dict[str, Version]:
    """Return the current versions of the jobs that a service depends on."""
    names = [name for name in service.spec.depends_on if name in timeline.services and name in timeline.versions]
    return {name: timeline.versions[name][-1] for name in names if timeline.services[name].spec.is_job}
