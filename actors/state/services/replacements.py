"""Records how the replicas of services are replaced, as the leader has decided (`scheduling/replacement.py`)."""

from ..tables.cluster_tables import ClusterTables
from ..values.changes import Change
from ..values.commands import RecordReplacements
from ..values.records import Outcome
from .like_compose import tell_hosts


def record_replacements(tables: ClusterTables, change: Change, command: RecordReplacements) -> Outcome:
    """Record the leader's decisions. If a service has changed in the meantime, the leader decides again before it plans
    anything."""
    concerns_hosts = False
    for name, replacement in command.services.items():
        service = tables.services.find(name)
        if service is not None:
            service.recorded_replacement = replacement
            tables.services.settle(service)
            concerns_hosts |= service.like_compose and service.placed > 0
    if concerns_hosts:
        tell_hosts(tables, change)  # Their templates say whether replicas have to listen.
    return Outcome(services=True)
