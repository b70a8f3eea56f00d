"""Says which host an IP address belongs to, and selects the addresses that records may get."""

from collections import Counter
from collections.abc import Sequence
from ipaddress import ip_address

from ..portable.ip_addresses import is_private
from ..state.values.dns import WebHost


def record_type(address: str) -> str:
    return "AAAA" if ":" in address else "A"


def is_loopback(address: str) -> bool:
    return ip_address(address).is_loopback


def find_owners(hosts: Sequence[WebHost]) -> dict[str, str]:
    """Map each address to its host. Addresses that several hosts report are omitted, because they belong to a router or
    a load balancer."""
    counts = Counter([address for host in hosts for address in host.addresses])
    return {address: host.host_id for host in hosts for address in host.addresses if counts[address] == 1}


def select_addresses(hosts: Sequence[WebHost], *, private: bool) -> dict[str, str]:
    """Select each host's first public or private address of each IP version. Returns the host of each address."""
    first: dict[tuple[str, str], str] = {}
    for address, host in find_owners(hosts).items():
        if (is_private(address) or is_loopback(address)) == private:
            first.setdefault((host, record_type(address)), address)
    return {address: host for (host, _), address in first.items()}
