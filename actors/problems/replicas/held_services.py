"""Reports services that are down because a job has failed. The job's own problem does not say what visitors see."""

from __future__ import annotations

from collections.abc import Iterator

from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.services.failed_jobs import find_failed_job
from ..kinds import problem


def list_held_services(state: ClusterState, known: list[ProblemView]) -> Iterator[ProblemView]:
    """List these services, each with the command of its job's problem, if that is among the `known` ones."""
    commands = {view["service"]: view["command"] for view in known}
    services = state.service_table()
    for service in services.unsettled():
        if service.spec.is_job or service.placed or not service.replicas:
            continue
        job = find_failed_job(service, services)
        if job is not None and state.unmet(service.name):
            found = problem("held-by-job", service=service.name, job=job.name)
            found["stops"] = "clients" if service.spec.ports or service.spec.domains else "service"
            found["command"] = commands.get(job.name, found["command"])
            yield found
