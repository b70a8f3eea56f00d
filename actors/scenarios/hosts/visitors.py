"""What visitors of simulated hosts are served, judged by web servers, proxies and engines instead of by the log."""

from ...ingress.domains.web_server import Route
from ...ingress.ports.proxy_interface import PortKey
from ...ingress.simulated_daemon import SimulatedDaemon
from .group import SimulatedHosts
from .machine import SimulatedHost


def is_service_served(hosts: SimulatedHosts, service: str, visited: list[SimulatedHost]) -> bool:
    """Check whether each of these hosts reaches a replica that has finished starting."""
    serving = [host.id for host in hosts.hosts if host.engine.list_ready(service, hosts.now_ns)]
    return bool(visited) and all(any(hosts.connects_replicas(host.id, id) for id in serving) for host in visited)


def is_domain_served(hosts: SimulatedHosts, domain: str, visited: list[SimulatedHost]) -> bool:
    """Check whether these hosts answer requests for a domain, which may have a path. If a host refuses connections, for
    example while it is starting, browsers try another host."""
    listening = [host for host in visited if host.web_server.is_running()]
    return bool(listening) and all(_answers_request(hosts, host, domain) for host in listening)


def _answers_request(hosts: SimulatedHosts, host: SimulatedHost, domain: str) -> bool:
    route = _find_route(host, domain)
    if route is None or host.is_isolated or not _works(host.web_server):
        return False
    if route.settings is not None and route.settings.redirect:
        return True
    port = host.proxy.find_port(route.port)
    if port is None or not _works(host.proxy):
        return False
    gates = [gate.host for gate in host.proxy.elsewhere.get(port, ())]
    others = [other for other in hosts.hosts if other.address in gates and hosts.network.reaches(host.id, other.id)]
    return any(_has_ready_backend(candidate, port, hosts.now_ns) for candidate in (host, *others))


def _find_route(host: SimulatedHost, domain: str) -> Route | None:
    return next((route for route in host.web_server.routes if route.domain + route.path == domain), None)


def _has_ready_backend(host: SimulatedHost, port: PortKey, now_ns: int) -> bool:
    backends = host.proxy.served.get(port, ()) if _works(host.proxy) else ()
    ready = [number for replica in host.engine.list_ready(port[1], now_ns) for _, number in replica.ports]
    return any(backend.port in ready for backend in backends)


def _works(program: SimulatedDaemon) -> bool:
    return not program.is_away and not program.is_frozen
