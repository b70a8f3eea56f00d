"""Resolves names to addresses, from the point of view of the replica that asks."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network
from threading import Condition, Semaphore
from typing import Any, NamedTuple

from .replicas import Member, Replica, members, nearest, usable
from .service_addresses import Addresses

_TASKS = "tasks."
_PARTS = re.compile(r"(tasks\.)?(.*?)(-\d+)?", re.DOTALL)
"""Extracts the name of a service from `tasks.web`, which means all its replicas, or from `web-1`, which means one."""
_NEW_S = 2.0
"""How long a request waits for the asking replica to become known, or for a successor to the last replica that had the
name."""
_REPLACED_S = 10.0
"""After this time without any replica, a service's name is treated like any unknown name."""
_PATIENCE_S = 4.0
"""The longest time that a request waits. By then, the client has asked again."""
_MOST_WAITING = 16
_DOCKER = ("127.0.0.11",)
"""The resolver that Docker gives to every container. It asks the servers of the machine."""


def engine_resolvers(file: str = "/etc/resolv.conf") -> tuple[str, ...]:
    """Read the IPv4 resolvers that the engine has given to this container."""
    with open(file, encoding="utf-8") as lines:
        entries = [line.split() for line in lines if line.startswith("nameserver")]
    return tuple([words[1] for words in entries if ":" not in words[1]])


class _Client(NamedTuple):
    """A replica that asks. `networks` are the numbers of its networks, and `addresses` its own in them."""

    networks: tuple[str, ...]
    addresses: tuple[str, ...]
    links: dict[str, str]
    dns: tuple[str, ...]
    """The servers for all other names."""
    first_of: tuple[tuple[str, str], ...] = ()
    """If the replica has the number 1: each name of its service, with its own address for that name."""


