"""How many requests to a domain fail while its service is updated, while domains change, and while Raftyard restarts.

Clients keep their connections, and a WebSocket to another service stays open. Replicas are processes, so this needs
HAProxy, but no container engine.
"""

import os
import sys
import threading
import time
from collections.abc import Callable
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from . import Options, number, talk
from ._https import DOMAIN, connect, free_ports, wait_for
from ._server import Server, until

REPLICA = """
import asyncio, os

SWITCH = (b"HTTP/1.1 101 Switching Protocols\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n"
          b"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\\r\\n\\r\\n")

async def serve(reader, writer):
    try:
        while True:
            asked = await reader.readuntil(b"\\r\\n\\r\\n")
            if b"upgrade: websocket" in asked.lower():
                writer.write(SWITCH)
                while data := await reader.read(4096):
                    writer.write(data)
                return
            writer.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\nok")
    except (asyncio.IncompleteReadError, ConnectionError):
        pass
    finally:
        writer.close()

async def main():
    server = await asyncio.start_server(serve, "127.0.0.1", int(os.environ["PORT"]))
    await server.serve_forever()

asyncio.run(main())
"""
CHAT = "chat.localhost"
UPGRADE = (
    f"GET / HTTP/1.1\r\nHost: {CHAT}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n"
)
PAUSE_S = 0.01


class Clients:
    """Each sends its next request after a pause. HTTP clients repeat a GET if a kept connection was closed without any
    answer (RFC 9112, 9.3.1), which is counted apart. Everything else that is not 200 has failed."""

    def __init__(self, port: int, count: int) -> None:
        self._port = port
        self.answered = self.repeated = self.failed = 0
        self._goes_on, self._lock = True, threading.Lock()
        self._threads = [threading.Thread(target=self._run) for _ in range(count)]
        for thread in self._threads:
            thread.start()

    def _run(self) -> None:
        connection, is_kept = None, False
        while self._goes_on:
            try:
                if connection is None:
                    connection, is_kept = connect(self._port), False
                connection.sendall(f"GET / HTTP/1.1\r\nHost: {DOMAIN}\r\n\r\n".encode())
                response = HTTPResponse(connection)
                response.begin()
                is_fine = response.status == 200 and response.read() == b"ok"
                with self._lock:
                    self.answered += is_fine
                    self.failed += not is_fine
                is_kept = True
            except OSError, HTTPException:
                with self._lock:
                    self.repeated += is_kept
                    self.failed += not is_kept
                connection = None
            time.sleep(PAUSE_S)

    def end(self) -> dict[str, int]:
        self._goes_on = False
        for thread in self._threads:
            thread.join()
        return {"answered": self.answered, "repeated": self.repeated, "failed": self.failed}


def run(options: Options) -> dict[str, Any]:
    """`--clients 16`: how many keep a connection."""
    http_port, https_port = free_ports(2)
    os.environ["WEB_PORTS"] = f"{http_port},{https_port}"
    with TemporaryDirectory() as folder, Server("process") as server:
        replica = Path(folder) / "replica.py"
        replica.write_text(REPLICA)
        spec = {"command": [sys.executable, str(replica)], "replicas": 3, "update": {"order": "start-first"}}

        def put(version: int, *more: str) -> None:
            server.put("web", **spec, env={"VERSION": str(version)}, domains=[DOMAIN, *more])

        put(0)
        server.put("chat", command=spec["command"], domains=[CHAT])
        until(lambda: server.running("web") == 3 and server.running("chat") == 1)
        wait_for(lambda: connect(https_port).close())
        wait_for(lambda: connect(https_port, CHAT).close())
        chat = connect(https_port, CHAT)
        chat.sendall(UPGRADE.encode())
        assert b" 101 " in chat.recv(4096)

        def update() -> None:
            put(1)
            until(lambda: server.is_updated("web"))

        def change() -> None:
            for count in range(4):
                put(0, *[f"new{number}.localhost" for number in range(count + 1)])
                time.sleep(1)

        report: dict[str, Any] = {"runs": 1}
        steps: dict[str, Callable[[], None]] = {"new_domains": change, "restart": server.restart, "update": update}
        for name, step in steps.items():
            clients = Clients(https_port, number(options, "clients", 16))
            time.sleep(1)
            step()
            time.sleep(1)
            chat.sendall(b"still there?")
            report[name] = clients.end() | {"websocket_is_open": chat.recv(100) == b"still there?"}
            talk(f"{name}: {report[name]}")
        return report
