"""Decides which new ports Docker has to publish, so that the firewalls of the hosts keep their effect.

Only one of two firewalls can apply to a port: DOCKER-USER if Docker publishes it, and INPUT if the proxy does.
"""

from collections.abc import Mapping
from typing import NamedTuple

from ...errors import Conflict
from ...state.specs.guarded_ports import name_port, with_guarded
from ...state.specs.network_limits import is_isolated
from ...state.specs.networking import KnownStack
from ...state.specs.service import GuardedPorts, HostPort, ServiceSpec, wanted_runtime
from ..loopback import is_loopback
from .firewall_rules import Guard, PortNumbers

CHOOSE_PUBLISHER = (
    "give the service `x-raftyard: {direct_ports: true}` for Docker and the rules in DOCKER-USER, or "
    "`x-raftyard: {direct_ports: false}` for Raftyard's proxy and the rules of ufw"
)

Firewalls = Mapping[tuple[str, ...], Mapping[PortNumbers, Guard]]
"""By the nodes of each host, what protects the ports there."""


class NewPort(NamedTuple):
    """A public port that the proxy would begin to serve. `last_mode` is the mode that it has or last had in its stack,
    and is empty if that is not known."""

    port: HostPort
    last_mode: str

    @property
    def numbers(self) -> PortNumbers:
        return self.port.published, self.port.target or self.port.published, self.port.protocol


def list_new_ports(name: str, spec: ServiceSpec, known: KnownStack, published_at: str) -> list[NewPort]:
    """List the ports that the proxy would begin to serve if this spec were stored. `published_at` is the address of
    ports without one."""
    can_be_dockers = wanted_runtime(spec) == "container" and spec.network_mode in ("", "bridge")
    if not can_be_dockers or is_isolated(spec) or spec.direct_ports is False:
        return []
    new_ports = []
    for port in _list_public(spec, published_at):
        mode = _find_mode(name, port, known.services, published_at)
        if port.mode == "ingress" and mode != "ingress":
            new_ports.append(NewPort(port, mode or _find_mode(name, port, known.removed, published_at)))
    return new_ports


def mark_guarded_ports(name: str, spec: ServiceSpec, ports: list[NewPort], firewalls: Firewalls) -> ServiceSpec:
    """Mark the new ports of a service that Docker has to publish, with the hosts that guard most of them. Raises
    Conflict if either publisher would open one of the ports."""
    nodes_by_ports: dict[tuple[str, ...], list[str]] = {}
    for nodes, guards in firewalls.items():
        names = [name_port(new.port) for new in ports if _needs_docker(name, new, guards[new.numbers])]
        nodes_by_ports.setdefault(tuple(names), []).extend(nodes)
    most = max(nodes_by_ports, key=len, default=())
    if not most:
        return spec
    stated = spec.placement.guarded or GuardedPorts()
    return with_guarded(spec, GuardedPorts(nodes=tuple(nodes_by_ports[most]), ports=(*stated.ports, *most)))


def _needs_docker(name: str, new: NewPort, guard: Guard) -> bool:
    if guard in ("none", "docker"):
        return guard == "docker"
    # Both firewalls restrict the port. Whichever has protected it so far keeps doing so.
    if new.last_mode:
        return new.last_mode == "host"
    if guard == "unclear":
        port = f"port {new.port.published or new.port.target}/{new.port.protocol} of {name}"
        raise Conflict(
            f"both DOCKER-USER and ufw or INPUT restrict {port}, but only one can apply", hint=CHOOSE_PUBLISHER
        )
    return False  # It is closed to strangers, and Docker would open it.


def _find_mode(name: str, port: HostPort, specs: Mapping[str, ServiceSpec], published_at: str) -> str:
    """Return the mode that a public port has in the last of these specs that has it. A fixed number identifies a port
    even if its service is renamed."""
    for other_name, spec in reversed([*specs.items()]):
        for other in _list_public(spec, published_at):
            is_same_target = (other_name, other.target) == (name, port.target)
            if (other.published, other.protocol) == (port.published, port.protocol) and (
                port.published or is_same_target
            ):
                return other.mode
    return ""


def _list_public(spec: ServiceSpec, published_at: str) -> list[HostPort]:
    return [port for port in spec.ports if not is_loopback(port.host_ip or published_at)]
