"""Collects the facts for the health URL, and leaves the answer with the web server, which outlives this program."""

from collections.abc import Callable, Sequence
from contextlib import suppress

from ...other_hosts.host_table import HostTable
from ...transport.interface import split
from ..ports.proxy_interface import PortsOpen, gate_port
from .readiness import DRAINED, STARTING, HostFacts, LostHost, Readiness, judge_host
from .web_server import Route, WebServer, WebServerAway

MAX_STARTING_S = 15.0
"""How long a new web server waits for the ports of its routes. A service without replicas never gets one."""
ASK_LOST_S = 5.0
"""How often lost hosts are probed. The first probe also waits this long, so that they can update their answers."""
_PARTS = ("proxy", "routes", "haproxy")

AskLostHosts = Callable[[Sequence[tuple[str, int]]], tuple[LostHost, ...]]


class ReadinessWatch:
    """Keeps the answer of the health URL up to date. It is part of the DomainPublisher, which sets `drained`."""

    def __init__(self, server: WebServer, hosts: HostTable, ask_lost_hosts: AskLostHosts | None) -> None:
        self._server = server
        self._hosts = hosts
        self._ask_lost_hosts = ask_lost_hosts
        self.drained: tuple[str, ...] | None = None
        """The IDs of drained hosts. None until there has been a leader."""
        self._pulse: int | None = None
        self._served_here: tuple[int, ...] | None = None
        self._starting_until_s: float | None = None
        self._lost: tuple[LostHost, ...] = ()
        self._ask_at_s: float | None = None
        self._settled_basis: object = None
        """The facts from which the current answer follows, unless time alone can change that answer."""

    def note_ports(self, ports: PortsOpen) -> None:
        """Record the proxy's ports. While the proxy restarts, its last pulse port is kept, so that the health URL fails
        in the meantime."""
        self._served_here = ports.served_here
        if ports.pulse or not ports.ports:
            self._pulse = ports.pulse

    def update_answer(self, routes: Sequence[Route], now_s: float) -> None:
        """Tell the web server what the health URL should answer. Facts that are not known yet after a restart keep
        their previous values."""
        if not routes:
            return
        before = self._server.readiness()
        table = self._hosts
        connected = table.connected
        basis = routes, before, table.hosts, connected, table.conditions, self.drained, self._pulse, self._served_here
        if basis == self._settled_basis:
            return
        ports = [route.port for route in routes if route.settings is None or not route.settings.redirect]
        voters = [host.id for host in table.hosts.all if not host.is_worker and host.id != table.me]
        heard = [host for host in voters if host in connected]
        has_majority = 2 * (1 + len(heard)) > 1 + len(voters)
        self._find_lost_hosts(now_s, has_majority=has_majority)
        here = self._served_here
        facts = HostFacts(
            is_starting=self._is_starting(now_s, lacks_ports=before.answer == STARTING and not all(ports)),
            is_drained=before.answer == DRAINED if self.drained is None else table.me in self.drained,
            faulty_parts=self._faulty_parts(table.me),
            has_substitute=any(host not in (self.drained or ()) and not self._faulty_parts(host) for host in heard),
            has_majority=has_majority,
            has_replicas=bool(connected) or here is None or not ports or any(port in here for port in ports),
            lost=self._lost,
        )
        readiness = Readiness(judge_host(facts), before.pulse if self._pulse is None else self._pulse)
        self._settled_basis = basis if readiness == before and has_majority and not facts.is_starting else None
        if readiness != before:
            with suppress(WebServerAway, OSError):  # The DomainPublisher reports these faults.
                self._server.set_readiness(readiness)

    def _faulty_parts(self, host: str) -> tuple[str, ...]:
        return tuple([condition.part for condition in self._hosts.conditions.get(host, ()) if condition.part in _PARTS])

    def _is_starting(self, now_s: float, *, lacks_ports: bool) -> bool:
        self._starting_until_s = (self._starting_until_s or now_s + MAX_STARTING_S) if lacks_ports else None
        return self._starting_until_s is not None and now_s < self._starting_until_s

    def _find_lost_hosts(self, now_s: float, *, has_majority: bool) -> None:
        if has_majority or self._ask_lost_hosts is None:
            self._lost = ()
            self._ask_at_s = None
        elif self._ask_at_s is None:
            self._ask_at_s = now_s + ASK_LOST_S
        elif now_s >= self._ask_at_s:
            table = self._hosts
            away = self._hosts.problems()
            lost = [host.address for host in table.hosts.all if host.id in away]
            gates = [(ip, gate_port(split(address)[1])) for address in lost for ip in table.routes.all_ips_of(address)]
            self._lost = self._ask_lost_hosts(gates)
            self._ask_at_s = now_s + ASK_LOST_S
