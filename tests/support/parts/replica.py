"""A replica for tests of the proxy: a listening socket, and its answers as the test gives them."""

import select
import socket
from threading import Thread

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.state.specs.service import HostPort

WITHIN_S = 10.0


class Replica:
    """Listens on a free port of 127.0.0.1."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.settimeout(WITHIN_S)
        self.backend = Backend(host="127.0.0.1", port=self._listener.getsockname()[1])

    def accept(self) -> socket.socket:
        """The next client that the proxy brings."""
        client, _ = self._listener.accept()
        client.settimeout(WITHIN_S)
        return client

    def is_asked(self) -> bool:
        """Whether a client is waiting to be accepted."""
        return bool(select.select([self._listener], [], [], 0)[0])

    def stop(self) -> None:
        """New clients are refused."""
        self._listener.close()


class AnsweringReplica(Replica):
    """Answers one request a connection with `!`, until it is stopped: then it drops whatever it has."""

    def __init__(self) -> None:
        super().__init__()
        self._thread = Thread(target=self._answer)
        self._thread.start()

    def _answer(self) -> None:
        while True:
            accepted, _ = self._listener.accept()
            with accepted:
                if accepted.recv(100) == b"stop":
                    return
                accepted.sendall(b"!")

    def stop(self) -> None:
        """Through its own door, so that it stops between two requests."""
        with client(self.backend.port) as last:
            last.sendall(b"stop")
            self._thread.join()
        super().stop()


def client(port: int, host: str = "127.0.0.1") -> socket.socket:
    return socket.create_connection((host, port), WITHIN_S)


def received(connection: socket.socket) -> bytes:
    """Everything until the other side closes its half."""
    parts = []
    while part := connection.recv(1 << 16):
        parts.append(part)
    return b"".join(parts)


def published(*backends: Backend, service: str = "web", **port: object) -> PublishedPort:
    spec = HostPort(**{"published": 0, "target": 80, "mode": "ingress"} | port)
    return PublishedPort(cluster="0", service=service, port=spec, backends=backends)
