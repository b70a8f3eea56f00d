"""Finds the `pre_start` steps of services (`state/services/pre_start.py`)."""

from ..specs.volumes import is_written_alone
from .services import Service, ServiceTable, list_jobs


def find_owner(step: Service, services: ServiceTable) -> Service | None:
    """Find the service of which a job is a step. Both have to say so, and be in the same stack."""
    owner = services.find(step.spec.pre_start_of) if step.spec.pre_start_of else None
    if owner is None or owner.stack != step.stack or step.spec.mode != "replicated-job":
        return None
    return owner if owner.spec.depends_on.get(step.name) == "completed" else None


def steps_of(service: Service, services: ServiceTable) -> list[Service]:
    return [job for job in list_jobs(service, services) if find_owner(job, services) is service]


def stops_for_steps(service: Service, services: ServiceTable) -> bool:
    """Check whether the steps of a service write to its data, so that they must not run beside its replicas."""
    return any(is_written_alone(mount) for step in steps_of(service, services) for mount in step.spec.volumes)
