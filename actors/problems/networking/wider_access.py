"""Lists the dangers of a change that lets more visitors reach a service, or makes it trust them."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from ipaddress import IPv4Network

from msgspec.structs import replace

from ...responses import Danger
from ...state.specs.containers import Network, name_in_stack
from ...state.specs.domains import list_own_ports
from ...state.specs.network_limits import find_binding, is_isolated, list_own_networks
from ...state.specs.service import (
    HostPort,
    ServiceSpec,
    has_docker_networks,
    has_docker_ports,
    has_imposed_ports,
    wanted_runtime,
)
from ...state.specs.taken_over import BEHIND_PROXY
from ..loopback import is_loopback
from .trusted_ranges import find_ranges, list_settings

Specs = Mapping[str, ServiceSpec]
Effect = tuple[str, str]
_DOCKER_RANGE = "172.16.0.0/12"


class AccessComparison:
    """Compares the stored specs of a stack `before` and `after` a change. `our_range` has the addresses of our
    networks, and `mounted` has (service, path, range) for the ranges in mounted files."""

    def __init__(
        self, stack: str, before: Specs, after: Specs, our_range: str, mounted: Sequence[tuple[str, str, str]] = ()
    ) -> None:
        self._stack, self._before, self._after = stack, before, after
        self._our_range, self._mounted = our_range, mounted

    def list_dangers(self) -> Iterator[Danger]:
        for name, spec in self._after.items():
            old = self._before.get(name)
            if spec.ports and spec != old:
                effects = [*self._compare_ports(name, spec, old), *self._compare_visitors(name, spec, old)]
                for kind, sentence in dict.fromkeys(effects):
                    yield Danger(kind=kind, service=name, sentence=sentence)

    def list_new_ports(self) -> Iterator[Danger]:
        """List the ports that open, and that no service has now. Only a rollback can open a port without the user
        asking for it."""
        for name, spec in self._after.items():
            old = self._before.get(name)
            # Without a fixed number, a port can only be recognised by its service and its target.
            unnumbered = [_target_of(port) for port in list_own_ports(old) if not port.published] if old else []
            for port in list_own_ports(spec):
                is_known = _number_of(port) in self._earlier_ports if port.published else _target_of(port) in unnumbered
                if is_known or _is_closed(port, spec):
                    continue
                opens = f"Port {port.published or port.target}/{port.protocol} of {name} opens again"
                if is_loopback(self._address_of(port, spec)):
                    yield Danger(kind="local-port-opened", service=name, sentence=f"{opens}, to its own host only.")
                else:
                    yield Danger(kind="port-opened", service=name, sentence=f"{opens}.")

    def _compare_ports(self, name: str, spec: ServiceSpec, old: ServiceSpec | None) -> Iterator[Effect]:
        ports = [port for port in list_own_ports(spec) if not _is_closed(port, spec)]
        moved = f"The ports of {name} move from Docker to Raftyard's proxy: {BEHIND_PROXY}."
        if old and has_docker_ports(old) and list_own_ports(old) and any(port.mode == "ingress" for port in ports):
            yield "direct-ports-removed", moved
        if ports and self._were_closed(ports, old):
            yield "port-opened", f"The ports of {name} open, which its internal networks have kept closed."
        if old and has_imposed_ports(old) and spec.domains and not old.domains:
            yield "port-opened", f"Firewall rules in DOCKER-USER do not apply to visitors of the new domain of {name}."
        own_ports: dict[tuple[int, str], list[tuple[str, str]]] = {}
        if old:
            for port in list_own_ports(old):
                own_ports.setdefault(_target_of(port), []).append((port.mode, self._address_of(port, old)))
        for port in ports:
            address = self._address_of(port, spec)
            # The service's own past counts first, because after a swap, its number belonged to another service.
            earlier = own_ports.get(_target_of(port)) or self._earlier_ports.get(_number_of(port))
            if earlier is None or is_loopback(address):
                continue
            modes = {mode for mode, _ in earlier}
            if port.mode == "ingress" and "ingress" not in modes:
                yield "direct-ports-removed", moved
            elif port.mode not in modes:
                yield "port-opened", f"The ports of {name} move from Raftyard's proxy to Docker, which bypasses ufw."
            for past in (earlier, self._earlier_ports.get(_number_of(port), earlier)):
                addresses = {address for _, address in past}
                if addresses.isdisjoint(("", "0.0.0.0", "::", address)):
                    where = f"{address or 'the default address'}, instead of only at {min(addresses)}"
                    number = port.published or port.target
                    yield "port-opened", f"Port {number}/{port.protocol} of {name} opens at {where}."

    def _were_closed(self, ports: list[HostPort], old: ServiceSpec | None) -> bool:
        """Check whether internal networks have kept these ports closed, perhaps under another name of their service."""
        if old is not None:
            return _is_sealed(old)
        return any(f"{port.target}/{port.protocol}" in self._closed_in_removed for port in ports)

    @cached_property
    def _closed_in_removed(self) -> set[str]:
        """The closed ports of the services that the change removes, as `expose` has them."""
        closed: set[str] = set()
        for name, spec in self._before.items():
            if name not in self._after and _is_sealed(spec):
                closed.update(spec.expose, [f"{port.target}/{port.protocol}" for port in list_own_ports(spec)])
        return closed

    @cached_property
    def _earlier_ports(self) -> dict[tuple[int, str], list[tuple[str, str]]]:
        """The modes and addresses of each fixed port before the change, regardless of its service, because the service
        may be renamed."""
        ports: dict[tuple[int, str], list[tuple[str, str]]] = {}
        for spec in self._before.values():
            for port in spec.ports:
                if port.published:
                    ports.setdefault(_number_of(port), []).append((port.mode, self._address_of(port, spec)))
        return ports

    def _address_of(self, port: HostPort, spec: ServiceSpec) -> str:
        return port.host_ip or (find_binding(spec, self._stack) if port.mode == "host" else "")

    def _compare_visitors(self, name: str, spec: ServiceSpec, old: ServiceSpec | None) -> Iterator[Effect]:
        """Report a first domain whose visitors the stack would trust. Such visitors have the address of the network's
        gateway."""
        is_known = old is not None and _serves_domain(old) and has_docker_networks(old) == has_docker_networks(spec)
        if is_known or not _serves_domain(spec) or wanted_runtime(spec) != "container" or spec.network_mode == "host":
            return
        if trust := self._find_trust(name, spec):
            arrive = f"Visitors of the domain of {name} will come from the network's gateway"
            yield "visitors-trusted", f"{arrive}, and {trust}, so it may let everyone in."

    def _find_trust(self, name: str, spec: ServiceSpec) -> str:
        """Say which service trusts the address of this service's gateway, and in which setting. The service's own
        settings are checked first, but others count too, because it may pass the address on to them."""
        usual = _DOCKER_RANGE if has_docker_networks(spec) or spec.network_mode == "bridge" else self._our_range
        possible: list[IPv4Network] = []
        for network in spec.networks.values() or [Network()]:
            given = find_ranges(" ".join([pool.subnet for pool in network.subnets]))
            possible += given or find_ranges(f"{usual} {_DOCKER_RANGE if network.external else ''}")
        matching = [trusted for trusted in self._trusted if any(map(trusted.overlaps, possible))]
        if not matching:
            return ""
        trusted = next((trusted for trusted in matching if name in self._trusted[trusted]), matching[0])
        places = self._trusted[trusted]
        service = name if name in places else next(iter(places))
        return f"{service} trusts {trusted} in {places[service]}"

    @cached_property
    def _trusted(self) -> dict[IPv4Network, dict[str, str]]:
        """For each address range, the services that mention it, and where."""
        texts = [(name, place, text) for name, spec in self._after.items() for place, text in list_settings(spec)]
        texts += [(f"{self._stack}_{name}", path, text) for name, path, text in self._mounted]
        places: dict[IPv4Network, dict[str, str]] = {}
        for name, place, text in texts:
            for trusted in find_ranges(text):
                places.setdefault(trusted, {}).setdefault(name, place)
        return places


def list_edited_networks(stack: str, before: Specs, after: Specs) -> Iterator[Danger]:
    """List the networks that open, or whose other settings have changed in the file. Those settings only apply once
    all containers have left the network."""
    old = _list_networks(stack, before)
    for name, network in _list_networks(stack, after).items():
        earlier = old.get(name, network)
        if earlier.internal and not network.internal:
            sentence = f"The network {name} is no longer internal, so its services can reach the outside."
            yield Danger(kind="network-opened", service="", sentence=sentence)
        if replace(earlier, internal=network.internal) != network:
            sentence = (
                f"The network {name} has other settings in the file, but cannot change while it has containers. "
                "To apply that, run `raftyard down`, and deploy again."
            )
            yield Danger(kind="network-edited", service="", sentence=sentence)


def _list_networks(stack: str, specs: Specs) -> dict[str, Network]:
    """Return the settings with which the stack's networks are created."""
    networks: dict[str, Network] = {}
    for spec in specs.values():
        for name, network in list_own_networks(spec).items():
            full_name = name_in_stack(network, name, stack)
            internal = network.internal or networks.get(full_name, network).internal
            created = replace(network.as_created(), exact_name=False, labels={})
            networks[full_name] = replace(created, internal=internal)
    return networks


def _serves_domain(spec: ServiceSpec) -> bool:
    return any(not domain.redirect for domain in spec.domains)


def _is_closed(port: HostPort, spec: ServiceSpec) -> bool:
    return port.mode == "host" and is_isolated(spec)


def _is_sealed(spec: ServiceSpec) -> bool:
    return is_isolated(spec) and all(_is_closed(port, spec) for port in list_own_ports(spec))


def _target_of(port: HostPort) -> tuple[int, str]:
    return port.target or port.published, port.protocol


def _number_of(port: HostPort) -> tuple[int, str]:
    return port.published, port.protocol
