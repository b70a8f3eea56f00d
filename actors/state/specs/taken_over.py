"""How a spec records that Docker has its ports or its networks, and what conflicts with that.

Both only exist on one host, and so do the firewall rules that guard them, so such a service stays there. These
functions decide what log entries mean, so a change needs new rules (`state/rules.py`).
`docs/decisions/docker-networks.md` has the reasons.
"""

from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from .domains import list_own_ports
from .guarded_ports import list_guarded_ports
from .older_updates.update_defaults import why_runs_once
from .service import ServiceSpec, TakenOver, has_docker_networks, has_docker_ports
from .volumes import Owner, staying_mounts

RELEASE_PORTS = "`x-raftyard: {direct_ports: false}`"
KEEP_NETWORKS = "`x-raftyard: {docker_networks: true}`"
RELEASE_NETWORKS = "`x-raftyard: {docker_networks: false}`"
BEHIND_PROXY = "firewall rules in DOCKER-USER stop applying, and the service no longer sees its visitors' addresses"
"""The consequences of moving a port from Docker to Raftyard's proxy."""


def find_network_nodes(specs: Mapping[str, ServiceSpec], current: Collection[ServiceSpec]) -> tuple[str, ...]:
    """Return the nodes on which a stack has Docker's networks once these specs have replaced its `current` specs. The
    result is empty if the stack has Raftyard's networks. Only used under rules 17; later rules store the answer
    (`networking.py`)."""
    if leaves_docker_networks(specs):
        return ()
    holders = current or specs.values()
    return find_nodes(holders) if all(map(has_docker_networks, holders)) else ()


def leaves_docker_networks(specs: Mapping[str, ServiceSpec]) -> bool:
    """Check whether a deployment asks for our networks, or needs them and does not ask for Docker's."""
    stated = [_request_of(spec).networks for spec in specs.values()]
    return False in stated or (True not in stated and bool(why_needs_our_networks(specs)))


def why_needs_our_networks(specs: Mapping[str, ServiceSpec]) -> str:
    """Say what the user has asked for that Docker's networks cannot do. Empty if there is nothing."""
    needed = {name for spec in specs.values() for name in spec.depends_on}
    for name, spec in specs.items():
        if why := _why_needs_other_hosts(spec):
            return f"{name} {why}"
        # Traefik follows containers by itself. Other neighbours may remember the address of the old one.
        is_routed = any(label.startswith("traefik.") for label in spec.container_labels)
        has_neighbours = not is_routed and (name in needed or not spec.ports)
        # This is part of `apply`, so it keeps the rule that it has always had.
        if has_neighbours and spec.starts_first(spec.update) and not why_runs_once(spec, Owner(name)):
            return f"{name} starts first, so other services need an address that outlasts its containers"
    return ""


def with_taken_over(spec: ServiceSpec, taken_over: TakenOver | None) -> ServiceSpec:
    return replace(spec, placement=replace(spec.placement, taken_over=taken_over))


def request_networks(spec: ServiceSpec, *, of_docker: bool) -> ServiceSpec:
    """Let a spec state whether its stack keeps Docker's networks."""
    return with_taken_over(spec, replace(_request_of(spec), networks=of_docker))


def on_current_host(restored: ServiceSpec, current: ServiceSpec) -> ServiceSpec:
    """Keep a rollback from returning to a host that the cluster had before it was restored."""
    earlier, nodes = restored.placement.taken_over, find_nodes([current])
    return with_taken_over(restored, replace(earlier, nodes=nodes)) if earlier and nodes else restored


def find_conflict(name: str, spec: ServiceSpec, replicas: int) -> str:
    """Explain why a stored spec cannot have this number of replicas or one of its other settings. The remedy follows
    after a semicolon. Return an empty string if there is no conflict."""
    if has_docker_ports(spec) and (why := why_needs_proxy(spec, replicas)):
        return (
            f"{name} {why}, but Docker publishes its ports, as under Compose. Behind Raftyard's proxy, "
            f"{BEHIND_PROXY}; to accept that, add {RELEASE_PORTS} to the service"
        )
    if spec.placement.guarded and (why := why_needs_proxy(replace(spec, ports=(*list_guarded_ports(spec),)), replicas)):
        return (
            f"{name} {why}, but Docker has to publish its ports, because rules in DOCKER-USER have guarded them. "
            f"Behind Raftyard's proxy, {BEHIND_PROXY}; to accept that, add {RELEASE_PORTS} to the service"
        )
    if has_docker_networks(spec) and (why := _why_needs_other_hosts(spec)):
        return (
            f"{name} {why}, but its stack has Docker's networks, which end at one host; "
            f"deploy the stack with {RELEASE_NETWORKS} at the top level of its file"
        )
    return ""


def why_stays(spec: ServiceSpec) -> str:
    """Say what keeps a service on the host of its takeover or its firewall, and what ends that. Empty if nothing
    does."""
    reasons = []
    if has_docker_networks(spec):
        until = "until `raftyard up` extends them to all hosts, which `docker_networks: true` prevents"
        reasons.append(f"its stack has Docker's networks there, {until}")
    if has_docker_ports(spec):
        reasons.append(f"Docker publishes its ports there, until it has {RELEASE_PORTS}")
    elif spec.placement.guarded:
        reasons.append(f"firewall rules in DOCKER-USER guard its ports there, until it has {RELEASE_PORTS}")
    return ", and ".join(reasons)


def why_needs_proxy(spec: ServiceSpec, replicas: int) -> str:
    """Say why Docker cannot publish all ports of a service on one host. Empty if it can."""
    ports = list_own_ports(spec)
    if any(port.proxy_protocol for port in ports):
        return "would use the PROXY protocol"
    if ports and (why := _why_needs_other_hosts(spec)):
        return why
    if not any(port.published for port in ports):
        return ""  # Docker selects another port for each container.
    if spec.autoscale is not None and spec.autoscale.max > 1:
        return "would be autoscaled"
    if replicas > 1:
        return f"would have {replicas} replicas"
    return "would start first" if spec.starts_first(spec.update) or spec.starts_first(spec.rollback) else ""


def _why_needs_other_hosts(spec: ServiceSpec) -> str:
    if spec.standbys:
        return "would have standbys"
    return "would have copies" if spec.copies > 1 and staying_mounts(spec.volumes) else ""


def _request_of(spec: ServiceSpec) -> TakenOver:
    return spec.placement.taken_over or TakenOver()


def find_nodes(specs: Iterable[ServiceSpec]) -> tuple[str, ...]:
    """Return the nodes of the first of these specs that has any."""
    return next(filter(None, [_request_of(spec).nodes for spec in specs]), ())
