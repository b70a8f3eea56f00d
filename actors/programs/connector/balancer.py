"""Makes the kernel forward packets from the addresses of services to their replicas, with nftables.

Replicas answer to the connector, because the source of the packets is translated, too.
"""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from . import flows, netlink
from .commands import ip, is_installed, run
from .links import OWN, own_link
from .replicas import Member, Service, fittest, nearest
from .resets import Resets
from .service_addresses import Addresses, assign, load, store
from .waiting_clients import WaitingClients

HOLD_S = 5.0
"""How long the clients of a service without replicas wait for a successor. After that, they are refused."""
CHAINS = f"""
table ip raftyard {{
    chain untracked {{ type filter hook prerouting priority -300; }}
    chain destination {{ type nat hook prerouting priority -100; }}
    chain unserved {{ type filter hook input priority 0; }}
    chain isolation {{ type filter hook forward priority 0; }}
    chain source {{ type nat hook postrouting priority 100; }}
}}
flush table ip raftyard
add rule ip raftyard untracked iifname "net*" notrack
add rule ip raftyard unserved iifname "{OWN}*" ct state invalid drop
add rule ip raftyard destination tcp flags & (syn | ack) != syn accept
"""
"""The nftables chains and their fixed rules. Packets on bridges are only passed on, so they are not tracked. Invalid
packets are dropped, because they are not translated and the kernel would answer them with a reset. That reset is only
wanted for connections that the kernel has forgotten."""


class Targets(NamedTuple):
    """The addresses of a service's replicas. The `chosen` replicas get new connections, the `fit` ones keep their UDP
    clients, and the `alive` ones keep their TCP connections. `lacks_primary` means that the service has standbys, but
    no primary that answers."""

    chosen: list[str]
    fit: list[str]
    alive: list[str]
    has_standbys: bool = False
    lacks_primary: bool = False


class Balancer:
    """Maintains the forwarding rules, and remembers what it has configured. `file` stores the addresses. `has_flows`:
    the kernel already forwards connections that a predecessor has handed over."""

    def __init__(self, file: str, *, has_flows: bool = False) -> None:
        self.addresses = load(file)
        self._holds_until_s = float("inf")
        self._file = file
        self._rules = ""
        self._generation = b""
        self._has_unchecked_flows = has_flows
        self._routes: set[tuple[str, str, int]] = set()
        self._targets: dict[str, Targets] = {}
        self._empty_since_s: dict[str, float] = {}
        self._waiting = WaitingClients()
        self._resets = Resets()

    @property
    def again_s(self) -> float:
        """Return when `serve` has to be called again, even if nothing changes."""
        return min(self._holds_until_s, self._resets.next_s)

    def check_rules(self) -> bool:
        """Return True unless another program has changed the firewall. If one has, the next `serve` writes all rules
        again."""
        if self._rules and _read_generation() != self._generation:
            self._rules = ""
            return False
        return True

    def serve(
        self, networks: Iterable[Mapping[str, str]], found: list[Member], others: Addresses, *, knows_all: bool
    ) -> None:
        """Forward to these replicas. `others` are the addresses on other hosts. Until the connector `knows_all`
        replicas, no client is refused or reset. Raises OSError."""
        if not is_installed("nft"):
            raise OSError("the program nft is missing. Install nftables")
        by_number = {str(network["number"]): network for network in networks}
        pools = {number: network["services"] for number, network in by_number.items()}
        addresses = assign(self.addresses, found, pools, others)
        if addresses != self.addresses:
            self.addresses = addresses
            store(self._file, addresses)
        links = {name: index for index, name in socket.if_nameindex()}
        own = {number: network["address"] for number, network in by_number.items() if own_link(number) in links}
        served = {service: address for service, address in addresses.items() if service.network in own}
        targets = _targets(served, found)
        if not knows_all:
            self._empty_since_s.clear()
        held = self._held(targets)
        waiting = [at for at, target in targets.items() if target.lacks_primary and (target.chosen or at in held)]
        self._waiting.watch({at: own_link(service.network) for service, at in served.items() if at in waiting})
        rules = _rules(own, served, targets, held)
        if rules != self._rules:
            run("nft", "-f", "-", text=rules)
            self._generation = _read_generation()
            self._rules = rules
        self._route({(at, link, links[link]) for service, at in served.items() for link in [own_link(service.network)]})
        moved = [
            at for at, target in targets.items() if target.chosen not in ([], self._targets.get(at, target).chosen)
        ]
        self._end_flows(targets, knows_all=knows_all)
        for at in moved:
            self._waiting.connect(at)
        self._waiting.keep(waiting)

    def _held(self, targets: Mapping[str, Targets]) -> list[str]:
        """List the addresses of services that have only just lost their replicas."""
        now_s = time.monotonic()
        self._empty_since_s = {
            at: self._empty_since_s.get(at, now_s) for at, replicas in targets.items() if not replicas.chosen
        }
        held = {at: since_s + HOLD_S for at, since_s in self._empty_since_s.items() if now_s < since_s + HOLD_S}
        self._holds_until_s = min(held.values(), default=float("inf"))
        return list(held)

    def _route(self, routes: set[tuple[str, str, int]]) -> None:
        """Accept packets for these addresses, on the links with these names and indexes."""
        existing = {index for index, _ in socket.if_nameindex()}
        for at, link, index in sorted(self._routes - routes):
            if index in existing:
                ip(f"route delete local {at} dev {link}")
            self._routes.remove((at, link, index))
        new = routes - self._routes
        for index in sorted({index for _, _, index in new}):
            _enable_forwarding(index)
        ip(*(f"route replace local {at} dev {link}" for at, link, _ in sorted(new)))
        self._routes = routes

    def _end_flows(self, targets: dict[str, Targets], *, knows_all: bool) -> None:
        """Reset the connections to replicas that are gone, and move clients away from replicas that are not fit."""
        nobody = Targets([], [], [])
        changes = [(before, targets.get(at, nobody)) for at, before in self._targets.items()]
        ended = []
        has_losses = any({*before.fit} - {*after.fit} or {*before.alive} - {*after.alive} for before, after in changes)
        self._has_unchecked_flows |= has_losses
        if self._has_unchecked_flows and knows_all:
            self._has_unchecked_flows = False
            for flow in flows.forwarded():
                replicas = targets.get(flow.service, nobody)
                if flow.can_move and flow.replica not in replicas.fit:
                    flows.forget(flow)
                elif flow.replica not in replicas.alive and (
                    flow.is_established or (flow.is_half_open and replicas.has_standbys)
                ):
                    ended.append(flow)
        self._resets.begin(ended)
        self._resets.repeat()
        self._targets = targets


