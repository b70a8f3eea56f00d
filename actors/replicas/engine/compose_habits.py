"""Gets along with users who type the commands of Docker and Compose."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from ...ingress.ports.proxy_interface import PortKey, PublishedPort, ServiceRanks, port_key
from ...ingress.ports.rival_ports import forward_to_rival
from ...runtimes.interface import ComposeRival, DesiredReplica, ObservedReplica, Runtime
from ...runtimes.resource_names import compose_name
from ..engine_messages import CallResult
from ..engine_part import EngineCore


class ComposeHabits:
    """Part of an Engine. It only concerns stacks whose containers are like Compose's."""

    def __init__(self, engine: EngineCore) -> None:
        self._engine = engine
        self._table = engine.table

    def assigned(self) -> None:
        """Tell the runtime for which stacks it has to look for containers of Compose."""
        wanted = self._table.wanted.values()
        self._engine.runtime.compose_stacks = frozenset([one.stack for one in wanted if compose_name(one)])

    def find_rival(self, wanted: DesiredReplica) -> ComposeRival | None:
        """Return the container with which Docker Compose runs the service of a replica, if it does."""
        return self._engine.runtime.rivals.get(wanted.service) if compose_name(wanted) else None

    def check_start(self, wanted: DesiredReplica, kept: ObservedReplica | None, then: Callable[[bool], None]) -> None:
        """Pass on whether a replica may start. `kept` is the container that it would get."""

        def decide(result: CallResult[bool]) -> None:
            then(result.value is True)

        if kept is not None and kept.state == "running":
            then(True)
        elif self.find_rival(wanted) is not None:
            then(False)
        elif not wanted.is_stopped:
            then(True)
        elif kept is not None and wanted.like_compose is not None and wanted.like_compose.starts_at_boot:
            self._engine.calls.run(Runtime.was_interrupted, kept.id, lane="call", then=decide)
        else:
            then(False)

    def yields_ports(self, wanted: DesiredReplica) -> bool:
        """Check whether the ports of a replica have to be free for Compose. That creates its container before it stops
        ours, and starts it at once afterwards."""
        rival, current = self.find_rival(wanted), self._table.tracked[wanted.key].current
        if current is not None and current.state == "running":
            return rival is not None and not rival.is_running
        return rival is not None or wanted.is_stopped

    def list_rival_ports(self, wanted: Iterable[DesiredReplica], ranks: ServiceRanks) -> tuple[PublishedPort, ...]:
        """List the ports through which the domains of these replicas reach the containers of Compose."""
        ports: dict[PortKey, PublishedPort] = {}
        for one in wanted if self._engine.runtime.rivals else ():
            if (rival := self.find_rival(one)) is not None and self.yields_ports(one):
                ports |= {port_key(port): port for port in forward_to_rival(one, rival, ranks)}
        return tuple(ports.values())
