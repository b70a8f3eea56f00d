"""Takes this machine off the network for a drill, with firewall entries that the kernel removes when they expire."""

import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address

from ...messages.drills import HostOutage
from ..interface import EngineRefused
from .client.api import EngineApi, refusing
from .helper_containers import HelperContainers, machine_program

TABLE = "inet raftyard_drill"
_LABEL = "raftyard.outage"

Address = IPv4Address | IPv6Address


def block_traffic(api: EngineApi, home: str, outage: HostOutage, *, is_trial: bool) -> None:
    """See `Runtime.block_traffic`. The server may not change the firewall, but a container may."""
    rules = write_rules(outage, [address for peer in outage.peers for address in _resolve_peer(peer)])
    command = ["nft", *(["--check"] if is_trial else []), rules]
    body = machine_program(command, capabilities=("NET_ADMIN",), network="host")
    with refusing(api):
        if api.is_remote or api.publishes_at:
            raise EngineRefused("its container engine cannot change the firewall of its machine")
        ended = HelperContainers(api, _LABEL, home).run(body)
    if ended.code:
        raise EngineRefused(f"nft has failed: {ended.output.strip()[:300]}")


def _resolve_peer(peer: str) -> list[Address]:
    try:
        found = [ip_address(str(info[4][0]).partition("%")[0]) for info in socket.getaddrinfo(peer, None)]
    except OSError as error:
        raise EngineRefused(f"the address of {peer} is not known: {error}") from None
    if any(address.is_loopback for address in found):
        raise EngineRefused(f"it shares its machine with the host at {peer}")
    return found


def write_rules(outage: HostOutage, peers: list[Address]) -> str:
    """Write a table that replaces an earlier one. Its rules match nothing once its sets have expired."""
    spared = ", ".join(map(str, outage.spared_ports))

    def define_set(name: str, kind: str, elements: Iterable[object]) -> str:
        listed = ", ".join(f"{element} timeout {round(outage.for_s * 1_000)}ms" for element in dict.fromkeys(elements))
        return f"set {name} {{ type {kind}; flags timeout; {f'elements = {{ {listed} }};' if listed else ''} }}"

    return f"""
        table {TABLE}
        delete table {TABLE}
        table {TABLE} {{
            {define_set("peers4", "ipv4_addr", [peer for peer in peers if peer.version == 4])}
            {define_set("peers6", "ipv6_addr", [peer for peer in peers if peer.version == 6])}
            {define_set("ports", "inet_service", outage.closed_ports)}
            chain arriving {{
                type filter hook prerouting priority -300;
                iifname "lo" accept
                tcp dport {{ {spared} }} accept
                tcp sport {{ {spared} }} accept
                ip saddr @peers4 drop
                ip6 saddr @peers6 drop
                tcp dport @ports fib daddr type local drop
                udp dport @ports fib daddr type local drop
            }}
            chain leaving {{
                type filter hook postrouting priority 300;
                tcp dport {{ {spared} }} accept
                tcp sport {{ {spared} }} accept
                ip daddr @peers4 drop
                ip6 daddr @peers6 drop
            }}
        }}
    """
