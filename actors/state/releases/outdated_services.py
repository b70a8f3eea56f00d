"""Finds the services that may still use a leaving one, because they run with settings that were edited since.

A proxy reads the name of its backend from a mounted file when it starts. Editing that file restarts nothing, so the old
backend has to stay until the proxy has restarted. Only the client can see files
(`raftyard/projects/edited_settings.py`).
"""

from collections.abc import Mapping, Sequence

from ..specs.service import ServiceSpec, is_same_template
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, has_failed
from ..values.departures import Departure


def choose_outdated(
    tables: ClusterTables, leaver: Service, kept: Mapping[str, ServiceSpec], reported: Sequence[str] | None
) -> dict[str, int]:
    """Return `Departure.outdated` for a deployment, after which the stack has the `kept` services. If its client has
    not `reported` which of them are outdated, the last report still applies."""
    if reported is None:
        departure = leaver.departure
        if departure is None:
            return {}
        return {name: departure.outdated[name] for name in list_outdated(tables, departure)}
    outdated = {}
    for name in reported:
        service = tables.services.find(name)
        # The release covers the services that it replaces.
        if name in kept and service is not None and is_same_template(service.spec, kept[name]):
            outdated[name] = tables.tasks.next_id
    return outdated


def list_outdated(tables: ClusterTables, departure: Departure) -> list[str]:
    """List the services whose restart a leaving service is still waiting for."""
    if departure.phase == "stopped":
        return []
    return [name for name, first_task in departure.outdated.items() if _is_outdated(tables, name, first_task)]


def _is_outdated(tables: ClusterTables, name: str, first_task: int) -> bool:
    service = tables.services.find(name)
    if service is None:
        return False
    # A replica that is about to stop still answers requests.
    if tables.tasks.of_service(service.number).on(tables.nodes.ready).where(lambda task: task.id < first_task):
        return True
    if service.done >= service.replicas:
        return False
    # If the new settings do not work, the user may want to return to the old ones.
    return service.has_active_update or has_failed(service) or not tables.replicas_of(service).running()
