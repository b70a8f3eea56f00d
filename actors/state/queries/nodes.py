"""Questions about nodes and their load."""

from ..specs.service import wanted_runtime
from ..tables import exit_history
from ..tables.databases import DatabaseTable, UpgradeTable
from ..tables.nodes import NodeTable, Room
from ..tables.reserved_room import Returning
from ..tables.volumes import VolumeTable
from ..values.needs import needs_of
from ..values.number_runs import Mask
from ..values.records import (
    NodeRecord,
    ServiceRecord,
)
from .tasks import TaskQueries


class NodeQueries(TaskQueries):
    """A base class of `Queries`."""

    def nodes(self) -> tuple[NodeRecord, ...]:
        """Existing nodes in the order in which they joined."""
        return self._tables.nodes.present()

    def draining(self) -> tuple[str, ...]:
        """The names of draining nodes, in the order in which they joined."""
        # Usually there are none, and the leader asks in every round.
        table = self._tables.nodes
        return tuple([node.name for node in table.among(table.draining)]) if table.has_draining else ()

    def node(self, name: str) -> NodeRecord | None:
        return self._tables.nodes.find(name)

    def node_table(self) -> NodeTable:
        """The nodes in columns. Must not be changed."""
        return self._tables.nodes

    def volume_table(self) -> VolumeTable:
        """Return where the data of volumes is. Must not be changed."""
        return self._tables.volumes

    def database_table(self) -> DatabaseTable:
        """Return the databases with standbys. Must not be changed."""
        return self._tables.databases

    def upgrade_table(self) -> UpgradeTable:
        """Return the major upgrades of databases. Must not be changed."""
        return self._tables.upgrades

    def with_grace_period(self) -> Mask:
        """The nodes whose replicas are not replaced as soon as they are silent. Must not be changed."""
        return self._tables.with_grace_period()

    def room(self) -> Room:
        """The free resources on each node, as a copy that the caller may change."""
        return self._tables.nodes.room()

    def returning(self) -> Returning:
        """The resources that stay reserved for replicas that are waiting for their restart."""
        return self._tables.returning()

    def room_for(self, record: ServiceRecord) -> Room:
        """The free resources that the service may use."""
        room = self.room()
        self.returning().take(room, record.name, record.spec.priority, needs_of(record.spec))
        return room

    def has_others(self, nodes: Mask) -> Mask:
        """bool[nodes]: which of these have tasks of services that are neither global nor databases with standbys."""
        table, services = self._tables.nodes, self._tables.services.all

        def has_other(node: NodeRecord) -> bool:
            specs = [services[number].spec for number in self.tasks_on(node.name).service_numbers()]
            return any(spec.mode != "global" and not spec.standbys for spec in specs)

        return table.only([node.number for node in table.among(nodes) if has_other(node)])

    def load_of(self, name: str) -> int:
        """The slots in use on a node. 0 for an unknown one."""
        number = self._tables.nodes.number(name)
        return 0 if number is None else int(self._tables.nodes.used[number])

    def replicas_on(self, node: str) -> dict[str, int]:
        """The number of replicas on a node by service, in the order in which the services were created."""
        services = self._tables.services.all
        return {services[number].name: many for number, many in self.tasks_on(node).desired().per_service().items()}

    def loaded_on(self, node: str) -> tuple[tuple[str, int | None], ...]:
        """The services with relevant usage on a node, each with the time on the cluster clock at which its demand was
        set."""
        number = self._tables.nodes.number(node)
        if number is None:
            return ()
        services = [self._tables.services.all[number] for number in self.tasks_on(node).service_numbers()]
        is_real = bool(self._tables.nodes.is_real[number])
        return tuple(
            [
                (service.name, service.demand_ms)
                for service in services
                if service.spec.simulate.has_load or (is_real and wanted_runtime(service.spec) != "simulated")
            ]
        )

    def faulty_nodes(self, service: str, now_ms: int) -> Mask:
        """bool[nodes]: nodes that are degraded, that its update suspects, or on which the service has failed often."""
        found, nodes = self._tables.services.find(service), self._tables.nodes
        degraded = nodes.with_health("degraded")
        if found is None:
            return degraded
        if found.update is not None and found.update.is_active and found.update.suspect is not None:
            degraded = degraded | nodes.using(found.update.suspect.engine)
        return degraded | exit_history.faulty_nodes(found.history, found.template, now_ms, nodes.size)
