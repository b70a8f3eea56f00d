"""Finds the failed job that keeps a service from starting, or from finishing its update."""

from __future__ import annotations

from ..tables.services import Service, ServiceTable, has_finished, list_jobs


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


def has_failed(service: Service) -> bool:
    """Whether the service's update is paused because of failures. A rollback never returns to such a version."""
    return service.is_paused and service.update is not None and service.update.failures > 0
