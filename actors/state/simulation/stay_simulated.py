"""Services that have run in simulation stay simulated when nodes get a runtime for real replicas, until somebody
restarts or deploys them.

Otherwise, everything that was tried out would start for real as soon as the server is started with a runtime.
"""

from ..rules import Rules
from ..specs.service import wanted_runtime
from ..values.task_states import TaskState
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.services import Service


def runtimes_changed(tables: ClusterTables, *, was_real: bool, since: int) -> None:
    """Mark the services that stay simulated, after the first node has gained a runtime or the last node has lost it.
    In old log entries, services whose last change has a log index up to `since` count as having run."""
    is_real = tables.nodes.has_real
    if tables.rules < Rules.SIMULATIONS_STAY or is_real == was_real:
        return
    for service in tables.services:
        if wanted_runtime(service.spec) == "simulated" or service.template <= service.simulated_until:
            continue
        if not is_real:
            service.ran_for_real = True
        elif not (service.ran_for_real or service.images or service.spec.runtime) and (
            service.updated_index <= since or _has_run(tables, service)
        ):
            service.simulated_until = service.version


def _has_run(tables: ClusterTables, service: Service) -> bool:
    """Whether a replica of the service has run in simulation. Nodes with a runtime start no replicas before they have
    reported that runtime."""
    return bool(service.history or tables.tasks.of_service(service.number).at_least(TaskState.RUNNING))


def is_kept(tables: ClusterTables, service: Service) -> bool:
    """Whether a service stays simulated although it could run for real."""
    return tables.nodes.has_real and service.is_from_simulation


def end(service: Service) -> None:
    """End the simulation of a service, so that all its replicas run for real from now on."""
    service.simulated_until = 0
