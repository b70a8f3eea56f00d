"""Finds hosts that were admitted, but have no node. A host adds its first node itself, once it reaches the leader."""

from ...messages import LeaderView
from ...problems.kinds import problem
from ...responses import ProblemView
from ...transport.interface import split
from ..base.part import Part, PartContext

PATIENCE_S = 20.0
"""How long joining and leaving may take."""


class HostsWithoutNodes(Part):
    """Watches for hosts that have no node. It only acts in cluster 0, because only its views list hosts."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._since_s: dict[str, float] = {}

    def viewed(self, view: LeaderView) -> None:
        table, now_s = self._directory.hosts, self._door.context.now()
        with_nodes = {table.host_of(spec) for spec in view.nodes}
        self._since_s = {
            host.id: self._since_s.get(host.id, now_s)
            for host in view.hosts.all
            if host.id not in with_nodes and not table.nodes_of(host.id)
        }

    def list_problems(self) -> list[ProblemView]:
        """Name each such host, with the addresses that it has to reach."""
        hosts, now_s = self._directory.hosts.hosts.all, self._door.context.now()
        addresses = ", ".join([host.address for host in hosts if host.id not in self._since_s])
        return [
            problem("host-without-node", host=split(host.address)[0], id=host.id, addresses=addresses)
            for host in hosts
            if now_s - self._since_s.get(host.id, now_s) >= PATIENCE_S
        ]
