"""The certificate with which a server answers HTTPS before it has a domain: created by itself, and stored in its data
directory."""

import ipaddress
import socket
import ssl
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives import hashes, serialization
lazy from cryptography.hazmat.primitives.asymmetric import ec
lazy from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from raftyard.actors.portable.machine import interface_addresses
from raftyard.actors.storage.durable_files import make_folder, replace_file
from raftyard.actors.system.child_calls import call_without_loading
from raftyard.api.formats.addresses import is_ip_address
from raftyard.api.listening.encrypted_connection import ServerCertificate

from .errors import CannotStart
from .setting_values import ALL_ADDRESSES

FILE = ".https.pem"
NAMES = "names: "
"""The prefix of the file's first line, which lists the certificate's names so that they are known without parsing
it."""
BEGIN, END = datetime(2020, 1, 1, tzinfo=UTC), datetime(2120, 1, 1, tzinfo=UTC)
"""The period of validity, which is so long because clients compare the certificate itself. A machine that was off for
years, or has a wrong clock, has to work, too."""


class CertificateBroken(CannotStart):
    """Why there is no certificate, in one line that says what to do."""


def open_certificate(data: Path | None, address: str, public: str | None = None) -> ServerCertificate:
    """Return the certificate of this server. It is created if there is none that covers both the address to listen on
    and the `public` one. Its key stays the same. Without a data directory, both are new with each start. Raises
    CertificateBroken."""
    if data is not None:
        return _opened(data / FILE, address, public)
    with TemporaryDirectory() as folder:
        return _opened(Path(folder) / FILE, address, public)


def _opened(file: Path, address: str, public: str | None) -> ServerCertificate:
    try:
        text = file.read_text(encoding="ascii") if file.exists() else ""
        if not text and file.exists():
            raise ValueError("it is empty")
        known = text.partition("\n")[0].removeprefix(NAMES).split()
        if not text or {address, public} - {None, *ALL_ADDRESSES, *known}:
            names = _names(address, public)
            make_folder(file.parent, 0o700)
            created = call_without_loading("cryptography", _created, names, text)
            replace_file(file, f"{NAMES}{' '.join(names)}\n{created}".encode("ascii"))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.options |= ssl.OP_NO_RENEGOTIATION
        context.load_cert_chain(file)
        pem = file.read_text(encoding="ascii")
        return ServerCertificate(context, ssl.PEM_cert_to_DER_cert(pem[pem.index("-----BEGIN CERT") :]))
    except ModuleNotFoundError as error:
        raise CertificateBroken(
            f"HTTPS needs the Python package {error.name}: pip install cryptography; or listen on 127.0.0.1"
        ) from None
    except (OSError, ValueError) as error:
        raise CertificateBroken(
            f"{file} cannot be used as the certificate for HTTPS ({error}); delete it to have a new one created"
        ) from None


def _created(names: Collection[str], former: str) -> str:
    """Create a certificate, and return it with its key in PEM. The key is taken from the `former` text, if there is
    one."""
    key = (
        serialization.load_pem_private_key(former.partition("\n")[2].encode(), None)
        if former
        else ec.generate_private_key(ec.SECP256R1())
    )
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise ValueError("it has a key of another kind")
    alternatives: list[x509.GeneralName] = [
        x509.IPAddress(ipaddress.ip_address(name)) if is_ip_address(name) else x509.DNSName(name) for name in names
    ]
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "Raftyard")])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(BEGIN)
        .not_valid_after(END)
        .add_extension(x509.SubjectAlternativeName(alternatives), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .sign(key, hashes.SHA256())
    )
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return (private + certificate.public_bytes(serialization.Encoding.PEM)).decode()


def _names(address: str, public: str | None) -> tuple[str, ...]:
    """List all names by which clients may call this server."""
    own = interface_addresses() if address in ALL_ADDRESSES else [address]
    own += [public] if public else []
    host = socket.gethostname().lower()
    return tuple(dict.fromkeys([*own, "localhost", "127.0.0.1", "::1", *([host] if host.isascii() else [])]))
