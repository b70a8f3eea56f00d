"""Reads the parts of a file whose meaning depends on its stack: `docker_networks`, the bridge, pairs of ports, Traefik
labels, and networks that limit ports. `state/specs/port_publishers.py` then decides who publishes each port."""

from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec

from ...state.specs.domains import find_route, list_own_ports
from ...state.specs.networking import KnownStack
from ...state.specs.port_publishers import has_left_docker
from ...state.specs.service import Domain, ServiceSpec, TakenOver
from ...state.specs.taken_over import request_networks, with_taken_over
from ..domains import spelled_out
from .extensions import OURS
from .like_compose import Findings, read_docker_networks, read_findings
from .limited_ports import has_limited_ports, limit_ports, predates_limits
from .notes import Draft, Notes
from .values import is_off


class Destination(NamedTuple):
    """Where a file is deployed: the current state of its stack, the nodes of the host that reads the file, and the
    nodes of other hosts."""

    known: KnownStack
    here: tuple[str, ...]
    elsewhere: tuple[str, ...] = ()
    awaits_traefik: bool = False
    """Whether no other proxy has had the host's web ports yet, so that a Traefik may still come."""


class StatedNetworking(msgspec.Struct, kw_only=True):
    """What a file says about its networking, beyond its specs. Services have their names in the file."""

    docker_networks: bool | None = None
    asks_for_docker_ports: bool = False
    """Whether a service has `placement.taken_over.ports` without a takeover."""
    findings: Findings = Findings()
    bridged: set[str] = set()
    """The services that are in Docker's bridge if their stack has Docker's networking."""
    labelled: set[str] = set()
    """The services whose Traefik labels are domains in other stacks."""
    beside_traefik: set[str] = set()
    """The `labelled` services that join an external network, as they do to meet a Traefik outside of their stack."""
    limited: set[str] = set()
    """The services whose ports are bound to an address, or closed, by the settings of their networks."""


