"""An engine behind TLS is accepted and refused as by the command `docker`."""

import ssl
from contextlib import closing
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from requests.exceptions import SSLError

from raftyard.actors.runtimes.containers.client.address import EngineAddress
from raftyard.actors.runtimes.containers.client.sdk import open_client

pytestmark = pytest.mark.slow
AUTHORITY = x509.BasicConstraints(ca=True, path_length=None)


class Pong(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nOK")


def sign(name: str, key, authority_key, extension) -> bytes:
    """Make a certificate with only this extension, and so without a key usage."""
    subject, issuer = (x509.Name.from_rfc4514_string(f"CN={common}") for common in (name, "authority"))
    builder = x509.CertificateBuilder(
        issuer, subject, key.public_key(), 1, datetime(2020, 1, 1, tzinfo=UTC), datetime(2120, 1, 1, tzinfo=UTC)
    )
    return builder.add_extension(extension, False).sign(authority_key, hashes.SHA256()).public_bytes(Encoding.PEM)


def ping_engine(folder: Path, *, name: str = "localhost", is_trusted: bool = True) -> bool:
    authority, stranger, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(3))
    (folder / "ca.pem").write_bytes(sign("authority", authority, authority, AUTHORITY))
    names = x509.SubjectAlternativeName([x509.DNSName(name)])
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / "engine.pem").write_bytes(private + sign("engine", key, authority if is_trusted else stranger, names))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "engine.pem")
    with HTTPServer(("127.0.0.1", 0), Pong) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.handle_request, daemon=True).start()
        address = EngineAddress(url=f"tcp://localhost:{server.server_port}", certs=str(folder))
        with closing(open_client(address, "1.41")) as client:
            return client.ping()


def test_an_authority_needs_no_key_usage(tmp_path: Path) -> None:
    assert ping_engine(tmp_path)


@pytest.mark.parametrize("fault", [{"name": "other.test"}, {"is_trusted": False}], ids=["name", "authority"])
def test_an_engine_is_still_verified(tmp_path: Path, fault: dict) -> None:
    with pytest.raises(SSLError, match="CERTIFICATE_VERIFY_FAILED"):
        ping_engine(tmp_path, **fault)
