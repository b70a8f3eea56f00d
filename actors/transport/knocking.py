"""Tells a machine whose server does not run from one that cannot be reached."""

from __future__ import annotations

import socket

from .host_table import HostTable, Knock
from .interface import split

TIMEOUT_S = 2.0


def knock_at_host(table: HostTable, host: str) -> Knock:
    """Connect to the port on which the server of a host listens for other hosts. This blocks."""
    record = table.hosts.find(host)
    if record is None:
        return "silent"
    try:
        with socket.create_connection((table.routes.ip_of(record.address), split(record.address)[1]), TIMEOUT_S):
            return "accepted"
    except OSError as error:
        return "refused" if isinstance(error, ConnectionRefusedError) else "silent"
