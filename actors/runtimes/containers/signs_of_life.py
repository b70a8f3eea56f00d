"""Finds out which containers still run while their engine cannot be asked, by connecting to them."""

import errno
import selectors
import socket
import time
from collections.abc import Sequence
from contextlib import ExitStack

from ..interface import ObservedReplica

TIMEOUT_S = 1.0
MAX_SOCKETS = 200
_ANY_PORT = 9
"""The port that is probed for containers without ports. Their kernel refuses the connection, which counts as an
answer."""


def probe_containers(replicas: Sequence[ObservedReplica], *, shares_address: bool) -> dict[str, bool]:
    """See `Runtime.probe_replicas`. A container's address only answers as long as it runs. If it has the address of
    its machine, as always with `shares_address`, only an open port counts."""
    targets = []
    for replica in replicas:
        is_own = bool(replica.address) and not shares_address and replica.address != "127.0.0.1"
        ports = [port for _, port in replica.ports if port]
        if is_own or (replica.address and ports):
            targets.append((replica, ports[0] if ports else _ANY_PORT, is_own))
    answers = {}
    for first in range(0, len(targets), MAX_SOCKETS):
        batch = targets[first : first + MAX_SOCKETS]
        results = _connect_all([(replica.address, port) for replica, port, _ in batch])
        for (replica, _, is_own), result in zip(batch, results, strict=True):
            answers[replica.id] = result == 0 or (is_own and result == errno.ECONNREFUSED)
    return answers


def _connect_all(addresses: Sequence[tuple[str, int]]) -> list[int]:
    """Connect to all at once, and return 0 or the error number for each. No data is sent."""
    results = [errno.ETIMEDOUT] * len(addresses)
    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        for index, address in enumerate(addresses):
            connection = stack.enter_context(socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET))
            connection.setblocking(False)
            try:
                result = connection.connect_ex(address)
            except OSError:  # The name of a remote engine's machine cannot be resolved.
                continue
            if result == errno.EINPROGRESS:
                selector.register(connection, selectors.EVENT_WRITE, (index, connection))
            else:
                results[index] = result
        end_s = time.monotonic() + TIMEOUT_S
        while selector.get_map() and (ready := selector.select(max(0.0, end_s - time.monotonic()))):
            for key, _ in ready:
                index, connection = key.data
                results[index] = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                selector.unregister(connection)
    return results
