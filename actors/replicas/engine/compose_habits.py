"""Lets an Engine coexist with users who run Docker and Compose commands by hand."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping

from ...ingress.ports.proxy_interface import PortKey, PublishedPort, ServiceRanks, port_key
from ...ingress.ports.rival_ports import forward_to_rival
from ...runtimes.interface import ComposeRival, ComposeStray, DesiredReplica, ObservedReplica, Runtime
from ...runtimes.resource_names import compose_name
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls


class Held:
    """The verdict that a replica stays stopped because of what a user has done, or may have. No fault is reported."""


class ComposeHabits:
    """The part of an Engine that respects what users do with Docker and Compose. It only concerns stacks whose
    containers are like Compose's."""

    def __init__(self, table: ReplicaTable, calls: RuntimeCalls) -> None:
        self._table = table
        self._calls = calls
        self.services: Mapping[str, int] = {}
        """How many replicas of each service should run here under Compose's names. The runtime looks for their rivals:
        the containers with which Docker Compose runs the same services."""
        self._searched_services: Mapping[str, int] = {}
        """The services whose rivals the runtime looked for in the last list."""
        self.strays: tuple[ComposeStray, ...] = ()
        self._rivals: Mapping[str, ComposeRival] = {}

    def assigned(self) -> None:
        self.services = Counter(wanted.service for wanted in self._table.wanted.values() if compose_name(wanted))

    def listed(self, listing: Listing) -> None:
        self._searched_services = listing.compose_services
        self.strays = listing.strays
        self._rivals = listing.rivals

    def find_rival(self, wanted: DesiredReplica) -> ComposeRival | None:
        """Return the container with which Docker Compose runs the service of a replica, if it does."""
        return self._rivals.get(wanted.service) if compose_name(wanted) else None

    def check_start(
        self, wanted: DesiredReplica, kept: ObservedReplica | None, then: Callable[[Held | None], None]
    ) -> None:
        """Hold a replica back if Compose runs its service, or a user has stopped it. `kept` is the container that it
        would get."""

        def decide(result: CallResult[bool]) -> None:
            then(None if result.value is True else Held())

        if kept is not None and kept.state == "running":
            then(None)
        elif compose_name(wanted) and wanted.service not in self._searched_services:
            then(Held())  # The list was requested before the service was assigned. The next one has its rivals.
        elif self.find_rival(wanted) is not None:
            then(Held())
        elif not wanted.is_stopped:
            then(None)
        elif kept is not None and wanted.like_compose is not None and wanted.like_compose.starts_at_boot:
            self._calls.run(Runtime.was_interrupted, kept.id, lane="call", then=decide)
        else:
            then(Held())

    def yields_ports(self, wanted: DesiredReplica) -> bool:
        """Check whether the ports of a replica have to be released for Compose. Compose creates its container before it
        stops ours, and starts the new container immediately afterwards."""
        rival, current = self.find_rival(wanted), self._table.tracked[wanted.key].current
        if current is not None and current.state == "running":
            return rival is not None and not rival.is_running
        return rival is not None or wanted.is_stopped

    def list_rival_ports(self, wanted: Iterable[DesiredReplica], ranks: ServiceRanks) -> tuple[PublishedPort, ...]:
        """List the ports through which the domains of these replicas reach the containers of Compose."""
        if not self._rivals:
            return ()
        ports: dict[PortKey, PublishedPort] = {}
        for replica in wanted:
            if (rival := self.find_rival(replica)) is not None and self.yields_ports(replica):
                ports |= {port_key(port): port for port in forward_to_rival(replica, rival, ranks)}
        return tuple(ports.values())