class Names:
    """What this connector knows. `engine`: the resolvers that the engine gives to containers."""

    def __init__(self, engine: tuple[str, ...] = _DOCKER) -> None:
        self._engine = engine
        self._wanted: dict[str, Any] = {"networks": {}, "replicas": []}
        self._members: list[Member] = []
        self._addresses: Addresses = {}
        self._is_complete = False
        self._left_s: dict[tuple[str, str], float] = {}
        """When the names in each network were last known."""
        self._waiting = Semaphore(_MOST_WAITING)
        self._changed = Condition()
        """Notified when names may have other replicas."""

    def expect(self, wanted: dict[str, Any]) -> None:
        """Record what Raftyard wants. Requests for unknown names wait until packets reach the new replicas."""
        with self._changed:
            self._wanted = wanted
            self._is_complete = False
            self._changed.notify_all()

    def know(
        self, here: Iterable[Replica], elsewhere: Iterable[Replica], addresses: Addresses, *, is_complete: bool = True
    ) -> None:
        """Store the reachable replicas and the addresses of services, from which DNS queries are answered.
        `is_complete`: the other hosts have had time to report."""
        now_s = time.monotonic()
        with self._changed:
            known = [(member.service.network, name) for member in self._members for name in member.names]
            recent = {key: at for key, at in self._left_s.items() if now_s - at < _REPLACED_S}
            self._left_s = recent | dict.fromkeys(known, now_s)
            self._members = members(here, elsewhere)
            self._addresses = addresses
            self._is_complete = is_complete
            self._changed.notify_all()

    def find(self, client: str, name: str) -> tuple[list[str] | None, tuple[str, ...]]:
        """Look up a name in the client's networks, and return its addresses and the client's DNS servers. The addresses
        are None if nobody there has the name, and the servers have to be asked instead. Raises TimeoutError if the
        answer is not known yet."""
        asking = self._client(client)
        meant = [_linked(name.lower(), asking.links), name.lower()]
        if name in asking.links:  # Never another stack's service, even if ours has no replicas.
            meant = [asking.links[name].lower()]
        with self._changed:
            if not self._changed.wait_for(lambda: self._is_complete or self._found(meant, asking), _PATIENCE_S):
                raise TimeoutError(name)
            found = self._found(meant, asking)
            if found is None:
                if not self._has_just_left(meant[0], asking):
                    return None, asking.dns
                found = self._successors(meant, asking)
            elif not found and self._has_standbys(meant, asking):
                found = self._successors(meant, asking)
        return sorted(found, key=lambda _: os.urandom(4)), ()

    def _found(self, meant: list[str], asking: _Client) -> list[str] | None:
        """Return the addresses of the first of these names that a replica has."""
        visible = [member for member in self._members if member.service.network in asking.networks]
        for name in meant:
            if found := [member for member in visible if name in member.names]:
                return _own_address(name, usable(found), asking) or self._of_services(found, asking)
            if found := [member for member in visible if name in member.replica.get("own", ())]:
                return _addresses_of(usable(found) or found)
            if name.startswith(_TASKS) and (
                found := [member for member in visible if name[len(_TASKS) :] in member.names]
            ):
                return _addresses_of(usable(found))
        return None

    def _of_services(self, found: list[Member], asking: _Client) -> list[str]:
        """Return the addresses that the name of these replicas resolves to. Several services can have the same
        alias."""
        wanted = usable(found)
        # The only replica of a service may want to listen at its name, which it cannot do at the service's address.
        if all(member.address in asking.addresses and not member.is_standby for member in wanted or found):
            return _addresses_of(wanted or found)
        if any(member.is_direct for member in wanted or found):
            return _addresses_of(wanted)
        best = _in_one_network(nearest(found) or found)
        lasting = {self._addresses[member.service] for member in best if member.service in self._addresses}
        return sorted(lasting) or _addresses_of(nearest(found))

    def _has_just_left(self, name: str, asking: _Client) -> bool:
        since_s = time.monotonic() - _REPLACED_S
        return any(self._left_s.get((network, name), since_s) > since_s for network in asking.networks)

    def _has_standbys(self, meant: list[str], asking: _Client) -> bool:
        standbys = [
            member for member in self._members if member.is_standby and member.service.network in asking.networks
        ]
        return any(name.removeprefix(_TASKS) in member.names for name in meant for member in standbys)

    def _successors(self, meant: list[str], asking: _Client) -> list[str]:
        """Wait briefly for these names to have replicas again, and return their addresses. This bridges the gap while
        the only replica is moved or replaced, or while the primary changes."""
        if self._waiting.acquire(blocking=False):
            try:
                self._changed.wait_for(lambda: self._found(meant, asking), _NEW_S)
            finally:
                self._waiting.release()
        return self._found(meant, asking) or []

    def is_inside(self, address: str) -> bool:
        """Check whether an address is in a network of replicas, which only the other members of that network may
        find."""
        networks = [IPv4Network(network["address"], strict=False) for network in self._wanted["networks"].values()]
        return any(IPv4Address(address) in network for network in networks)

    def _networks_with(self, address: str) -> tuple[str, ...]:
        """Return the number of the network that contains an address, or an empty tuple if none does."""
        for network in self._wanted["networks"].values():
            if IPv4Address(address) in IPv4Network(network["address"], strict=False):
                return (str(network["number"]),)
        return ()

    def _client(self, address: str) -> _Client:
        """Identify the replica that asks from this address. It may ask before Raftyard has seen it run, and users can
        connect other containers, too."""

        def found() -> _Client | None:
            for replica in self._wanted["replicas"]:
                if address in (own := tuple([at[0] for at in replica["at"].values()])):
                    return _Client(
                        tuple(replica["at"]), own, replica["links"], self._servers_of(replica), _names_of_first(replica)
                    )
            return None

        with self._changed:
            known = self._changed.wait_for(found, _NEW_S)
        return known or _Client(self._networks_with(address), (address,), {}, self._engine)

    def _servers_of(self, replica: Replica) -> tuple[str, ...]:
        """Return the DNS servers that a replica's requests may go to. Outside servers would be a way out of internal
        networks."""
        if not replica["internal"]:
            return tuple(replica["dns"]) or self._engine
        ipv4 = [server for server in replica["dns"] if ":" not in server]
        return tuple([server for server in ipv4 if replica["at"].keys() & self._networks_with(server)])


def _linked(name: str, links: dict[str, str]) -> str:
    """Apply a replica's links to a name. A link for `db` also applies to `tasks.db` and `db-1`."""
    parts = _PARTS.fullmatch(name)
    assert parts is not None
    before, service, after = parts.groups("")
    return before + links.get(service, service).lower() + after


def _names_of_first(replica: Replica) -> tuple[tuple[str, str], ...]:
    named = [(name.lower(), at[0]) for at in replica["at"].values() for name in at[2:]]
    return tuple([(name, address) for name, address in named if f"{name}-1" in replica.get("own", ())])


def _own_address(name: str, found: list[Member], asking: _Client) -> list[str]:
    """Return the asking replica's own address if it has started beside the service's only replica, to replace it. It
    may want to listen at the service's name, too."""
    others = [member for member in found if member.address not in asking.addresses]
    is_successor = others and all(
        f"{name}-1" in member.replica.get("own", ()) and member.rank is None for member in others
    )
    return [address for own, address in asking.first_of if own == name][:1] if is_successor else []


def _in_one_network(found: list[Member]) -> list[Member]:
    """Keep each service in one network only: the first of the networks that it shares with the client."""
    first: dict[str, str] = {}
    for service in sorted({member.service for member in found}):
        first.setdefault(service.name, service.network)
    return [member for member in found if first[member.service.name] == member.service.network]


def _addresses_of(found: list[Member]) -> list[str]:
    return sorted({member.address for member in _in_one_network(found)})
