"""The connections of a process that uses a group without being a member. It does not listen: answers arrive on the
connections of their questions."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from importlib.metadata import version
from math import inf
from threading import Lock, Thread
from time import monotonic
from typing import Any

import zmq
from zmq.utils.monitor import recv_monitor_message

from .codec import MAX_FRAME, Unreadable, decode, encode
from .hello import Hello
from .interface import ActorLocations, split
from .keys import Keys
from .zeromq import (
    CHANGES,
    CLIENT,
    CONNECT_MS,
    HEARTBEAT_MS,
    QUEUE,
    RECONNECT_MS,
    REDIAL_MS,
    REFUSED,
    SILENCE_MS,
)

_FOLLOW, _CLOSE = b"follow", b"close"


class ClientTransport:
    """A `Transport`. One thread owns all connections, and others pass it their messages through a socket."""

    def __init__(
        self,
        keys: Keys,
        places: ActorLocations,
        deliver: Callable[[str, Any], None],
        disconnected: Callable[[str], None],
    ) -> None:
        self.counts: dict[str, int] = {}
        self._keys = keys
        self._places = places
        self._deliver = deliver
        self._disconnected = disconnected
        self._hello = f"X-Raftyard:{Hello(version('raftyard'))}".encode()
        self._problems: dict[str, str] = {}
        self._dealers: dict[str, Any] = {}
        self._monitors: dict[str, Any] = {}
        self._redial_at: dict[str, float] = {}
        """When to reconnect to each member that has refused the key. ZeroMQ does not retry by itself, but the member
        may be upgraded in the meantime."""
        self._context = zmq.Context()
        self._orders = self._context.socket(zmq.PULL)
        self._entrance = self._context.socket(zmq.PUSH)
        self._orders.bind("inproc://orders")
        self._entrance.connect("inproc://orders")
        self._lock = Lock()
        self._thread = Thread(target=self._run, name="raftyard-group-client", daemon=True)
        self._thread.start()

    def send(self, to: str, message: Any) -> bool:
        member = self._places.get(to)
        if member is None:
            to, _, member = to.rpartition("@")
        if member not in self._dealers:
            return False
        self._order(member.encode(), encode(to, message))
        return True

    def follow(self, peers: tuple[str, ...]) -> None:
        self._order(_FOLLOW, " ".join(peers).encode())

    def problems(self) -> dict[str, str]:
        return dict(self._problems)

    def close(self) -> None:
        with self._lock:
            if not self._entrance.closed:
                self._entrance.send_multipart([_CLOSE, b""])
                self._thread.join()
                self._context.destroy(0)

    def _order(self, subject: bytes, content: bytes) -> None:
        with self._lock:
            if not self._entrance.closed:
                self._entrance.send_multipart([subject, content])

    def _run(self) -> None:
        while True:
            sockets = [self._orders, *self._dealers.values(), *self._monitors.values()]
            ready, _, _ = zmq.select(sockets, [], [], REDIAL_MS / 1000)
            for member in tuple(self._dealers):
                self._serve_connection(member, ready)
            if self._orders in ready:
                subject, content = self._orders.recv_multipart()
                if subject == _CLOSE:
                    return
                if subject == _FOLLOW:
                    self._connect_to(content.decode().split())
                elif (dealer := self._dealers.get(subject.decode())) is not None:
                    try:
                        dealer.send(content, zmq.NOBLOCK)
                    except zmq.Again:
                        self.counts["not-connected"] = self.counts.get("not-connected", 0) + 1

    def _serve_connection(self, member: str, ready: list[Any]) -> None:
        if self._dealers[member] in ready:
            with suppress(Unreadable):  # The message of a newer version.
                self._deliver(*decode(self._dealers[member].recv(), member))
        if self._monitors[member] in ready:
            self._note_change(member, recv_monitor_message(self._monitors[member])["event"])
        if self._redial_at.get(member, inf) <= monotonic():
            self._disconnect(member)
            self._connect(member)

    def _note_change(self, member: str, event: int) -> None:
        if event == zmq.EVENT_HANDSHAKE_SUCCEEDED:
            self._problems.pop(member, None)
        elif event == zmq.EVENT_DISCONNECTED:
            self._problems.setdefault(member, "not reachable")
            self._disconnected(member)
        elif event == zmq.EVENT_HANDSHAKE_FAILED_AUTH:
            self._problems[member] = "accepts no clients: upgrade its Raftyard"
            self._redial_at[member] = monotonic() + REDIAL_MS / 1000
        else:
            self._problems[member] = f"{REFUSED}: check the secret, and write the address as in its `me`"

    def _connect_to(self, members: list[str]) -> None:
        for member in self._dealers.keys() - members:
            self._disconnect(member)
            self._problems.pop(member, None)
        for member in members - self._dealers.keys():
            self._problems[member] = "not reachable"
            self._connect(member)

    def _connect(self, member: str) -> None:
        dealer = self._context.socket(zmq.DEALER)
        dealer.set_hwm(QUEUE)
        dealer.maxmsgsize = 2 * MAX_FRAME
        dealer.ipv6 = ":" in split(member)[0]
        dealer.immediate = True  # Otherwise, messages to a process that is down would arrive when it returns.
        dealer.reconnect_ivl = RECONNECT_MS
        dealer.connect_timeout = CONNECT_MS
        dealer.heartbeat_ivl = HEARTBEAT_MS
        dealer.heartbeat_timeout = SILENCE_MS
        dealer.curve_secretkey, dealer.curve_publickey = self._keys.private(CLIENT), self._keys.public(CLIENT)
        dealer.curve_serverkey = self._keys.public(member)
        dealer.setsockopt(zmq.METADATA, self._hello)
        self._dealers[member], self._monitors[member] = dealer, dealer.get_monitor_socket(CHANGES)
        try:
            dealer.connect(f"tcp://{member}")
        except zmq.ZMQError:
            self._problems[member] = "is not a valid address"

    def _disconnect(self, member: str) -> None:
        dealer = self._dealers.pop(member)
        dealer.disable_monitor()
        self._monitors.pop(member).close(0)
        dealer.close(0)
        self._redial_at.pop(member, None)
