"""The names in a network that spans hosts, and DNS queries for them."""

import socket
import struct
from typing import Any

from raftyard.actors.programs.connector.names import Names
from raftyard.actors.programs.connector.replicas import Service


def replica(links: dict[str, str] | None = None, dns: tuple[str, ...] = (), **at: Any) -> dict[str, Any]:
    """n0=(address, names…) for each network."""
    places = {number[1:]: [address, "02:42:0a:40:03:00", *names] for number, (address, *names) in at.items()}
    return {"at": places, "links": links or {}, "dns": dns, "internal": False, "healthy": True}


THERE = [
    replica(n0=("10.64.5.0", "db", "shop_db")),
    replica(n1=("10.64.133.0", "api.local")),
    replica(n2=("10.65.5.0", "db")),
    replica(n0=("10.64.5.1", "cache")),
]


def names_with(
    here: list[dict[str, Any]], there: list[dict[str, Any]], names: Names | None = None, **addresses: str
) -> Names:
    """`addresses` are those of services in the first network."""
    names = names or Names()
    networks = {
        "shop": {"number": 0, "address": "10.64.2.2/17"},
        "blog": {"number": 2, "address": "10.65.2.2/17"},
    }
    of_services = {Service("0", name): address for name, address in addresses.items()}
    names.expect({"networks": networks, "replicas": here})
    names.know(here, there, of_services)
    return names


def query(name: str, kind: int = 1) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", 7, 0x100, 1, 0, 0, 0) + labels + b"\0" + struct.pack(">2H", kind, 1)


def response(question: bytes, *addresses: str) -> bytes:
    records = [struct.pack(">3HIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(one) for one in addresses]
    return question[:2] + struct.pack(">5H", 0x8180, 1, len(records), 0, 0) + question[12:] + b"".join(records)
