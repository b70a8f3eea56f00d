"""Clients that send many requests use one connection, as long as the server keeps it open."""

import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from raftyard.actors.errors import Conflict
from raftyard.api import Client

connections: list[int] = []


class ClosesAfterTwo(BaseHTTPRequestHandler):
    """A server that closes each connection after two requests, without saying so."""

    protocol_version = "HTTP/1.1"

    def setup(self) -> None:
        super().setup()
        connections.append(0)

    def do_POST(self) -> None:
        connections[-1] += 1
        sent = self.rfile.read(int(self.headers["Content-Length"]))
        status = 409 if b"wrong" in sent else 200
        answer = json.dumps({"title": "refused"}).encode() if status == 409 else sent
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)
        self.close_connection = connections[-1] == 2

    def log_message(self, *_: object) -> None:
        """Nobody reads it."""


@pytest.fixture
def client() -> Iterator[Client]:
    server = ThreadingHTTPServer(("127.0.0.1", 0), ClosesAfterTwo)
    Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    connections.clear()
    yield Client(f"http://127.0.0.1:{server.server_port}").keeping_connections()
    server.shutdown()
    server.server_close()


def test_a_connection_serves_several_requests_and_is_replaced_once_it_is_closed(client: Client) -> None:
    assert [client.ask("POST", "x", {"n": n}) for n in range(5)] == [{"n": n} for n in range(5)]
    assert connections == [2, 2, 1]


def test_errors_are_those_of_other_requests_and_leave_the_connection_open(client: Client) -> None:
    with pytest.raises(Conflict, match="refused"):
        client.ask("POST", "x", {"wrong": True})
    assert client.ask("POST", "x", {"n": 1}) == {"n": 1}
    assert connections == [2]
