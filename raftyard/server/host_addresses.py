"""Determines the address that a host advertises to the others, from its settings, its data or its routes."""

import socket
from contextlib import suppress

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.portable.ip_addresses import is_own, main_address, source_address
from raftyard.actors.state.nodes.hosts import HostRecord
from raftyard.actors.transport.interface import split

from .settings import Settings, peer_host


def find_peer_host(settings: Settings, known: HostRecord | None, joins_at: str = "") -> str:
    """Return the IP address at which other hosts reach this one. `known` is this host's record in the log. Raises
    InvalidRequest.

    An address is only detected once. Otherwise, a machine that is booted from a disk snapshot would take the place of
    its original.
    """
    found = peer_host(settings)
    if not found and known is not None:
        found = split(known.address)[0]
    elif not found:
        found = source_address(resolve_host(joins_at)) if joins_at else main_address()
    if not found:
        raise InvalidRequest(
            f"other hosts cannot connect to {settings.default_host}",
            hint="set PEER_HOST to the address of this host in your network",
        )
    if not is_own(found):
        raise InvalidRequest(
            f"this host has the address {found}, but this machine does not",
            hint="set PEER_HOST to an address that `ip address` lists, and PUBLIC_HOST to one that your provider "
            "translates; on a copy of another machine, delete the data directory first",
        )
    return found


def resolve_host(address: str) -> str:
    """Return the IP address for HOST:PORT, as the transport would. Raises InvalidRequest."""
    host = split(address)[0]
    with suppress(OSError, UnicodeError):
        return str(socket.getaddrinfo(host, None, socket.AF_INET6 if ":" in host else socket.AF_INET)[0][4][0])
    raise InvalidRequest(f"the name {host} is not known", hint="use the IP address of that host")
