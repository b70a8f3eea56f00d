"""Leaves the ports for HTTP and HTTPS to another proxy that owns them, even while that proxy is not running.

If the proxy is a service, the log shows its claim, which ends soon after the ports are removed from its spec. Any other
program is only ever seen as a listener, so its claim lasts until an administrator ends it.
"""

import errno
import os
import socket
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from shlex import quote

import msgspec

from ...portable.sockets import allow_quick_restart
from ...state.specs.domains import PortClaim, Site
from ...storage.durable_files import replace_file
from .haproxy_config import WebAddresses

FREE_S = 120.0
"""For how long a stack keeps the ports after it was removed, as between `down` and `up`."""
_HELD_S = 9.0
"""How long another program must listen before it is recorded as the owner, even if no domain needs the ports."""
Claims = Mapping[str, tuple[PortClaim, ...]]
Sites = Mapping[str, tuple[Site, ...]]
"""The sites of each cluster. The claims are by cluster, too."""
_ALL_ADDRESSES = ("", "0.0.0.0", "::")


class PortOwner(msgspec.Struct, frozen=True, kw_only=True):
    """The other owner of one of the web server's ports. `problem` says why domains are not served, followed by a
    semicolon and advice."""

    port: int
    problem: str
    cluster: str = ""
    stack: str = ""
    """The cluster and the stack of the owning service. For a service without a stack, `stack` is the service's name.
    Both are empty if the owner is another program."""
    is_away: bool = False
    """Whether the owner is only remembered, and nothing listens at the moment."""


def find_claimant(claims: Claims, ports: Collection[int], address: str, published_at: str) -> PortOwner | None:
    """Find a service that publishes one of these ports at this address, whether or not it runs."""
    for cluster, claimed in sorted(claims.items()):
        for claim in claimed:
            host = claim.host_ip or published_at
            is_same_address = host == address or host in _ALL_ADDRESSES or address in _ALL_ADDRESSES
            for port in [port for port in ports if is_same_address and port in claim.ports]:
                advice = "have that service route the domain instead, remove the port from it, or set WEB_PORTS"
                problem = f"port {port} is published by {claim.service}; {advice}"
                return PortOwner(port=port, problem=problem, cluster=cluster, stack=claim.stack or claim.service)
    return None


class TakenPorts:
    """Remembers the owner across reboots, after which the web server may be the first to start. The file `marker`
    exists while the ports belong to others: it names a cluster and a stack, or is empty for another program.
    `replica_ports` returns the ports that the engine publishes for replicas. Methods raise OSError."""

    def __init__(self, marker: Path, addresses: WebAddresses, replica_ports: Callable[[], Collection[int]]) -> None:
        self._marker = marker
        self._own_marker = marker.with_name("web-ports-used")
        self._past_marker = marker.with_name("web-ports-were-taken")
        self._release = f"`sudo rm {quote(str(marker))}`"
        self._addresses = addresses
        self._replica_ports = replica_ports
        self._taken_since_s: float | None = None
        self._unclaimed_since_s: float | None = None

    def note_serving(self, is_serving: bool) -> None:
        """Record whether the web server has the ports, so that a later claim does not win them at a reboot."""
        self._taken_since_s = None
        if not is_serving:
            self._own_marker.unlink(missing_ok=True)
        elif not self._own_marker.exists():
            replace_file(self._own_marker, b"")

    def has_owner(self) -> bool:
        """Check whether the ports are recorded as somebody else's."""
        return os.path.exists(self._marker)

    def has_had_owner(self) -> bool:
        """Check whether the ports were ever recorded as somebody else's."""
        return os.path.exists(self._past_marker)

    def find_owner(
        self, now_s: float, claimant: PortOwner | None, sites: Sites, proxy_ports: Collection[int], *, is_idle: bool
    ) -> PortOwner | None:
        """Find and record who owns the ports while the web server is not running. `claimant` is the service that
        publishes one of them, if any. `is_idle` means that nothing depends on the answer yet."""
        taken = self._find_taken()
        taken_since_s = self._taken_since_s
        self._taken_since_s = None
        was_ours = self._own_marker.exists()
        if taken is None and was_ours:
            return None
        if claimant is not None:
            self._record_owner(f"{claimant.cluster} {claimant.stack}")
            return claimant
        if taken is None or taken in proxy_ports or taken in self._replica_ports():  # We are about to close ours.
            return self._recall_owner(now_s, sites)
        self._taken_since_s = now_s if taken_since_s is None else taken_since_s
        # If the ports were ours, the listener may be a web server that has lost its control socket, and is ending.
        if not (is_idle or was_ours) or now_s >= self._taken_since_s + _HELD_S:
            self._record_owner("")
        advice = f"have it route the domain instead, set WEB_PORTS, or stop it and run {self._release}"
        return PortOwner(port=taken, problem=f"port {taken} is in use by another program; {advice}")

    def _recall_owner(self, now_s: float, sites: Sites) -> PortOwner | None:
        recorded = self._read_marker()
        port = self._addresses.http_port
        if recorded is None:
            return None
        cluster, _, stack = recorded.partition(" ")
        what = f"used port {port} or {self._addresses.https_port}"
        if not cluster:
            problem = f"the program that {what} may be restarting; if it is gone permanently, run {self._release}"
            return PortOwner(port=port, problem=problem, is_away=True)
        if self._unclaimed_since_s is None:
            self._unclaimed_since_s = now_s
        has_domains_instead = any(f"{site.service}_".startswith(f"{stack}_") for site in sites.get(cluster, ()))
        if has_domains_instead or now_s >= self._unclaimed_since_s + FREE_S:
            self._marker.unlink(missing_ok=True)
            return None
        advice = f"Raftyard takes these ports after {FREE_S / 60:g} minutes, or after {self._release}"
        problem = f"{stack}, which {what}, may be about to return; {advice}"
        return PortOwner(port=port, problem=problem, cluster=cluster, stack=stack, is_away=True)

    def _find_taken(self) -> int | None:
        ports = (self._addresses.http_port, self._addresses.https_port)
        hosts = self._addresses.hosts
        return next((port for port in ports for host in hosts if _bind_error(host, port) == errno.EADDRINUSE), None)

    def _read_marker(self) -> str | None:
        try:
            return self._marker.read_text(encoding="utf-8", errors="replace").strip()
        except FileNotFoundError:
            return None

    def _record_owner(self, owner: str) -> None:
        self._unclaimed_since_s = None
        if self._read_marker() != owner:
            replace_file(self._marker, owner.encode())
        if not self.has_had_owner():
            replace_file(self._past_marker, b"")
        self._own_marker.unlink(missing_ok=True)


def closed_addresses(addresses: WebAddresses) -> list[str]:
    """List the addresses at which nobody listens. Unlike a request, this depends on neither load nor firewalls."""
    ports = addresses.http_port, addresses.https_port
    return [f"{host} port {port}" for host in addresses.hosts for port in ports if not _bind_error(host, port)]


def _bind_error(host: str, port: int) -> int | None:
    """Try to bind an address, and return the error number, or None on success. EADDRINUSE means that there is a
    listener. The probe never listens, so it cannot keep a proxy from starting."""
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        allow_quick_restart(probe)
        if ":" in host:
            probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        try:
            probe.bind((host, port))
        except OSError as error:
            return error.errno
    return None
