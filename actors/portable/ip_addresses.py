"""The IP addresses of this machine, according to its interfaces and routes. Nothing here sends a packet."""

import json
import socket
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any
lazy import subprocess

_PRIVATE = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")))
_DISCARD_PORT = 9


def is_private(address: str) -> bool:
    """Check whether only a local network or a VPN has this address (RFC 1918, 6598 and 4193)."""
    return any(ip_address(address) in network for network in _PRIVATE)


def is_own(address: str) -> bool:
    """Check whether programs on this machine can listen at this address."""
    with suppress(OSError), socket.socket(_family(address)) as probe:
        probe.bind((address, 0))
        return True
    return False


def source_address(other: str) -> str:
    """Return the address from which this machine sends to another one. Empty if it cannot."""
    with suppress(OSError), socket.socket(_family(other), socket.SOCK_DGRAM) as probe:
        probe.connect((other, _DISCARD_PORT))
        return str(probe.getsockname()[0])
    return ""


def main_address() -> str:
    """Return the permanent address of the interface with the default route, IPv4 first. Empty if that is not known."""
    return (lasting_addresses(4) or lasting_addresses(6) or [""])[0]


def lasting_addresses(version: int) -> list[str]:
    """List the addresses of the interface with the default route, the preferred one first, without temporary ones."""
    for route in _ask_ip(f"-{version}", "route", "show", "default"):
        device = route.get("nexthops", [route])[0].get("dev", "")
        links = _ask_ip(f"-{version}", "address", "show", "dev", device, "scope", "global")
        entries = [entry for link in links for entry in link.get("addr_info", ())]
        if lasting := [entry["local"] for entry in entries if "local" in entry and not entry.get("temporary")]:
            return list(dict.fromkeys([route.get("prefsrc", lasting[0]), *lasting]))
    return []


def _ask_ip(*words: str) -> Any:
    with suppress(OSError, ValueError):
        return json.loads(subprocess.run(["ip", "-json", *words], capture_output=True, check=False).stdout)
    return []


def _family(address: str) -> int:
    return socket.AF_INET6 if ":" in address else socket.AF_INET
