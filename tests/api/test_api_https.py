"""HTTPS and plain HTTP on the same port, and how a client finds out that a certificate is the server's."""

import socket
import ssl
from collections.abc import Iterator
from contextlib import suppress

import pytest
from fake_clusters import FakeClusters

from raftyard.actors.errors import RaftyardError, Unavailable
from raftyard.actors.frontdoor.access.tokens import TokenTable, digest_of
from raftyard.actors.state.values.records import TokenRecord
from raftyard.api import Client, Server, create_server
from raftyard.api.access import new_token
from raftyard.api.calling import trust
from raftyard.api.calling.trust import Untrusted
from raftyard.api.certificate_proof import PATH, key_of, proof
from raftyard.api.https import with_https
from raftyard.api.listening import encrypted_connection
from raftyard.api.listening.encrypted_connection import ServerCertificate
from raftyard.api.listening.environ import EXPOSED
from raftyard.server.https_certificate import open_certificate

TOKEN = "the token of the server"
NAMED = new_token()
BIG = bytes(range(256)) * (16 << 10)


@pytest.fixture(scope="module")
def certificate() -> ServerCertificate:
    return open_certificate(None, "127.0.0.1")


@pytest.fixture(scope="module")
def port(certificate: ServerCertificate) -> Iterator[int]:
    tokens = TokenTable()
    tokens.know((TokenRecord(name="ci", digest=digest_of(NAMED), rights=("read",), proof_key=key_of(NAMED)),))
    server = create_server(FakeClusters(), token=TOKEN, tokens=tokens, certificate=certificate, plain_http=False)
    server.start()
    yield server.open(0)
    server.stop()


def connect(port: int, buffer: int = 1 << 16) -> ssl.SSLSocket:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    client = socket.socket()
    client.settimeout(20)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
    client.connect(("127.0.0.1", port))
    return context.wrap_socket(client, suppress_ragged_eofs=False)


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["http", "https"])
def test_one_port_answers_both_on_this_machine(port: int, scheme: str) -> None:
    client = Client(f"{scheme}://127.0.0.1:{port}", token=TOKEN)

    assert client.ask_server("GET", "clusters")["metadata"]["count"] == 1
    assert client.ask_server("GET", "clusters")["metadata"]["count"] == 1


