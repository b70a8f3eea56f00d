"""A stand-in for the ports of a machine, some of which other programs have."""

from raftyard.actors.errors import PortInUse


class PortsOfOthers:
    """Ports of which somebody else holds some."""

    def __init__(self, *taken: int) -> None:
        self.taken = set(taken)
        self.open_ports: set[int] = set()

    def open(self, host: str, port: int, cluster: str, address: str) -> None:
        if port in self.taken:
            raise PortInUse(host, port)
        self.open_ports.add(port)

    def close(self, host: str, port: int) -> None:
        self.open_ports.discard(port)
