"""Reports services that are down because a job has failed. The job's own problem does not say what visitors see."""

from __future__ import annotations

from collections.abc import Iterator

from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.tables.failed_jobs import find_failed_job
from ..kinds import problem


def list_held_services(state: ClusterState) -> Iterator[ProblemView]:
    services = state.service_table()
    for service in services.unsettled():
        if service.spec.is_job or service.placed or not service.replicas:
            continue
        job = find_failed_job(service, services)
        if job is not None and state.unmet(service.name):
            found = problem("held-by-job", service=service.name, job=job.name)
            found["stops"] = "clients" if service.spec.ports or service.spec.domains else "service"
            yield found
