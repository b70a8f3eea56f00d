"""Decides who publishes a port: Docker, if the stored port has `mode: host`, and otherwise our proxy.

The first of these settings that is present decides:

1. The port's own `mode: host`, which a port also gets if a firewall guards it (`guarded_ports.py`).
2. The service's `direct_ports`, stated or stored.
3. The stack's default: Docker after a takeover or `docker_networks: true` (`networking.py`), and otherwise the proxy.

Deployments, patches, rollbacks and plans all call `assign_publishers`. It decides what log entries mean, so a change
needs new rules (`state/rules.py`). `docs/decisions/docker-networks.md` has the reasons.
"""

from typing import Literal, NamedTuple

from msgspec.structs import replace

from .direct_ports import has_direct_ports, with_direct_ports, with_direct_ports_of, with_host_ports
from .domains import is_for_domain, list_own_ports, with_ports
from .service import ServiceSpec, TakenOver, has_docker_networks, has_docker_ports
from .taken_over import find_nodes, why_needs_proxy, with_taken_over

DockerPorts = Literal["all", "public", "none"]
"""Which ports Docker publishes, in addition to ports with `mode: host`.

all: as under Compose. The service stays on its host, and what needs the proxy is refused (`find_conflict`).
public: the fixed ones that other machines reach. The parser does this for a stated `direct_ports: true`.
"""


class StackDefaults(NamedTuple):
    """The nodes on which a stack has Docker's networks, and those on which Docker publishes its ports by default.
    `network_nodes` is None if a service changes alone, which cannot change the networks of its stack."""

    network_nodes: tuple[str, ...] | None = None
    port_nodes: tuple[str, ...] = ()


NO_DEFAULTS = StackDefaults()


def choose_docker_ports(
    spec: ServiceSpec, before: ServiceSpec | None, removed: ServiceSpec | None, replicas: int, stack: StackDefaults
) -> DockerPorts:
    """Decide which ports Docker publishes, for a spec that replaces `before`, or whose service returns after it was
    `removed`."""
    former = before or removed
    if spec.direct_ports is False:
        return "none"
    if stack.port_nodes and _follows_default(spec, former or ServiceSpec(), replicas):
        return "all"
    if _stays_with_docker(spec, former, replicas, stack):
        return "all"
    # In other stacks, a choice that the file does not repeat ends when the service needs the proxy. That is a danger.
    if before is not None and has_direct_ports(before) and not needs_load_balancing(spec, replicas):
        return "public"
    return "none"


def _follows_default(spec: ServiceSpec, former: ServiceSpec, replicas: int) -> bool:
    """Check whether the stack's default keeps a port from going to the proxy."""
    ports = list_own_ports(spec)
    if not ports:
        return False
    if has_direct_ports(former) and list_own_ports(former):
        return not has_direct_ports(spec) and needs_load_balancing(spec, replicas)
    if spec.direct_ports:
        return True
    return any(port.mode == "ingress" for port in ports) and not has_left_docker(former)


def _stays_with_docker(spec: ServiceSpec, former: ServiceSpec | None, replicas: int, stack: StackDefaults) -> bool:
    """Check from the specs alone whether Docker keeps publishing the ports. Rollbacks of single services, and log
    entries under rules 17, have nothing else to go by."""
    if not (stack.network_nodes or find_nodes([spec, former or spec])):
        return False
    if has_docker_ports(former or spec):
        return True
    has_chosen = former is not None and (former.direct_ports is False or list_own_ports(former))
    is_new = stack.network_nodes and list_own_ports(spec) and not has_chosen
    return bool(has_docker_ports(spec) or is_new) and not why_needs_proxy(spec, replicas)


def has_left_docker(stored: ServiceSpec) -> bool:
    """Check for a stored `direct_ports: false`. Rules 17 only stored its result."""
    return stored.direct_ports is False or any(port.mode == "ingress" for port in list_own_ports(stored))


def needs_load_balancing(spec: ServiceSpec, replicas: int) -> bool:
    """Check whether several replicas may run at the same time, or the proxy has other work to do for their ports."""
    return (
        replicas > 1
        or spec.mode != "replicated"
        or "start-first" in (spec.update.order, spec.rollback.order)
        or bool(spec.autoscale or spec.domains or spec.standbys or spec.network_mode)
        or any(port.proxy_protocol for port in spec.ports)
    )


def assign_publishers(
    spec: ServiceSpec, before: ServiceSpec | None, removed: ServiceSpec | None, replicas: int, stack: StackDefaults
) -> ServiceSpec:
    """Return the spec as it is stored: with the mode of each port, and with what the next decision needs."""
    former = before or removed or ServiceSpec()
    if stack.network_nodes is None:
        stack = stack._replace(network_nodes=find_nodes([former]) if has_docker_networks(former) else ())
    choice = choose_docker_ports(spec, before, removed, replicas, stack)
    if choice == "all" or stack.network_nodes or spec.placement.taken_over or former.placement.taken_over:
        # A removed service may name a host that the stack has left since.
        nodes = find_nodes([spec, before or spec]) or stack.port_nodes or find_nodes([former]) or stack.network_nodes
        kept = TakenOver(nodes=nodes or (), ports=choice == "all", networks=True if stack.network_nodes else None)
        spec = _leave_to_docker(spec, kept)
    if choice == "public":
        spec = with_host_ports(spec)
    if spec.direct_ports is False or (former.direct_ports is False and choice == "none" and not spec.direct_ports):
        # In other stacks, it is the default.
        return with_direct_ports(spec, False if stack.port_nodes else None)
    was_direct = before is not None and has_direct_ports(before)
    if was_direct and (has_direct_ports(spec) or not needs_load_balancing(spec, replicas)):
        return with_direct_ports_of(spec, former)
    return spec


def _leave_to_docker(spec: ServiceSpec, kept: TakenOver) -> ServiceSpec:
    ports = list(spec.ports)
    if kept.ports:
        ports = [port if is_for_domain(port, spec) else replace(port, mode="host") for port in ports]
    elif has_docker_ports(spec):  # A stored spec was sent back, so these modes are not the user's.
        ports = [replace(port, mode="ingress") for port in ports]
    spec = with_taken_over(replace(spec, ports=tuple(ports)), kept if kept.ports or kept.networks else None)
    return with_ports(spec)
