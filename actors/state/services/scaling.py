"""The number of replicas of an autoscaled service, which starts as the user's number and then follows its usage."""

from ..tables.cluster_tables import ClusterTables
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused, ScaleStatus
from .removals import keep_scaled_volumes


def scale_service(tables: ClusterTables, change: Change, command: c.ScaleService) -> Outcome:
    """Set the number of replicas for the same version. Rejected if the service has changed in the meantime."""
    service = tables.services.known(command.name)
    policy = service.spec.autoscale
    if policy is None or service.version != command.version:
        reason = f"{command.name} is at version {service.version}; this was decided on version {command.version}"
        raise Refused("stale-version", reason)
    if service.replicas != command.was:
        reason = f"{command.name} has {service.replicas} replicas; this was decided on {command.was}"
        raise Refused("stale-version", reason)
    wanted = policy.within(command.replicas)
    if wanted == service.replicas:
        return Outcome(duplicate=True, version=service.version)
    service.set_replicas(wanted)
    keep_scaled_volumes(tables, change, service, command.was)
    service.scaled = ScaleStatus(
        at_ms=tables.clock_ms, was=command.was, replicas=wanted, why=command.why, usage=command.usage
    )
    tables.services.settle(service)
    change.emit(
        "service-scaled",
        service=service.name,
        was=command.was,
        replicas=wanted,
        metric=policy.metric,
        usage=command.usage,
        target=policy.target,
        why=command.why,
    )
    return Outcome(services=True, version=service.version)
