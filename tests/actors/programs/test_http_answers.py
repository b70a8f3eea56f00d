"""Whether an HTTP answer is complete when the client's next request arrives."""

from contextlib import closing
from threading import Thread

import pytest
from replica import WITHIN_S, Replica, client, published
from waiting import until

from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.programs.proxy.http_answers import END_BYTES, HEAD_BYTES, is_unfinished

GET, HEAD = b"GET / HTTP/1.1\r\n\r\n", b"HEAD / HTTP/1.1\r\n\r\n"
SEEN = b"GET / HTTP/1.1\r\nX-Forwarded-For: 127.0.0.1\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\n"
FIVE = OK + b"Content-Length: 5\r\n\r\n"
CHUNKED = OK + b"transfer-encoding: gzip, chunked\r\n\r\n"
LONG_CHUNK = b"100000\r\n" + bytes(0x100000) + b"\r\n"
HINTS = b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n"
ERROR = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n"


@pytest.mark.parametrize(
    ("question", "answer", "expected"),
    [
        (GET, FIVE + b"12345", False),
        (GET, FIVE + b"1234", True),
        (GET, FIVE, True),
        (GET, FIVE + b"12345" + FIVE, True),
        (HEAD, FIVE, False),
        (GET, b"HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n", False),
        (GET, CHUNKED + b"4\r\n10\r\n\r\n", True),
        (GET, CHUNKED + b"2\r\nab\r\n0\r\n\r\n", False),
        (GET, CHUNKED + b"2\r\nab\r\n", True),
        (GET, OK + b"Transfer-Encoding: chunked\r\nTrailer: Sum\r\n\r\n0\r\nSum: 1\r\n\r\n", False),
        (GET, OK + b"\r\nuntil it closes", True),
        (GET, OK, True),
        (GET, b"+OK redis", None),
    ],
)
def test_an_answer_is_complete_after_its_stated_length(question: bytes, answer: bytes, expected: bool | None) -> None:
    assert is_unfinished(question, answer[:HEAD_BYTES], len(answer), answer[-END_BYTES:]) == expected


@pytest.mark.slow
@pytest.mark.parametrize("headers", [b"Content-Length: 20000\r\n\r\n", b"Transfer-Encoding: chunked\r\n\r\n4e20\r\n"])
def test_a_client_that_asks_before_the_end_of_an_answer_gets_all_of_it(headers: bytes) -> None:
    old, new = Replica(), Replica()
    rest = b"b" * 10_000 + (b"\r\n0\r\n\r\n" if b"chunked" in headers else b"")
    first = OK + headers + b"a" * 10_000
    proxy = ProxyProcess(None)
    try:
        asking = client(proxy.serve((published(old.backend),), True).ports[0].number)
        asking.sendall(GET)
        accepted = old.accept()
        assert accepted.recv(100) == SEEN
        accepted.sendall(first)
        assert _exactly(asking, len(first)) == first
        proxy.serve((published(new.backend),), True)
        asking.sendall(GET)
        assert accepted.recv(100) == SEEN
        accepted.sendall(rest + FIVE + b"12345")
        assert _exactly(asking, len(rest) + len(FIVE) + 5) == rest + FIVE + b"12345"
        asking.sendall(GET)
        assert accepted.recv(100) == SEEN
    finally:
        proxy.close()


@pytest.mark.slow
def test_a_client_with_several_requests_at_once_stays_with_its_replica() -> None:
    old, new = Replica(), Replica()
    proxy = ProxyProcess(None)
    try:
        asking = client(proxy.serve((published(old.backend),), True).ports[0].number)
        asking.sendall(GET + GET)
        accepted = old.accept()
        assert _exactly(accepted, len(SEEN + GET)) == SEEN + GET
        accepted.sendall(FIVE + b"12345")
        assert _exactly(asking, len(FIVE) + 5) == FIVE + b"12345"
        proxy.serve((published(new.backend),), True)
        asking.sendall(GET)
        assert accepted.recv(100) == SEEN
    finally:
        proxy.close()


@pytest.mark.slow
@pytest.mark.parametrize("interim", [b"", HINTS], ids=["final", "interim"])
@pytest.mark.parametrize(
    ("begun", "rest"),
    [(CHUNKED + b"2\r\nab\r\n", b"0\r\n\r\n"), (FIVE + b"12", b"345"), (CHUNKED + LONG_CHUNK, b"0\r\n\r\n")],
    ids=["chunks", "length", "spliced"],
)
def test_a_paused_answer_delays_a_stop_while_another_replica_serves(interim: bytes, begun: bytes, rest: bytes) -> None:
    old, new = Replica(), Replica()
    with closing(ProxyProcess(None)) as proxy:
        asking = client(proxy.serve((published(old.backend),), True).ports[0].number)
        asking.sendall(GET)
        accepted = old.accept()
        assert accepted.recv(100) == SEEN
        Thread(target=accepted.sendall, args=(interim + begun,)).start()
        _exactly(asking, len(interim + begun))
        proxy.serve((published(),), True)
        until(lambda: not proxy.poll().leaving, 5)  # Without a successor, the pause counts as the end.
        assert proxy.serve((published(new.backend),), True).leaving == (old.backend,)
        accepted.sendall(rest)
        until(lambda: not proxy.poll().leaving, 5)


@pytest.mark.slow
def test_a_quiet_websocket_delays_no_stop() -> None:
    old, new = Replica(), Replica()
    with closing(ProxyProcess(None)) as proxy:
        asking = client(proxy.serve((published(old.backend),), True).ports[0].number)
        asking.sendall(GET)
        accepted = old.accept()
        accepted.recv(100)
        accepted.sendall(b"HTTP/1.1 101 Switching Protocols\r\n\r\n")
        asking.recv(100)
        proxy.serve((published(new.backend),), True)
        until(lambda: not proxy.poll().leaving, 5)


@pytest.mark.slow
@pytest.mark.parametrize("parts", [[HINTS + ERROR], [HINTS, ERROR], [HINTS, HINTS + ERROR]])
def test_interim_answers_hide_no_status(parts: list[bytes]) -> None:
    replica = Replica()
    with closing(ProxyProcess(None)) as proxy:
        asking = client(proxy.serve((published(replica.backend),), True).ports[0].number)
        asking.sendall(GET)
        accepted = replica.accept()
        accepted.recv(100)
        for part in parts:
            accepted.sendall(part)
            assert _exactly(asking, len(part)) == part
        (counts,) = proxy.traffic().values()
    assert counts["answers"]["5xx"] == 1
    assert [row[2:] for row in counts["replicas"]] == [[0, 1]]


def _exactly(connection, size: int) -> bytes:
    connection.settimeout(WITHIN_S)
    data = b""
    while len(data) < size:
        data += connection.recv(size - len(data))
    return data
