"""Restarts services after one that they depend on was updated or restarted, as `restart: true` does in Compose."""

from collections.abc import Collection

from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values.changes import Change
from .commands import restart


def restart_after(tables: ClusterTables, change: Change, updated: Collection[Service]) -> None:
    """Restart the dependents of services whose updates have just completed. A dependent with an update of its own is
    skipped: it has waited for them, and replaces its replicas anyway."""
    if not updated:
        return
    names = [service.name for service in updated]
    in_place = all(service.template in service.restarted_templates for service in updated)
    for service in tables.services:
        has_update = service.update is not None and service.update.completed_ms is None
        is_concerned = any(name in names for name in service.spec.restarts_with)
        if is_concerned and service.placed + service.lost and not (has_update or service.spec.is_job):
            restart(tables, change, service, in_place=in_place)
