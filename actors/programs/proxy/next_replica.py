"""The replicas behind one published port: which one is next, which could not be reached, and which will be stopped."""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Any, NamedTuple

from .loop import Loop
from .traffic import Traffic
from .tunnel import Stream

Endpoint = tuple[str, int]


class Pass(NamedTuple):
    """What is needed to forward clients to another host."""

    key: str
    name: str
    """Of the published port."""
    certificate: str
    """Empty if the host has an earlier version, which cannot encrypt."""
    uses_siv: bool = False
    """For datagrams: whether both proxies have AES-SIV."""


Address = tuple[str, int, bool | Pass]
"""Host, port, and whether it expects the PROXY protocol. For another host that has replicas: the pass."""
Connect = Callable[[Stream, bytes], None]
"""Finds another replica for a client and its request."""

_AVOID_S = 2.0
"""For this long, a replica that could not be reached is tried last."""
LEAVE_S = 10.0
"""How long a replica that will be stopped may take to finish its requests. Then it counts as done."""


class Replica:
    """An address, and the clients that it serves. Another host that has replicas counts as one."""

    def __init__(self, address: Address, connect: Connect, traffic: Traffic) -> None:
        self.key = address
        self.traffic = traffic
        self.address = address[:2]
        self.proxy_protocol = address[2] is True
        self.pass_ = address[2] if isinstance(address[2], Pass) else None
        self.family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        self.connect = connect
        self.header = b""
        """Names it to the clients of domains."""
        self.sessions: dict[Any, None] = {}
        self.dials = 0
        """The number of clients that are being connected to it."""
        self.opening: dict[Any, None] = {}
        """Those of them for which a tunnel is being opened."""
        self.queued: dict[Any, None] = {}
        """Those that wait for their turn to do so."""
        self.connected_at = 0.0
        """When the last one was connected."""
        self.avoid_until = 0.0
        self.left_at: float | None = None
        """When it stopped getting new clients. None: it gets them."""

    def __str__(self) -> str:
        return f"{self.address[0]}:{self.address[1]}"


class PortReplicas:
    """Replicas that get new clients, in turn, and those that only finish their requests. `silent` are the addresses
    that do not answer."""

    def __init__(self, loop: Loop, connect: Connect, silent: set[Endpoint]) -> None:
        self.current: list[Replica] = []
        self.preferred: list[Replica] = []
        """The current ones that answer: those of this host, or else other hosts."""
        self.leaving: list[Replica] = []
        self.name = ""
        self.traffic = Traffic()
        self._loop = loop
        self._connect = connect
        self._silent = silent
        self._turn = 0

    def belong_to(self, name: str) -> None:
        """The name of the published port. Another service is counted from 0."""
        if name != self.name:
            self.name, self.traffic = name, Traffic()
            for one in (*self.current, *self.leaving):
                one.traffic = self.traffic

    def replace(self, addresses: list[Address]) -> None:
        """Set the replicas that get new clients."""
        known = {one.key: one for one in (*self.leaving, *self.current)}
        for one in self.current:
            one.left_at = self._loop.now
        self.current = [
            known.get(address) or Replica(address, self._connect, self.traffic) for address in dict.fromkeys(addresses)
        ]
        for one in self.current:
            one.left_at = None
        self.leaving = [one for one in known.values() if one.left_at is not None]
        self.rank()

    def rank(self) -> None:
        """Determine the preferred ones again."""
        answering = [one for one in self.current if one.address not in self._silent]
        self.preferred = [one for one in answering if one.pass_ is None] or answering

    def choose(self, tried: tuple[Replica, ...] = ()) -> Replica | None:
        """The next replica that was not tried yet. None if all were. Silent ones only count if all are silent."""
        self._turn += 1
        if self.preferred and not tried:
            chosen = self.preferred[self._turn % len(self.preferred)]
            if chosen.avoid_until <= self._loop.now and chosen.address not in self._silent:
                return chosen
        answering = [one for one in self.current if one.address not in self._silent]
        left = [one for one in answering or self.current if one not in tried]
        reachable = [one for one in left if one.avoid_until <= self._loop.now]
        best = [one for one in reachable if one.pass_ is None] or reachable
        return best[self._turn % len(best)] if best else min(left, key=lambda one: one.avoid_until, default=None)

    def has_better(self, replica: Replica) -> bool:
        """Whether its clients should go to another one, because it is silent, or on another host without need."""
        if replica.pass_ is None and replica.address not in self._silent:
            return False
        return replica not in self.preferred and any(one.avoid_until <= self._loop.now for one in self.preferred)

    def failed(self, replica: Replica, reason: str) -> None:
        """The replica could not be reached."""
        replica.avoid_until = self._loop.now + _AVOID_S
        self.traffic.refused += 1
        self._loop.say(f"replica cannot be reached replica={replica}: {reason}")

    def busy(self) -> list[tuple[str, int]]:
        """Replicas that will be stopped but still answer requests."""
        self.leaving = [one for one in self.leaving if one.sessions]
        recent = [one for one in self.leaving if self._loop.now - (one.left_at or 0.0) < LEAVE_S]
        return [one.address for one in recent if any(session.is_busy() for session in one.sessions)]

    def sessions(self) -> list[Any]:
        """All clients."""
        return [session for one in (*self.current, *self.leaving) for session in one.sessions]
