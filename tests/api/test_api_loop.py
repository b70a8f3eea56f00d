"""The event loop: which connections it looks at, and when."""

import socket
import threading
from contextlib import ExitStack
from io import BytesIO

import pytest

from raftyard.api import Server
from raftyard.api.listening.connection import Channel
from raftyard.api.listening.event_loop import Loop

REQUEST = b"GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n"


@pytest.fixture(autouse=True)
def _only_events_wake_the_loop(monkeypatch):
    monkeypatch.setattr("raftyard.api.listening.event_loop.CHECK_ALL_S", 3600.0)


@pytest.fixture
def slow():
    """Requests to /slow wait for this."""
    slow = threading.Event()
    yield slow
    slow.set()


@pytest.fixture
def server(slow, monkeypatch):
    """A server that has room for 16 ports and connections."""
    monkeypatch.setattr("raftyard.api.server.open_file_limit", lambda: 272)

    def app(environ, start_response):
        if environ["PATH_INFO"] == "/slow":
            assert slow.wait(20)
        body = environ["PATH_INFO"].encode()
        start_response("200 OK", [("Content-Length", str(len(body)))])
        return [body]

    server = Server(app)
    server.start()
    yield server
    slow.set()
    server.stop()


def connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), timeout=20)


def receive(client: socket.socket, end: bytes) -> bytes:
    data = b""
    while not data.endswith(end):
        more = client.recv(1000)
        assert more, f"closed after {data!r}"
        data += more
    return data


def ask(client: socket.socket, path: bytes) -> bytes:
    client.sendall(REQUEST % path)
    return receive(client, b"\r\n\r\n" + path)


def test_a_request_costs_nothing_for_idle_connections(server, monkeypatch):
    port = server.open(0)
    asked = []
    readable = Channel.readable

    def count(channel):
        asked.append(channel.addr)
        return readable(channel)

    with ExitStack() as stack:
        idle, busy = [stack.enter_context(connect(port)) for _ in range(2)]
        assert ask(idle, b"/a") and ask(busy, b"/b")
        monkeypatch.setattr(Channel, "readable", count)
        for _ in range(20):
            ask(busy, b"/c")

        assert busy.getsockname() in asked
        assert idle.getsockname() not in asked


def test_functions_queued_between_two_turns_of_the_loop_run_at_once():
    """For example, to answer a request whose time is up."""
    done = threading.Event()

    def turn_twice():
        loop = Loop()
        loop.call(loop.make_calls)
        loop.turn()
        loop.call(done.set)
        loop.turn()
        loop.close()

    threading.Thread(target=turn_twice, daemon=True).start()

    assert done.wait(20)


def test_a_response_is_sent_in_one_piece(server, monkeypatch):
    sent = []
    send = Channel.send

    def count(channel, data, do_close=True):
        sent.append(bytes(data))
        return send(channel, data, do_close)

    monkeypatch.setattr(Channel, "send", count)
    with connect(server.open(0)) as client:
        assert [ask(client, b"/a")] == sent


def test_data_that_was_sent_is_not_kept():
    """Otherwise, each event stream would occupy up to 16 MiB."""
    chunk, all_read = b"x" * 100_000, threading.Semaphore()

    def app(environ, start_response):
        start_response("200 OK", [("Content-Length", str(10 * len(chunk)))])
        return (chunk for _ in range(10) if all_read.acquire())

    server = Server(app)
    server.start()
    with connect(server.open(0)) as client:
        client.sendall(REQUEST % b"/")
        with client.makefile("rb") as stream:
            while stream.readline().strip():
                pass
            (channel,) = [thing for thing in server._loop.values() if isinstance(thing, Channel)]
            channel.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 32_768)  # Chunks are sent in parts.
            for _ in range(10):  # Like a stream's, this client keeps up.
                assert stream.read(len(chunk)) == chunk
                all_read.release()
        with channel.outbuf_lock:
            files = [buffer.getfile() for buffer in channel.outbufs]
            kept = sum(len(file.getvalue()) for file in files if isinstance(file, BytesIO))
    server.stop()

    assert kept <= len(chunk)


def test_requests_that_arrive_during_another_are_answered_in_order(server, slow):
    with connect(server.open(0)) as client, connect(server.open(0)) as other:
        client.sendall(REQUEST % b"/slow")
        ask(other, b"/a")
        client.sendall(REQUEST % b"/b" + REQUEST % b"/c")
        ask(other, b"/d")
        slow.set()
        answers = receive(client, b"/c")

    assert answers.index(b"/slow") < answers.index(b"/b") < answers.index(b"/c")


def test_a_client_may_send_its_next_body_only_after_the_previous_response(server):
    with connect(server.open(0)) as client:
        upload = b"POST /b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n"
        client.sendall(REQUEST % b"/a" + upload)
        answers = receive(client, b"100 Continue\r\n\r\n")
        client.sendall(b"ok")

        assert b"\r\n\r\n/a" in answers
        assert receive(client, b"\r\n\r\n/b")


def test_a_client_that_has_sent_its_last_request_gets_the_response(server, monkeypatch):
    port = server.open(0)
    check = Channel.check
    with connect(port) as client, connect(port) as other:
        waiting = [client.getsockname()]

        def check_while_the_loop_turns(channel):
            check(channel)
            if channel.addr in waiting:
                waiting.clear()
                for _ in range(3):
                    ask(other, b"/other")

        monkeypatch.setattr(Channel, "check", check_while_the_loop_turns)
        client.sendall(REQUEST % b"/a")
        client.shutdown(socket.SHUT_WR)

        assert receive(client, b"\r\n\r\n/a")
        assert not waiting


@pytest.mark.slow
def test_a_long_response_in_parts_does_not_block_other_clients(slow):
    part = b"x" * (20 << 20)

    def app(environ, start_response):
        def body():
            yield part
            yield b"end\n"
            assert slow.wait(20)

        is_long = environ["PATH_INFO"] == "/long"
        start_response("200 OK", [("Content-Length", str(len(part) + 4 if is_long else 2))])
        return body() if is_long else [b"/a"]

    server = Server(app)
    server._settings["outbuf_high_watermark"] = 1 << 20
    server.start()
    port = server.open(0)
    with connect(port) as client, connect(port) as other:
        client.sendall(REQUEST % b"/long")
        response = client.makefile("rb")
        response.read(len(part) // 2)

        assert ask(other, b"/a")
        slow.set()
        response.read(len(part) // 2)
        assert response.readline().endswith(b"end\n")
    server.stop()


def test_clients_that_exceed_the_limit_are_answered_once_others_have_left(server):
    port = server.open(0)
    with ExitStack() as stack:
        clients = [stack.enter_context(connect(port)) for _ in range(15)]
        for client in clients:
            ask(client, b"/a")
        late = stack.enter_context(connect(port))
        late.sendall(REQUEST % b"/late")
        ask(clients[0], b"/b")
        late.setblocking(False)
        with pytest.raises(BlockingIOError):
            late.recv(1)
        late.settimeout(20)
        clients[1].close()

        assert receive(late, b"\r\n\r\n/late")