class NetworkingReader:
    """Reads the networking of one file. Without a `destination`, the file is read without knowledge of the cluster, as
    clients do. `services` maps the name of each service to its keys."""

    def __init__(
        self,
        stack: str,
        document: Mapping[str, object],
        services: Mapping[str, Mapping[str, Any]],
        destination: Destination | None,
        notes: Notes,
    ) -> None:
        self._stack = stack
        self._services = services
        self._destination = destination
        self._notes = notes
        self._known = destination.known if destination else KnownStack()
        is_takeover = any(self._find_ours(name, "placement", "taken_over", "nodes") for name in services)
        has_mark = any(self._find_ours(name, "placement", "taken_over", "ports") for name in services)
        self.stated = StatedNetworking(
            docker_networks=read_docker_networks(document),
            asks_for_docker_ports=has_mark and not is_takeover,
            findings=read_findings(document),
        )
        self._start = None if is_takeover else self._choose_start()
        if (is_takeover or self._start) and not self._known.services:
            self._known = KnownStack()
        self.is_dockers = is_takeover or bool(self._start or self._known.networking)
        """Whether the file is read as Compose reads it."""
        self._linked = {str(link).partition(":")[0] for keys in services.values() for link in _listed(keys, "links")}

    @property
    def starts_with_docker(self) -> bool:
        """Whether the stack begins as after a takeover, and so also gets containers like Compose's."""
        return self._start is not None

    def _choose_start(self) -> TakenOver | None:
        """If the stack should start out with Docker's networking on this host, return the settings that a takeover
        would request. Otherwise, return None."""
        if self._destination is None:
            return None
        known, here, elsewhere, _ = self._destination
        stored = known.networking
        has_host = stored is not None and not set(stored.nodes).isdisjoint((*here, *elsewhere))
        had_networks = stored is not None and stored.docker_networks
        if self.stated.docker_networks and not (had_networks and (has_host or known.services)):
            if not (known.services or elsewhere):
                return TakenOver(nodes=here, networks=True)
            if elsewhere:
                why = "Docker's networks end at one host, and this cluster has several"
            else:
                why = f"{self._stack} stays on Raftyard's networks; to leave them, run `raftyard down` first"
            self._notes.ignore(f"$.{OURS}.docker_networks", why)
        if not (known.services or has_host) and (stored or self.stated.asks_for_docker_ports):
            return TakenOver(nodes=here, networks=had_networks and not elsewhere)
        return None

    def keeps_pairs(self, name: str) -> bool:
        """Check whether Docker publishes all ports of a service, so that IPv4 and IPv6 each need their own."""
        stated = self._find_ours(name, "direct_ports")
        last = self._last_spec(name)
        if self._find_ours(name, "placement", "taken_over", "ports") is True:
            return not is_off(stated)
        if stated is None or name in self.stated.findings.proxies:
            return self.is_dockers and not (last and has_left_docker(last))
        return self.is_dockers and not is_off(stated)

    def keeps_bridge(self, name: str) -> bool:
        """Check whether a service stays in Docker's default bridge. A service that has links or is linked to does not,
        because it needs their names to resolve."""
        keys = self._services[name]
        if (stated := self._find_ours(name, "network_mode")) is not None:
            return stated == "bridge"
        if keys.get("network_mode") != "bridge" or keys.get("links") or name in self._linked:
            return False
        self.stated.bridged.add(name)
        if (last := self._last_spec(name)) and last.network_mode == "bridge":
            return True
        outside = self._known.networking.outside_bridge if self._known.networking else ()
        return self.is_dockers and f"{self._stack}_{name}" not in outside

    def select_domains(self, name: str, domains: list[Any], *, has_external_network: bool) -> list[Any]:
        """Select which of the domains in its labels a service gets. Under Compose, another proxy has read these
        labels, and may have kept the service private."""
        self.stated.labelled.add(name)
        if has_external_network:
            self.stated.beside_traefik.add(name)
        if not (self.is_dockers or self._awaits_traefik(name, domains)):
            return domains
        served: list[Any] = []
        new: list[Any] = []
        for domain in map(spelled_out, domains):
            (served if self._is_served(name, domain) else new).append(domain)
        if new:
            self._notes.add(f"$.services.{name}.labels", _explain_request([*served, *new]))
        return served

    def _awaits_traefik(self, name: str, domains: list[Any]) -> bool:
        """Check whether the labels of a service are meant for a Traefik that is not there yet. A service whose domains
        Raftyard already serves, perhaps under another name, keeps them."""
        if not (self._destination and self._destination.awaits_traefik and name in self.stated.beside_traefik):
            return False
        if (last := self._last_spec(name)) and last.domains:
            return False
        routes: list[Any] = [spelled_out(domain) for domain in domains]
        return not any(self._has_route(route["name"], route.get("path", "")) for route in routes)

    def _is_served(self, name: str, domain: Any) -> bool:
        """Check whether the stack got this domain and path from labels before its networking was recorded, and still
        serves them."""
        host, path = domain["name"], domain.get("path", "")
        if self._known.networking is None or host not in self._known.networking.older_domains:
            return False
        if (last := self._last_spec(name)) and find_route(last.domains, host, path):
            return True
        return self._has_route(host, path)

    def _has_route(self, host: str, path: str) -> bool:
        specs = (self._known.services or self._known.removed).values()
        return any((route.name, route.path) == (host, path) for spec in specs for route in spec.domains)

    def finish_spec(self, draft: Draft) -> ServiceSpec:
        """Build the final spec of a service, as it is submitted to the state. Raises InvalidCall."""
        name = draft.name.removeprefix(f"{self._stack}_")
        if name in self.stated.findings.proxies:
            draft.fields.pop("direct_ports", None)
        spec = draft.spec()
        closes = self._find_ours(name, "ports") is None
        if has_limited_ports(spec, self._stack, closes=closes):
            self.stated.limited.add(name)
            if self._destination and not predates_limits(spec, self._last_spec(name), self._stack):
                spec = limit_ports(draft, spec, self._notes)
        if self._start is not None:
            has_ports = bool(list_own_ports(spec)) and spec.direct_ports is not False
            spec = with_taken_over(spec, msgspec.structs.replace(self._start, ports=has_ports))
        mark = spec.placement.taken_over or TakenOver()
        if self.stated.docker_networks is None or mark.networks is False:  # A `true` may be impossible here.
            return spec
        return request_networks(spec, of_docker=self.stated.docker_networks)

    def _last_spec(self, name: str) -> ServiceSpec | None:
        return self._known.last_spec(f"{self._stack}_{name}")

    def _find_ours(self, name: str, *keys: str) -> object:
        """Return a value below the service's `x-raftyard`, or None."""
        value = self._services.get(name, {}).get(OURS)
        for key in keys:
            value = value.get(key) if isinstance(value, Mapping) else None
        return value


def _listed(keys: Mapping[str, Any], key: str) -> list[Any]:
    return keys[key] if isinstance(keys.get(key), list) else []


def _explain_request(domains: list[Any]) -> str:
    """Explain how to request these domains. The suggested line has all settings of the routers, so that following it
    drops no guard."""
    defaults = msgspec.structs.asdict(Domain(name=""))
    shown = []
    for domain in domains:
        settings = {key: value for key, value in domain.items() if value and value != defaults.get(key)}
        if "password" in settings:
            settings["password"] = ["…"]
        shown.append(settings if len(settings) > 1 else domain["name"])
    line = msgspec.json.format(msgspec.json.encode(shown), indent=0).decode()
    passwords = ", with the users of its basicauth for …" if any(domain.get("password") for domain in domains) else ""
    return (
        "left to Traefik, and gives this stack no new domains. To have Raftyard serve them, also to other machines, "
        f"add `{OURS}: {{domains: {line}}}` to the service{passwords}"
    )
