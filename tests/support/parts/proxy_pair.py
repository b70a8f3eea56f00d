"""Two proxies on loopback, as those of two hosts."""

import socket

import msgspec
from replica import WITHIN_S, Replica, published
from yard_process import free_base

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.messages import Gate


class ProxyPair:
    """Host `a` listens on 127.0.0.1 and `b` on 127.0.0.2, both on the same published port."""

    def __init__(self, *, proxy_protocol: bool = True) -> None:
        self._proxy_protocol = proxy_protocol
        self.port = free_base()
        self.a, self.b = ProxyProcess(None, "127.0.0.1"), ProxyProcess(None, "127.0.0.2")
        self.a.admit("127.0.0.1", 0, ("b",))
        self.b.admit("127.0.0.2", 0, ("a",))

    def serve(self, proxy: ProxyProcess, *replicas: Replica, to: tuple[Gate, ...] = ()) -> Gate:
        """Where the proxy accepts clients of the other host."""
        backends = [msgspec.structs.replace(one.backend, proxy_protocol=self._proxy_protocol) for one in replicas]
        return self._serve(proxy, published(*backends, published=self.port), to)

    def serve_datagrams(self, proxy: ProxyProcess, *replicas: socket.socket, to: tuple[Gate, ...] = ()) -> Gate:
        """The same for UDP."""
        backends = [Backend(host="127.0.0.1", port=one.getsockname()[1]) for one in replicas]
        return self._serve(proxy, published(*backends, published=self.port, protocol="udp"), to)

    def close(self) -> None:
        self.a.close()
        self.b.close()

    def _serve(self, proxy: ProxyProcess, port: PublishedPort, to: tuple[Gate, ...]) -> Gate:
        state = proxy.serve((msgspec.structs.replace(port, elsewhere=to),), True)
        assert state.gate is not None and not state.ports[0].problem
        return state.gate


def datagram_socket() -> socket.socket:
    opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    opened.bind(("127.0.0.1", 0))
    opened.settimeout(WITHIN_S)
    return opened