def _targets(addresses: Addresses, found: list[Member]) -> dict[str, Targets]:
    """Return the targets of each service, by the service's address."""
    by_service: dict[Service, list[Member]] = {service: [] for service in addresses}
    for member in found:
        by_service.get(member.service, []).append(member)
    return {addresses[service]: targets_among(own) for service, own in by_service.items()}


def targets_among(replicas: list[Member]) -> Targets:
    """Sort the replicas of one service by the traffic that they may get."""
    chosen = nearest(replicas)
    has_standbys = any(member.rank is not None for member in replicas)
    return Targets(
        chosen=_addresses(chosen),
        fit=_addresses(fittest(replicas)),
        alive=_addresses([member for member in replicas if not member.is_standby]),
        has_standbys=has_standbys,
        lacks_primary=has_standbys and all(member.replica.get("silent") for member in chosen),
    )


def _addresses(found: list[Member]) -> list[str]:
    return sorted({member.address for member in found})


def _rules(own: Mapping[str, str], addresses: Addresses, targets: Mapping[str, Targets], held: list[str]) -> str:
    """Return the rules as a script for nft, which applies them atomically. `own` are the addresses of the connector, by
    network."""
    rules = []
    for network, address in own.items():
        link = f'"{own_link(network)}"'
        rules.append(f"isolation iifname {link} oifname {link} ct status dnat accept")
        rules.append(f"source oifname {link} ct status dnat snat to {address.partition('/')[0]}")
    rules.append(f'isolation iifname "{OWN}*" drop')
    for service, address in addresses.items():
        if chosen := targets[address].chosen:
            turns = ", ".join(f"{turn} : {replica}" for turn, replica in enumerate(chosen))
            rules.append(
                f'destination iifname "{own_link(service.network)}" ip daddr {address} '
                f"dnat to numgen inc mod {len(chosen)} map {{ {turns} }}"
            )
    if held:  # Clients repeat a SYN that gets no answer.
        rules.append(f"unserved ip daddr {{ {', '.join(held)} }} tcp flags & (syn | ack) == syn drop")
    if addresses:
        unserved = f"unserved ip daddr {{ {', '.join(addresses.values())} }}"
        rules += [f"{unserved} meta l4proto {socket.IPPROTO_TCP:d} reject with tcp reset", f"{unserved} reject"]
    return CHAINS + "".join(f"add rule ip raftyard {rule}\n" for rule in rules)


def _read_generation() -> bytes:
    """Read the counter that each change of nftables increases, with the numbers of linux/netfilter/nf_tables.h."""
    get_generation, generation = 0xA10, 1
    with suppress(OSError):
        return netlink.attributes(netlink.request(netlink.NETFILTER, get_generation, bytes(4))[0][4:])[generation]
    return b""


def _enable_forwarding(link: int) -> None:
    """Enable forwarding for this link only. Call this once the rules keep its packets in their network. It uses
    netlink, because containers cannot write to /proc/sys. The constants come from linux/rtnetlink.h, linux/if_link.h
    and linux/ip.h."""
    set_link, by_family, settings, forwarding = 19, 26, 1, 1
    enabled = netlink.nested(settings, netlink.attribute(forwarding, struct.pack("=I", 1)))
    body = struct.pack("=4xi8x", link) + netlink.nested(by_family, netlink.nested(socket.AF_INET, enabled))
    netlink.request(netlink.ROUTE, set_link, body)
