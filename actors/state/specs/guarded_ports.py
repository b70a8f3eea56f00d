"""Keeps the ports that a rule in DOCKER-USER guards with Docker, because that rule would not apply to the proxy.

The front door finds such ports, and marks them in `placement.guarded` (`frontdoor/services/firewalls.py`). These
functions decide what log entries mean, so a change needs new rules (`state/rules.py`).
"""

from msgspec.structs import replace

from .direct_ports import is_local
from .domains import with_ports
from .service import GuardedPorts, HostPort, ServiceSpec


def name_port(port: HostPort) -> str:
    """Name a port as `GuardedPorts.ports` does."""
    return f"{port.published}:{port.target or port.published}/{port.protocol}"


def list_guarded_ports(spec: ServiceSpec) -> list[HostPort]:
    guarded = spec.placement.guarded
    if guarded is None:
        return []
    return [port for port in spec.ports if name_port(port) in guarded.ports and not is_local(port)]


def with_guarded(spec: ServiceSpec, guarded: GuardedPorts | None) -> ServiceSpec:
    return replace(spec, placement=replace(spec.placement, guarded=guarded))


def keep_guarded_ports(spec: ServiceSpec, before: ServiceSpec | None) -> ServiceSpec:
    """Let Docker publish the ports that are marked in `spec`, and the ports that were guarded `before` and would now go
    to the proxy. `direct_ports: false` ends that."""
    former = None if before is None else before.placement.guarded
    mark = former or spec.placement.guarded
    if mark is None:
        return spec
    guarded = list_guarded_ports(spec)
    if spec.direct_ports is False:
        return with_guarded(_with_mode(spec, guarded, "ingress"), None)
    # A port that has `mode: host` without a mark is the user's own choice from now on.
    guarded += [port for port in list_guarded_ports(with_guarded(spec, former)) if port.mode == "ingress"]
    if not guarded:
        return with_guarded(spec, None)
    names = tuple(sorted({name_port(port) for port in guarded}))
    return with_ports(with_guarded(_with_mode(spec, guarded, "host"), replace(mark, ports=names)))


def _with_mode(spec: ServiceSpec, ports: list[HostPort], mode: str) -> ServiceSpec:
    return replace(spec, ports=tuple([replace(port, mode=mode) if port in ports else port for port in spec.ports]))
