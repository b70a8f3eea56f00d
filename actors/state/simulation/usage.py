"""The simulated usage of replicas: a constant for each, and its share of the demand on the service.

The leader tells agents how many replicas share the demand and for how long it has been set, like a load balancer
(`leader/services/usage_rounds.py`). The agents answer with the usage of their own replicas (`replicas/usage.py`).
"""

from ..specs.service import DemandStep, Simulated
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service


def usage_of_one(how: Simulated, sharing: int, since_ms: int) -> dict[str, float]:
    """The usage of a running replica by metric, if `sharing` replicas share a demand that was set `since_ms` ago."""
    used = dict(how.usage)
    for metric, demand in how.demand.items():
        used[metric] = used.get(metric, 0.0) + _total(demand, since_ms) / max(1, sharing)
    return dict(sorted(used.items()))


def _total(demand: float | tuple[DemandStep, ...], since_ms: int) -> float:
    if isinstance(demand, int | float):
        return float(demand)
    reached = [step.total for step in demand if step.after_s * 1_000 <= since_ms]
    return reached[-1] if reached else 0.0


def has_steps(how: Simulated) -> bool:
    """Whether the usage depends on the time since the demand was set."""
    return any(not isinstance(demand, int | float) for demand in how.demand.values())


def waits_for_its_beginning(service: Service) -> bool:
    """Whether the service has a stepped demand that starts when the cluster clock next advances. It cannot start
    earlier, because users' requests contain no reliable time."""
    return service.demand_ms is None and has_steps(service.spec.simulate)


def begin_demands(tables: ClusterTables) -> None:
    """Start the demands that were set since the clock last advanced."""
    for service in tables.services.loaded():
        if waits_for_its_beginning(service):
            service.demand_ms = tables.clock_ms
