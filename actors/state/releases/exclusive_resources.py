"""Finds what two services of a stack cannot have at the same time. It is only used for decisions made before a command
enters the log."""

from collections.abc import Iterator
from contextlib import suppress
from ipaddress import ip_network
from itertools import product
from typing import Literal, NamedTuple

from ..specs.containers import Network, name_in_stack
from ..specs.databases.files import find_database_files
from ..specs.directories import overlap
from ..specs.service import ServiceSpec
from ..specs.shared_addresses import are_same_port
from ..specs.volumes import name_of, written_mounts

Conflict = tuple[Literal["data", "port", "name", "address", "subnet", "device"], str]


class NamedSpec(NamedTuple):
    name: str
    spec: ServiceSpec


def list_conflicts(stack: str, old: NamedSpec, new: NamedSpec) -> list[Conflict]:
    """List the resources that both services need for themselves. Domains and proxied ports can be handed over."""
    conflicts: list[Conflict] = [("data", name) for name in _list_common_data(stack, old.spec, new.spec)]
    conflicts += [("port", port) for port in _list_common_ports(old.spec, new.spec)]
    if old.spec.container_name and old.spec.container_name == new.spec.container_name:
        conflicts.append(("name", old.spec.container_name))
    conflicts += _compare_networks(stack, old, new)
    conflicts += [("device", device) for device in _list_devices(old.spec) if device in _list_devices(new.spec)]
    return [*dict.fromkeys(conflicts)]


def _list_common_data(stack: str, old: ServiceSpec, new: ServiceSpec) -> Iterator[str]:
    databases = [find_database_files(spec, stack) for spec in (old, new)]
    database_mounts = [files.mount for files in databases if files is not None]
    for ours, theirs in product(written_mounts(old), written_mounts(new)):
        name, other = name_of(ours, stack), name_of(theirs, stack)
        may_share = ours.shared and theirs.shared and ours not in database_mounts and theirs not in database_mounts
        if (name == other or overlap(name, other)) and not may_share:
            yield name


def _list_common_ports(old: ServiceSpec, new: ServiceSpec) -> Iterator[str]:
    for ours, theirs in product(old.ports, new.ports):
        if "host" in (ours.mode, theirs.mode) and are_same_port(ours, theirs):
            yield str(ours.published)
    # No spec says which ports a program opens in the network of its host.
    if "host" in (old.network_mode, new.network_mode) and _has_host_ports(old) and _has_host_ports(new):
        yield ""


def _has_host_ports(spec: ServiceSpec) -> bool:
    is_in_host_network = spec.network_mode == "host" and not spec.is_job
    return is_in_host_network or any(port.published for port in spec.ports)


def _compare_networks(stack: str, old: NamedSpec, new: NamedSpec) -> Iterator[Conflict]:
    for (name, ours), (other, theirs) in product(_list_networks(stack, old.spec), _list_networks(stack, new.spec)):
        if name != other:
            yield from [("subnet", subnet) for subnet in _list_overlapping_subnets(ours, theirs)]
            continue
        their_names = _list_names(stack, new, theirs)
        yield from [("name", alias) for alias in _list_names(stack, old, ours) if alias in their_names]
        their_addresses = _list_addresses(new.spec, theirs)
        yield from [("address", address) for address in _list_addresses(old.spec, ours) if address in their_addresses]


def _list_addresses(spec: ServiceSpec, network: Network) -> list[str]:
    """List the fixed addresses that a service has in a network."""
    mac_address = network.mac_address or spec.engine_options.mac_address
    return [*filter(None, (network.ipv4_address, network.ipv6_address, mac_address, *network.link_local_ips))]


def _list_networks(stack: str, spec: ServiceSpec) -> list[tuple[str, Network]]:
    if spec.network_mode:
        return []
    networks = spec.networks or {"default": Network()}
    return [(name_in_stack(network, name, stack), network) for name, network in networks.items()]


def _list_names(stack: str, service: NamedSpec, network: Network) -> list[str]:
    """List the names under which others find a service in a network."""
    spec = service.spec
    names = [service.name.removeprefix(f"{stack}_"), *network.aliases, spec.container_name, spec.hostname]
    return [name for name in names if name and "{{" not in name]


def _list_overlapping_subnets(ours: Network, theirs: Network) -> Iterator[str]:
    for own, other in product(ours.subnets, theirs.subnets):
        with suppress(ValueError):  # The engine reports invalid ones.
            if ip_network(own.subnet, strict=False).overlaps(ip_network(other.subnet, strict=False)):
                yield own.subnet


def _list_devices(spec: ServiceSpec) -> list[str]:
    return [device.partition(":")[0] for device in spec.devices]
