"""Shows the published ports of a service, each with its real address and its publisher."""

from ...state.specs.domains import list_own_ports
from ...state.specs.network_limits import find_binding, is_isolated
from ...state.specs.service import ServiceSpec, wanted_runtime
lazy from ...responses import PublishedPortView

ALL_ADDRESSES = ("", "0.0.0.0", "::")


def list_published_ports(spec: ServiceSpec, stack: str, published_at: str) -> list[PublishedPortView]:
    """List the ports of a stored spec. `published_at` is the host's address for ports without one."""
    views = []
    for port in list_own_ports(spec):
        view: PublishedPortView = {
            "address": port.host_ip or published_at or "0.0.0.0",
            "published": port.published,
            "target": port.target or port.published,
            "protocol": port.protocol,
            "publisher": "proxy",
        }
        if port.mode == "host" and (wanted_runtime(spec) == "process" or spec.network_mode == "host"):
            view["publisher"] = "process"
            view["address"] = "0.0.0.0"  # The program chooses it, so assume the widest.
        elif port.mode == "host":
            view["publisher"] = "docker"
            if not port.host_ip and published_at in ALL_ADDRESSES:
                view["address"] = find_binding(spec, stack) or "0.0.0.0"
            if is_isolated(spec):
                view["is_closed"] = True
        views.append(view)
    return views


def describe_port(port: PublishedPortView) -> str:
    """Write a port as `docker ps` does, with its publisher: `0.0.0.0:8080->80/tcp (proxy)`."""
    inside = f"{port['target']}/{port['protocol']}"
    if port.get("is_closed"):
        return f"{inside} (closed)"
    address = f"[{port['address']}]" if ":" in port["address"] else port["address"]
    publisher = "Docker" if port["publisher"] == "docker" else port["publisher"]
    return f"{address}:{port['published'] or 'any'}->{inside} ({publisher})"
