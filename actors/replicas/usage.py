"""Collects the usage of a node's replicas for its leader, from all engines and the simulation."""

from collections.abc import Iterable, Mapping

from ..messages import MeasureUsage, ServiceUsage, UsageReport
from ..runtimes.interface import DesiredReplica, Kind, ReplicaUsage
from .engine_messages import ReplicasUse


class UsageCollector:
    """A request of the leader, which is answered once all engines have responded."""

    def __init__(self, question: MeasureUsage, simulated: Iterable[ServiceUsage], kinds: Iterable[Kind]) -> None:
        self._question = question
        self._services = list(simulated)
        self._missing = dict.fromkeys(kinds)

    def add(self, answer: ReplicasUse) -> bool:
        """Add the answer of an engine. Returns whether it was the last one."""
        if answer.round != self._question.round or answer.kind not in self._missing:
            return False
        del self._missing[answer.kind]
        self._services += answer.services
        return self.is_complete

    @property
    def is_complete(self) -> bool:
        return not self._missing

    def report(self) -> UsageReport:
        """Build the answer for the services in the request."""
        asked = {service: None for service, _, _ in self._question.loads}
        services = tuple([used for used in self._services if used.service in asked])
        return UsageReport(node="", term=self._question.term, round=self._question.round, services=services)


def used_by_service(
    replicas: Iterable[tuple[DesiredReplica, str]], used: Mapping[str, ReplicaUsage]
) -> tuple[ServiceUsage, ...]:
    """Sum up the usage of replicas, which come with the engine's IDs. Replicas without a measurement are omitted."""
    by_service: dict[str, list[ReplicaUsage]] = {}
    for wanted, id in replicas:
        if id in used:
            by_service.setdefault(wanted.service, []).append(used[id])
    return tuple([_add_up(service, usages) for service, usages in by_service.items()])


def _add_up(service: str, usages: list[ReplicaUsage]) -> ServiceUsage:
    measured = [usage.by_metric() for usage in usages]
    totals = [(metric, round(sum(values.get(metric, 0.0) for values in measured), 3)) for metric in measured[0]]
    return ServiceUsage(service=service, replicas=len(usages), totals=tuple(totals))
