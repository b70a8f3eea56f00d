"""Manages tunnels that have no client: each first finishes with its previous client, and then waits for the next
one."""

import socket
from collections.abc import Callable

from .loop import IN, Loop
from .tunnel import RECORD, Tunnel

IDLE_S = 60.0
"""How long a tunnel waits for the next client. Firewalls forget idle connections after a few minutes."""
_END_S = 5.0
_MOST_DISCARDED = 16
"""A tunnel is closed if the other side sends more frames than this to a client that has left, or if its end frame takes
longer than `_END_S` to arrive."""
Asked = Callable[[Tunnel], None]
"""Reads what has arrived in a free tunnel, and closes or uses it."""


class SpareTunnels:
    """All tunnels without a client, up to a limit."""

    def __init__(self, loop: Loop, limit: int) -> None:
        self.loop = loop
        self._limit = limit
        self._all: dict[_Spare, None] = {}
        self._free: dict[str, dict[_Spare, None]] = {}
        """The free tunnels that this host has opened, by the certificate of the host at the other end."""

    def keep(self, tunnel: Tunnel, to: str = "", asked: Asked | None = None) -> None:
        """Keep a tunnel for reuse after its client has closed it. If this host opened the tunnel, `to` is the other
        host's certificate. Otherwise, `asked` is called when the next client arrives."""
        if len(self._all) < self._limit and _end(tunnel):
            spare = _Spare(self, tunnel, to, asked)
            self._all[spare] = None
            self.loop.watch(tunnel.fileno(), IN, spare)
            if tunnel.has_heard_end:
                self.free(spare)
        else:
            _end(tunnel)
            tunnel.tls.close()

    def free(self, spare: _Spare) -> None:
        """Mark a tunnel as free, now that both sides have finished with its previous client."""
        spare.tunnel.has_sent_end = spare.tunnel.has_heard_end = False
        spare.is_free = True
        # The host that opened a tunnel closes it first, so that it never sends a client into a closed tunnel.
        spare.until = self.loop.now + (IDLE_S if spare.asked is None else 2 * IDLE_S)
        if spare.asked is None:
            self._free.setdefault(spare.to, {})[spare] = None

    def take(self, to: str) -> Tunnel | None:
        """Return the most recently used tunnel to a host, so that unneeded ones expire. It is still watched for IN."""
        if to not in self._free:
            return None
        spare = next(reversed(self._free[to]))
        self.forget(spare)
        return spare.tunnel

    def forget(self, spare: _Spare) -> None:
        del self._all[spare]
        if spare.is_free and spare.asked is None:
            del self._free[spare.to][spare]
            if not self._free[spare.to]:
                del self._free[spare.to]

    def close(self, to: str) -> None:
        """Close the free tunnels to a host that has failed."""
        for spare in tuple(self._free.get(to, ())):
            spare.close()

    def sweep(self) -> None:
        """Close the tunnels that have waited for too long."""
        for spare in [candidate for candidate in self._all if candidate.until < self.loop.now]:
            spare.close()


def _end(tunnel: Tunnel) -> bool:
    """Send the end frame, and return whether that worked. If not, the other side notices that the connection is
    closed."""
    if tunnel.is_broken:
        return False
    try:
        tunnel.shutdown(socket.SHUT_WR)
    except OSError:
        return False
    return True


class _Spare:
    """A tunnel without a client."""

    __slots__ = ("_discarded", "_spares", "asked", "is_free", "to", "tunnel", "until")

    def __init__(self, spares: SpareTunnels, tunnel: Tunnel, to: str, asked: Asked | None) -> None:
        self.tunnel = tunnel
        self.to = to
        self.asked = asked
        self.is_free = False
        self.until = spares.loop.now + _END_S
        self._spares = spares
        self._discarded = 0

    def ready(self, events: int) -> None:
        """Handle what arrives: remaining data for the previous client, the next client, or the end of the
        connection."""
        if not self.is_free:
            self._finish()
        elif self.asked is None:
            self.close()
        else:
            self._spares.forget(self)
            self.asked(self.tunnel)

    def _finish(self) -> None:
        try:
            self.tunnel.recv(RECORD)
        except BlockingIOError:
            return
        except OSError:
            self.close()
            return
        self._discarded += 1
        if self.tunnel.has_heard_end:
            self._spares.free(self)
        elif self._discarded > _MOST_DISCARDED:
            self.close()

    def close(self) -> None:
        self._spares.forget(self)
        self._spares.loop.close(self.tunnel.tls)
