"""A web server and its clients that cost little, to load what stands between them; each in one thread on loopback.

`python -m benchmarks._http` is a server: it says its port on stdout and answers until it is ended.
"""

import contextlib
import select
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Self

REQUEST = b"GET / HTTP/1.1\r\nHost: web\r\n\r\n"
LAST_REQUEST = b"GET / HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n"
LARGE_REQUEST = b"GET /large HTTP/1.1\r\nHost: web\r\nConnection: close\r\n\r\n"
ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n" + b"x" * 100
LARGE = 1 << 28


class Servers:
    """Some servers, each a process, as a context manager; `ports` are where they answer."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._processes: list[subprocess.Popen[str]] = []
        self.ports: list[int] = []

    def __enter__(self) -> Self:
        for _ in range(self._count):
            command = [sys.executable, "-m", "benchmarks._http"]
            root = Path(__file__).parent.parent
            self._processes.append(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=root))
        for process in self._processes:
            assert process.stdout is not None
            self.ports.append(int(process.stdout.readline()))
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.communicate()


def requests(port: int, clients: int, for_s: float, *, anew: bool = False, host: str = "127.0.0.1") -> int:
    """How many requests are answered when each client sends the next one at once; anew: on a new connection each."""
    asked = LAST_REQUEST if anew else REQUEST
    poller = select.epoll()
    sockets: dict[int, socket.socket] = {}

    def connect() -> None:
        connection = socket.create_connection((host, port))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sockets[connection.fileno()] = connection
        poller.register(connection.fileno(), select.EPOLLIN)
        connection.sendall(asked)

    for _ in range(clients):
        connect()
    answered, until = 0, time.monotonic() + for_s
    while time.monotonic() < until:
        for fd, _ in poller.poll(1.0):
            connection = sockets[fd]
            if connection.recv(4096):
                answered += 1
                if not anew:
                    connection.sendall(asked)
            elif anew:
                sockets.pop(fd).close()
                connect()
            else:
                raise RuntimeError("a connection ended before its answer")
    for connection in sockets.values():
        connection.close()
    return answered


def download(port: int) -> int:
    """The bytes of a large answer, read and dropped."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(LARGE_REQUEST)
        buffer, received = bytearray(1 << 20), 0
        while size := connection.recv_into(buffer):
            received += size
    return received


def _serve() -> None:
    listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
    print(listener.getsockname()[1], flush=True)
    poller = select.epoll()
    poller.register(listener.fileno(), select.EPOLLIN)
    sockets: dict[int, socket.socket] = {}
    chunk = b"x" * (1 << 20)
    while True:
        for fd, _ in poller.poll():
            if fd == listener.fileno():
                client, _ = listener.accept()
                sockets[client.fileno()] = client
                poller.register(client.fileno(), select.EPOLLIN)
                continue
            client = sockets[fd]
            # A client whose time is over leaves without its last answer.
            with contextlib.suppress(OSError):
                asked = client.recv(4096)
                # Proxies add headers.
                if asked.startswith(b"GET / ") and b"Connection: close" not in asked:
                    client.sendall(ANSWER)
                    continue
                if asked.startswith(b"GET / "):
                    client.sendall(ANSWER)
                elif asked:
                    for _ in range(LARGE // len(chunk)):
                        client.sendall(chunk)
            sockets.pop(fd).close()


if __name__ == "__main__":
    _serve()
