"""Sticky sessions: HAProxy puts each visitor into a group with a cookie, and connects from the address of that group.

Each group goes to the host with the highest score for that group, and then to that host's replica with the highest
score (rendezvous hashing). So all
proxies agree without a table, and when a replica ends, only its own groups move.
"""

from zlib import crc32

from .agreed import SOURCES
from .next_replica import Endpoint, Replica


def group_of(address: str) -> str:
    """Return the group of the client with this address, or an empty string if the client has no sticky session."""
    return address if address.startswith(SOURCES) else ""


def replica_of(group: str, replicas: list[Replica], own_gate: Endpoint, known_as: dict[str, str]) -> Replica | None:
    """Choose which of these replicas and other hosts serves a group. `own_gate` is the address by which other hosts
    know this one. Each gate is scored by its address in `known_as`, so that hosts in different networks make the same
    choice."""

    def scores(replica: Replica) -> tuple[int, int]:
        ip, port = own_gate if replica.pass_ is None else replica.address
        return _score(group, (known_as.get(ip, ip), port)), _score(group, replica.address)

    return max(replicas, key=scores, default=None)


def _score(group: str, address: Endpoint) -> int:
    """Score an address for a group. A checksum alone would rank similar addresses alike. hashlib is avoided, because it
    loads OpenSSL."""
    return pow(3, crc32(f"{group} {address[0]} {address[1]}".encode()), 2**61 - 1)