def test_another_machine_is_only_answered_if_it_encrypts(port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(encrypted_connection, "has_local_client", lambda _: False)
    request = f"GET /clusters HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {TOKEN}\r\n\r\n".encode()

    with socket.create_connection(("127.0.0.1", port), 20) as plain, connect(port) as encrypted:
        plain.sendall(request)
        encrypted.sendall(request)

        assert plain.recv(1000).startswith(b"HTTP/1.1 403")
        assert encrypted.recv(1000).startswith(b"HTTP/1.1 200")


def test_events_are_streamed_until_the_client_has_enough(port: int) -> None:
    with connect(port) as stream:
        stream.sendall(f"GET /events HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {TOKEN}\r\n".encode())
        stream.sendall(b"Accept: text/event-stream\r\n\r\n")
        received = b""
        while b"retry: " not in received:
            received += stream.recv(1000) or pytest.fail(received.decode())


@pytest.mark.slow
def test_a_slow_client_receives_everything_and_learns_that_it_is_complete(certificate: ServerCertificate) -> None:
    def app(environ, start_response):
        start_response("200 OK", [("Content-Length", str(len(BIG)))])
        return [BIG]

    server = Server(app, threads=1, certificate=certificate)
    server.start()
    try:
        with connect(server.open(0), buffer=4096) as client:
            client.sendall(b"GET / HTTP/1.1\r\nHost: x\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
            received = bytearray()
            # Without the server's last message, this raises an exception.
            while data := client.recv(1 << 20):
                received += data
        assert received.count(BIG) == 2
    finally:
        server.stop()


@pytest.mark.slow
def test_clients_that_do_not_complete_the_handshake_delay_nobody(port: int) -> None:
    silent = [socket.create_connection(("127.0.0.1", port)) for _ in range(20)]
    for one in silent:
        one.sendall(b"\x16\x03")
    try:
        assert Client(f"https://127.0.0.1:{port}", token=TOKEN).ask_server("GET", "clusters")
    finally:
        for one in silent:
            one.close()


def test_what_only_looks_like_tls_ends_the_connection(port: int) -> None:
    with socket.create_connection(("127.0.0.1", port), 20) as client:
        client.sendall(b"\x16 GET / HTTP/1.1\r\n\r\n")
        with suppress(ConnectionResetError):
            assert b"HTTP" not in client.recv(1000)


# -- whose certificate it is ------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("token", [None, "another token"])
def test_a_client_without_the_token_of_the_server_sends_nothing_to_it(port: int, token: str | None) -> None:
    with pytest.raises(Untrusted) as refused:
        Client(f"https://127.0.0.1:{port}", token=token).ask_server("GET", "clusters")
    assert "TOKEN" in refused.value.hint


@pytest.mark.slow
def test_every_valid_token_proves_the_certificate(port: int) -> None:
    assert Client(f"https://127.0.0.1:{port}", token=NAMED).ask_server("GET", "clusters")


@pytest.mark.slow
def test_a_server_that_does_not_know_the_tokens_yet_asks_to_try_again(certificate: ServerCertificate) -> None:
    server = create_server(FakeClusters(), token=TOKEN, tokens=TokenTable(), certificate=certificate)
    server.start()
    try:
        url = f"https://127.0.0.1:{server.open(0)}"
        with pytest.raises(Unavailable, match="without a leader"):
            Client(url, token=NAMED).ask_server("GET", "clusters")
        assert Client(url, token=TOKEN).ask_server("GET", "clusters")
    finally:
        server.stop()


@pytest.mark.slow
def test_somebody_in_between_never_receives_the_token(port: int) -> None:
    """It forwards everything that it receives to the real server."""
    received = []

    def forward(environ, start_response):
        received.append(environ["HTTP_AUTHORIZATION"])
        with connect(port) as server:
            head = f"GET {environ['PATH_INFO']} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
            server.sendall(f"{head}Authorization: {environ['HTTP_AUTHORIZATION']}\r\n\r\n".encode())
            answer = b"".join(iter(lambda: server.recv(1 << 16), b""))
        start_response("200 OK", [])
        return [answer.partition(b"\r\n\r\n")[2]]

    between = Server(forward, certificate=open_certificate(None, "127.0.0.1"))
    between.start()
    try:
        with pytest.raises(Untrusted, match="does not belong to your token"):
            Client(f"https://127.0.0.1:{between.open(0)}", token=TOKEN).ask_server("GET", "clusters")
    finally:
        between.stop()
    assert len(received) == 1
    assert TOKEN not in received[0]


@pytest.mark.slow
def test_a_server_without_https_is_reported_as_such(monkeypatch: pytest.MonkeyPatch) -> None:
    """It waits for the end of a request."""
    monkeypatch.setattr(trust, "HANDSHAKE_S", 0.1)
    server = create_server(FakeClusters(), token=TOKEN)
    server.start()
    try:
        with pytest.raises(RaftyardError) as refused:
            Client(f"https://127.0.0.1:{server.open(0)}", token=TOKEN).ask_server("GET", "clusters")
        assert "does not answer HTTPS" in str(refused.value)
        assert "http://127.0.0.1" in refused.value.hint
    finally:
        server.stop()


def test_a_proof_is_only_valid_for_its_side_token_and_certificate() -> None:
    known = key_of(TOKEN)
    proofs = {
        proof("client", known, b"a"),
        proof("server", known, b"a"),
        proof("client", key_of("other"), b"a"),
        proof("client", known, b"b"),
    }
    assert len(proofs) == 4


# -- plain HTTP from other machines -----------------------------------------------------------------------------------


def ask(path: str, *, plain_http: bool = False, is_exposed: bool = True, **headers: str) -> tuple[str, dict[str, str]]:
    """The status and the headers for a request."""
    heard: list[tuple[str, dict[str, str]]] = []

    def app(environ, start_response):
        start_response("200 OK", [])
        return []

    environ = {"REQUEST_METHOD": "GET", "PATH_INFO": path, "REQUEST_URI": path, "HTTP_HOST": "10.0.0.1:8000"}
    environ |= {"wsgi.url_scheme": "http", EXPOSED: is_exposed} | headers
    checked = with_https(app, b"certificate", lambda: (key_of(TOKEN),), plain_http=plain_http)
    list(checked(environ, lambda status, headers: heard.append((status, dict(headers)))))
    return heard[0]


def test_a_browser_is_sent_to_https() -> None:
    status, headers = ask("/docs/")
    assert (status[:3], headers["Location"]) == ("307", "https://10.0.0.1:8000/docs/")


@pytest.mark.parametrize("sent", [{"HTTP_AUTHORIZATION": "Bearer x"}, {"REQUEST_METHOD": "POST"}])
def test_a_program_learns_what_to_use(sent: dict[str, str]) -> None:
    assert ask("/clusters", **sent)[0] == "403 Forbidden"


def test_plain_http_is_answered_where_that_is_harmless_or_chosen() -> None:
    assert ask("/healthz")[0] == "200 OK"
    assert ask("/clusters", is_exposed=False)[0] == "200 OK"
    assert ask("/clusters", plain_http=True)[0] == "200 OK"


def test_a_proof_is_not_sent_without_encryption() -> None:
    sent = f"Certificate {proof('client', key_of(TOKEN), b'certificate')}"
    assert ask(PATH, is_exposed=False, HTTP_AUTHORIZATION=sent, **{"wsgi.url_scheme": "https"})[1] != {}
    assert ask(PATH, is_exposed=False, HTTP_AUTHORIZATION=sent)[1] == {}
