"""Queries about the replicated state as a whole. Queries about one subject are in the file named after it."""

from ..nodes.hosts import Hosts
from ..services import jobs, nested, outcomes, removals, temporary
from ..services.commands import fault_of_request
from ..services.updates import is_complete
from ..simulation.usage import waits_for_its_beginning
from ..tables import restarts
from ..tables.call_queue import CallQueue, QueuedCall
from ..tables.cluster_tables import ClusterTables
from ..tables.history import HistoryTable
from ..tables.nodes import NodeTable
from ..tables.rebalance import Rebalance
from ..tables.services import ServiceTable
from ..tables.tasks import TaskTable
from ..tables.unreported_events import UnreportedEvents
from ..tasks.rebalancing import is_due
from ..values.cluster_backups import ClusterBackups
from ..values.commands import ServiceRequest
from ..values.notifications import Notifying
from ..values.records import (
    CallRecord,
    ClusterRecord,
)
from ..values.settings import Settings
from .access import AccessQueries
from .domains import DomainQueries
from .metrics import ClusterCounts, cluster_counts
from .nodes import NodeQueries
from .releases import ReleaseQueries
from .services import ServiceQueries
from .volumes import VolumeQueries


class Queries(ServiceQueries, ReleaseQueries, NodeQueries):
    """The read-only methods of the state. `machine.ClusterState` adds the methods that change it. Results are plain
    values, created on request.

    Questions about services, nodes and tasks are inherited, because users' checkers call them: `state.services()`.
    """

    def __init__(self) -> None:
        self.applied_index = 0
        self._tables = ClusterTables(NodeTable(), ServiceTable(), TaskTable())
        self._queue = CallQueue()
        self._clusters: dict[str, ClusterRecord] = {}
        self.hosts = Hosts()
        self.unreported = UnreportedEvents()
        """The events that may not have been reported, according to the log."""

    @property
    def volumes(self) -> VolumeQueries:
        return VolumeQueries(self._tables)

    @property
    def event_history(self) -> HistoryTable:
        return self._tables.history or HistoryTable()

    @property
    def domains(self) -> DomainQueries:
        return DomainQueries(self._tables)

    @property
    def access(self) -> AccessQueries:
        return AccessQueries(self._tables)

    @property
    def rules(self) -> int:
        """The version of the rules by which commands are applied."""
        return self._tables.rules

    def clock_ms(self) -> int:
        """The cluster clock, according to the last leader."""
        return self._tables.clock_ms

    def waits_for_time(self, now_ms: int) -> bool:
        """Whether advancing the cluster clock to this time would have any effect."""
        clock_ms, tables = self._tables.clock_ms, self._tables
        if tables.nodes.has_draining and any(
            record.availability == "drain" and record.drain_deadline_s is not None and record.drain_ms is None
            for record in self.nodes()
        ):
            return True
        if removals.waits_for_time(tables, now_ms):
            return True
        if tables.releases.crashing and outcomes.list_recovered(tables, now_ms):
            return True
        for service in tables.services.unsettled():
            if service.held > service.done and restarts.any_due(service.restarts, clock_ms, now_ms):
                return True
            if is_complete(service, tables, now_ms):
                return True
        for service in tables.services.limited():
            if jobs.overdue(service, tables, now_ms) or temporary.waits_for_time(service, now_ms):
                return True
        return tables.services.is_watched and any(
            waits_for_its_beginning(service) for service in tables.services.loaded()
        )

    def has_deadlines(self) -> bool:
        """Whether a service may need a decision at any moment although nothing changes."""
        services = self._tables.services
        is_rebalancing = self._tables.rebalance is not None and self._tables.rebalance.is_under_way
        return bool(is_rebalancing or services.limited() or services.unsettled())

    def depends_on_time(self) -> bool:
        """Whether a plan may change with time although the state does not, because of restarts, updates, drains or
        failures of nodes."""
        services = self._tables.services.unsettled()
        return bool(services) and (
            self._tables.nodes.has_draining
            or any(
                service.held > service.done or service.history or service.misplaced or service.has_active_update
                for service in services
            )
        )

    def settings(self) -> Settings:
        return self._tables.settings

    def notifying(self) -> Notifying:
        """Who is notified of problems, with secrets."""
        return self._tables.notifying

    def cluster_backups(self) -> ClusterBackups | None:
        """How the state itself is backed up, with secrets."""
        return self._tables.cluster_backups

    def is_trial(self) -> bool:
        """Whether this is a restored copy that must not write to any repository, or affect the outside."""
        return self._tables.is_trial

    def rebalance(self) -> Rebalance | None:
        """The last rebalance, in progress or complete."""
        return self._tables.rebalance

    def rebalance_is_due(self) -> bool:
        """Whether moves can now be completed, started or dropped."""
        return is_due(self._tables)

    def counts(self) -> ClusterCounts:
        """The numbers of replicas and nodes."""
        return cluster_counts(self._tables)

    # calls and other clusters

    def fault_of_call(self, requests: tuple[ServiceRequest, ...]) -> str:
        """Why a call with these requests cannot be applied to the existing services. Empty if it can."""
        if any(request.cluster is not None for request in requests):
            fault = nested.fault_of_hosts(self._tables)
            if fault:
                return fault
        found = self._tables.services.find
        faults = (fault_of_request(found(request.name), request) for request in requests)
        return "; ".join(fault for fault in faults if fault)

    def head(self) -> CallRecord | None:
        """The oldest call that is not complete, which the leader is executing."""
        return _record(self._queue.head())

    def call(self, id: str) -> CallRecord | None:
        return _record(self._queue.find(id))

    def last_call(self) -> CallRecord | None:
        return _record(self._queue.last())

    def newest_calls(self) -> dict[str, QueuedCall]:
        """The newest call for each service, as far as calls are stored. Must not be changed."""
        return self._queue.newest()

    def pending_calls(self) -> tuple[CallRecord, ...]:
        """Calls that are not complete, including merged ones, in the order of submission."""
        return tuple(queued.record() for queued in self._queue.unfinished())

    def clusters(self) -> tuple[ClusterRecord, ...]:
        return tuple(self._clusters.values())

    def cluster(self, id: str) -> ClusterRecord | None:
        return self._clusters.get(id)

    def count_tasks(self) -> int:
        return len(self._tables.tasks)

    def statistics(self) -> dict[str, int]:
        """Numbers for /stats."""
        nodes, services = self._tables.nodes, self._tables.services
        return {
            "applied_index": self.applied_index,
            "nodes": len(nodes.present()),
            "nodes_ready": nodes.count(nodes.ready),
            "capacity": int(nodes.capacity[nodes.ready].sum()),
            "load": int(nodes.used.sum()),
            "services": len(services),
            "replicas": sum(service.replicas for service in services),
            "replicas_placed": sum(service.placed for service in services),
            "replicas_pending": sum(service.pending for service in services),
            "tasks": self.count_tasks(),
            "calls_waiting": len(self._queue),
            "clusters": len(self._clusters),
        }


def _record(queued: QueuedCall | None) -> CallRecord | None:
    return None if queued is None else queued.record()
