"""Reports the other hosts that this one has no connection to, as its condition `peers`.

Whether such a host is down, or only the path to it is broken, is for the leader to say.
"""

from ...causes.stored import split_advice
from ...messages import LeaderView, Message
from ...messages.conditions import HOST_CONDITIONS, ProbeResult
from ...transport.interface import split
from ..base.part import Part, PartContext, handles

REPEAT_S = 2.0


class CheckPeers(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself at intervals, while the connection to any host is missing."""


class Peers(Part):
    """Watches the connections to other hosts, in the front door of cluster 0. While all hosts are connected, it has no
    timer."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._faults: dict[str, str] = {}
        """The current connection faults, by the IP address of the other host."""

    def viewed(self, view: LeaderView) -> None:
        self._check_unless_repeating()

    def host_lost(self, host: str) -> None:
        self._check_unless_repeating()

    def _check_unless_repeating(self) -> None:
        if not self._faults:
            self.check_peers(CheckPeers())

    @handles(CheckPeers)
    def check_peers(self, _: CheckPeers) -> None:
        """Report each current fault, and the end of each fault that is over."""
        table, context, before = self._directory.hosts, self._door.context, self._faults
        problems = table.problems()
        self._faults = {
            self._directory.machine_of(host.id)["host"]: _describe_fault(host.address, problems[host.id])
            for host in table.hosts.all
            if host.id in problems
        }
        if context.is_alive(HOST_CONDITIONS):
            for address in before | self._faults:
                result = ProbeResult(part="peers", subject=address, fault=self._faults.get(address, ""))
                context.send(HOST_CONDITIONS, result)
        if self._faults:
            context.after_aligned(REPEAT_S, CheckPeers())


def _describe_fault(address: str, problem: str) -> str:
    ip, port = split(address)
    return f"there is no connection to TCP port {port} of {ip} ({split_advice(problem)[0]})"
