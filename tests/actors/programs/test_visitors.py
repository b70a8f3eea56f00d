"""How requests are told who sends them, byte by byte."""

import pytest

from raftyard.actors.programs.proxy.visitors import introduce

HEADER = b"\r\nX-Forwarded-For: 10.0.0.7"
LOCAL = b"\r\nX-Forwarded-For: 127.0.0.1"
FIRST = b"GET /a?b=c HTTP/1.1\r\n"


@pytest.mark.parametrize(
    ("sent", "header", "seen"),
    [
        (FIRST + b"Host: a\r\n\r\n", HEADER, FIRST + b"Host: a" + HEADER + b"\r\n\r\n"),
        (FIRST + b"\r\n", HEADER, FIRST[:-2] + HEADER + b"\r\n\r\n"),
        (b"POST / HTTP/1.0\r\n\r\nbody", HEADER, b"POST / HTTP/1.0" + HEADER + b"\r\n\r\nbody"),
        # After those of earlier proxies, and not at all after the web server of this machine.
        (FIRST + b"x-forwarded-for: 1\r\n\r\n", HEADER, FIRST + b"x-forwarded-for: 1" + HEADER + b"\r\n\r\n"),
        (FIRST + b"x-forwarded-for: 1\r\n\r\n", LOCAL, FIRST + b"x-forwarded-for: 1\r\n\r\n"),
        (FIRST + b"\r\nx-forwarded-for: 1\r\n\r\n", LOCAL, FIRST[:-2] + LOCAL + b"\r\n\r\nx-forwarded-for: 1\r\n\r\n"),
        # The rest of the headers is on its way.
        (FIRST + b"Host:", HEADER, FIRST[:-2] + HEADER + b"\r\nHost:"),
        (FIRST + b"X-Forwarded-For: 1\r\nHo", HEADER, FIRST + b"X-Forwarded-For: 1\r\nHo"),
        # Not HTTP/1, or not certain yet.
        (b"GET /a", HEADER, b"GET /a"),
        (b"GET /key\r\n", HEADER, b"GET /key\r\n"),
        (b"PRI * HTTP/2.0\r\n\r\n", HEADER, b"PRI * HTTP/2.0\r\n\r\n"),
    ],
)
def test_a_request_gets_the_address_of_its_client(sent: bytes, header: bytes, seen: bytes) -> None:
    buffer = bytearray(200)
    buffer[: len(sent)] = sent
    size = introduce(buffer, len(sent), header)
    assert (bytes(buffer[:size]), len(buffer)) == (seen, 200)


def test_a_request_that_fills_the_buffer_stays_as_it_is() -> None:
    sent = FIRST + b"Host: a\r\n\r\n"
    buffer = bytearray(sent + b"..")
    assert introduce(buffer, len(sent), HEADER) == len(sent)
    assert buffer.startswith(sent)
