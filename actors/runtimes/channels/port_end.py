"""A connection to a port of a replica, from the machine that its engine belongs to."""

import socket

from ..channel_buffers import ChannelBuffers
from ..interface import EngineRefused, ObservedReplica
from .transfer import SocketStream, Transfer, standard_output

_CONNECT_S = 10.0


def connect(seen: ObservedReplica, port: int, buffers: ChannelBuffers) -> Transfer:
    """Connect to a port, given by its number inside the replica, and return the `OpenEnd`."""
    return Transfer(buffers, lambda: PortEnd(seen, port))


class PortEnd:
    """An `End` for Transfer."""

    def __init__(self, seen: ObservedReplica, port: int) -> None:
        if not seen.address:
            raise EngineRefused(f"{seen.service}.{seen.slot} has no address that its host can reach")
        number = dict(seen.ports).get(port, port)
        try:
            self._connection = socket.create_connection((seen.address, number), _CONNECT_S)
        except OSError as error:
            reason = error.strerror or str(error)
            raise EngineRefused(f"port {port} of {seen.service}.{seen.slot} cannot be reached: {reason}") from None
        self.input = SocketStream(self._connection)
        self.outputs = ((self.input, standard_output),)

    def exit_code(self, *, has_output: bool) -> int | None:
        """Return 0 once the replica has closed the connection, and None until then."""
        return None if has_output else 0

    def resize(self, rows: int, columns: int) -> None:
        """Do nothing: a connection has no terminal."""

    def signal(self, name: str) -> None:
        """Do nothing: a connection has no process."""

    def close(self) -> None:
        self._connection.close()
