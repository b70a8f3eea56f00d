"""Gives each service an address in each of its networks, and remembers it.

The address follows from the name of the service, so all hosts choose the same one without asking anybody. If it is
taken, the service gets the one that other hosts use, or the next free one. Packets to these addresses never leave their
host, so it does no harm if two hosts choose differently.
"""

from __future__ import annotations

import zlib
from collections.abc import Collection, Iterable, Mapping
from ipaddress import IPv4Address, IPv4Network

from .json_files import read_json, store_json
from .replicas import Member, Service

Addresses = dict[Service, str]


def assign(before: Addresses, found: Iterable[Member], pools: Mapping[str, str], others: Addresses) -> Addresses:
    """Assign addresses to all services that have or had replicas. `pools` has the range of each network, and `others`
    the addresses on other hosts. A service without replicas keeps its address until no other one is free."""
    found = list(found)
    present = {member.service for member in found if member.service.network in pools and not member.is_direct}
    of_replicas = {member.address for member in found}

    def is_valid(service: Service, address: str) -> bool:
        pool = pools.get(service.network)
        return pool is not None and address not in of_replicas and IPv4Address(address) in IPv4Network(pool)

    after = {service: address for service, address in before.items() if is_valid(service, address)}
    for service in sorted(present - after.keys(), key=lambda one: (one not in others, one)):
        taken = {*after.values(), *of_replicas}
        address = others.get(service, "")
        if not address or address in taken or not is_valid(service, address):
            address = _free(service.name, IPv4Network(pools[service.network]), taken)
        if not address:
            absent = [holder for holder in after if holder.network == service.network and holder not in present]
            address = after.pop(absent[0]) if absent else ""
        if address:
            after[service] = address
    return after


def _free(name: str, pool: IPv4Network, taken: Collection[str]) -> str:
    """Choose a free address for a service. Returns an empty string if all are taken."""
    first = zlib.crc32(name.encode())
    count = pool.num_addresses
    candidates = (str(pool[(first + step) % count]) for step in range(count))
    return next((address for address in candidates if address not in taken), "")


def as_rows(addresses: Addresses) -> list[list[str]]:
    """Convert addresses to rows that JSON can store."""
    return [[*service, address] for service, address in addresses.items()]


def from_rows(rows: Iterable[list[str]]) -> Addresses:
    return {Service(network, name): address for network, name, address in rows}


def load(file: str) -> Addresses:
    """Load the addresses that the previous connector assigned, because replicas still use them."""
    try:
        return from_rows(read_json(file))
    except (OSError, ValueError):
        return {}


def store(file: str, addresses: Addresses) -> None:
    store_json(file, as_rows(addresses))
