"""Finds out which replicas on this host have stopped answering, even while Raftyard is down.

They are asked with ARP, which needs no port, and which their kernel answers however busy they are.
"""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress

from .links import own_link, own_mac
from .replicas import Replica

_ALL_S, _AGAIN_S = 1.0, 0.25
"""The time between requests to a replica that answers, and to one that does not."""
_MANY, _MANY_S = 25, 2.0
"""With more than `_MANY` replicas, responsive ones are only asked every `_MANY_S`, because these requests take a
quarter of an idle host's CPU time."""
_SILENT, _GONE = 2, 10
"""After how many unanswered requests in a row a replica counts as silent, and as gone."""
_AT_ONCE = 32
"""How many requests are sent in one batch. The answers of many more replicas would not fit into the buffer."""
_ARP = 0x0806
_REQUEST = struct.pack(">3H2BH", _ARP, 1, 0x0800, 6, 4, 1)
_SENDER = slice(22, 32)


class Probes:
    """Probes the replicas on this host. It counts rounds instead of time, so that a connector that was starved does not
    blame the replicas."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ARP))
        self._socket.setblocking(False)
        self._missed: dict[bytes, int] = {}
        """How many requests each replica has not answered, including the one under way. The key is the sender of the
        expected answer."""
        self._requests: list[tuple[bytes, bytes, tuple[str, int]]] = []
        """For each replica: the sender of the expected answer, the request's frame, and where to send it."""
        self._all_s = 0.0
        self.has_answer = False
        """Whether any replica has ever answered."""

    def expect(self, networks: Iterable[Mapping[str, str]], replicas: Iterable[Replica]) -> None:
        """Prepare the requests, so that a round costs little. Each replica is asked in its first network."""
        own = {str(network["number"]): network["address"].partition("/")[0] for network in networks}
        self._requests = []
        for replica in replicas:
            if (network := next(iter(replica["at"]))) in own:
                me = _encode_sender(own[network], own_mac(own[network]))
                other = _sender_of(replica)
                frame = other[:6] + me[:6] + _REQUEST + me + bytes(6) + other[6:]
                self._requests.append((other, frame, (own_link(network), _ARP)))

    def ask(self, now_s: float) -> float:
        """Run one round of probes, and return when the next one is due."""
        self._receive()
        before = self._missed
        self._missed = {}
        requests = self._requests
        if now_s >= self._all_s:
            all_s = _MANY_S if len(requests) > _MANY else _ALL_S
            self._all_s = now_s + max(_AGAIN_S, all_s - time.time() % all_s)  # together with other periodic work
        else:
            requests = [request for request in requests if request[0] in before]
        for first in range(0, len(requests), _AT_ONCE):
            for sender, frame, link in requests[first : first + _AT_ONCE]:
                try:
                    self._socket.sendto(frame, link)
                except OSError:  # Its network is not connected yet.
                    continue
                self._missed[sender] = before.get(sender, 0) + 1
            self._receive()
        return now_s + _AGAIN_S if self._missed else self._all_s

    def _receive(self) -> None:
        with suppress(BlockingIOError):
            while True:
                if self._missed.pop(self._socket.recv(64)[_SENDER], 0):
                    self.has_answer = True

    def judge(self, replicas: Iterable[Replica]) -> list[Replica]:
        """Return the replicas that are not gone, with the silent ones marked."""
        if not self._missed:
            return list(replicas)
        counted = [(replica, self._missed.get(_sender_of(replica), 0)) for replica in replicas]
        return [
            replica | {"silent": True} if missed > _SILENT else replica
            for replica, missed in counted
            if missed <= _GONE
        ]


def _sender_of(replica: Replica) -> bytes:
    address, mac, *_ = next(iter(replica["at"].values()))
    return _encode_sender(address, mac)


def _encode_sender(address: str, mac: str) -> bytes:
    """Encode a hardware address and an IP address, as they follow each other in ARP."""
    return bytes.fromhex(mac.replace(":", "")) + socket.inet_aton(address)
