"""How rules up to 19 held an update back. Only entries from before `Rules.VERSIONS_ARE_ADMITTED` need this."""

from ...rules import Rules
from ..pre_start import find_owner, stops_for_steps
from ..services import Service, ServiceTable, has_failed, has_finished, list_jobs

BY_STEP = -1
"""A special value of `Service.last_started`: a `pre_start` step has opened the data, and no replica has started
since."""


def jobs_under_way(service: Service, services: ServiceTable) -> tuple[str, ...]:
    """The jobs whose current run has to finish before new replicas of the service start during an update."""
    if not service.is_updating or service.skips_jobs:
        return ()
    jobs = [job.name for job in list_jobs(service, services) if not has_finished(job) or job.is_looking]
    # A job that is leaving is no longer among the dependencies, but may still be changing the data.
    for job in services.leavers():
        has_depended = any(spec.depends_on.get(job.name) == "completed" for _, spec in service.earlier)
        if job.spec.is_job and job.placed and has_depended:
            jobs.append(job.name)
    return tuple(jobs)


def takes_turns(service: Service, services: ServiceTable) -> bool:
    """Check whether a service is a step, or stops for its own steps. Unlike other services, these start no replica of
    their previous version while an update waits for a job."""
    return bool(service.spec.pre_start_of) or stops_for_steps(service, services)


def find_failed_job(service: Service, services: ServiceTable) -> Service | None:
    """Find a failed job that the service waits for, directly or through other jobs."""
    if service.skips_jobs:
        return None
    seen, waiting = {service.name}, [service]
    while waiting:
        for job in list_unfinished_jobs(waiting.pop(), services):
            if job.done > job.completed or has_failed(job):
                return job
            if job.name not in seen:
                seen.add(job.name)
                waiting.append(job)
    return None


def list_unfinished_jobs(service: Service, services: ServiceTable) -> list[Service]:
    """List the dependencies of a service that have yet to complete."""
    return [job for job in list_jobs(service, services) if not has_finished(job)]


def still_needs_jobs(service: Service, services: ServiceTable, rules: int) -> bool:
    """Check whether the next replica would start without its migration if the update ended now. If a file gives
    neither of them replicas, its release must still end."""
    if rules < Rules.MIGRATIONS_ARE_NOT_SKIPPED or not jobs_under_way(service, services):
        return False
    jobs = list_unfinished_jobs(service, services)
    return any(service.spec.replicas or job.spec.replicas or has_failed(job) for job in jobs)


def record_step(services: ServiceTable, step: Service) -> None:
    owner = find_owner(step, services)
    if owner is not None and owner.update is not None and stops_for_steps(owner, services):
        owner.last_started = BY_STEP
