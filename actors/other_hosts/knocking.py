"""Distinguishes a machine whose server does not work from a machine that cannot be reached."""

from ..programs.fence.knocking import Knock, knock_at
from .host_table import HostTable


def knock_at_host(table: HostTable, host: str) -> Knock:
    """Connect to the port on which the server of a host listens for other hosts. This blocks."""
    address = table.find_address(host)
    return "silent" if address is None else knock_at(*address)
