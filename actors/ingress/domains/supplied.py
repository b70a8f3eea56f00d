"""Reads a certificate that somebody else has issued, and makes sure that it can be served."""

import os
import re
import ssl
from base64 import b64decode
from contextlib import suppress

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_der_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID

from ...state.values.certificates import CertificateRecord
from .authority import names_in, record_of

_LARGEST = 15_000
"""The size limit in bytes. HAProxy accepts no more in one command."""
_MOST_IN_CHAIN = 100
_SLOW_CLOCK_S = 300
"""How far in the future a new certificate may begin, because this machine's clock may be slow."""
_CURVES = ("secp256r1", "secp384r1", "secp521r1")
_BEGIN = re.compile(r"-----BEGIN ([A-Z0-9 ]{1,40})-----")
_NOT_BASE64 = re.compile(r"\\[nr]|[^A-Za-z0-9+/=]")
_ANOTHER = "request a new certificate"


class WrongCertificate(ValueError):
    """Why a certificate cannot be used. `field` is certificate or key."""

    def __init__(self, field: str, reason: str, hint: str) -> None:
        super().__init__(reason)
        self.field = field
        self.reason = reason
        self.hint = hint


def read_own(certificate: str, key: str, now_s: float) -> CertificateRecord:
    """Read a certificate that the user supplies, which has to be valid at `now_s`. Raises WrongCertificate."""
    pem = servable(certificate, key)
    leaf = x509.load_pem_x509_certificate(pem.encode())
    begin, end = leaf.not_valid_before_utc, leaf.not_valid_after_utc
    if end.timestamp() <= now_s:
        raise WrongCertificate("certificate", f"the certificate expired on {end:%Y-%m-%d at %H:%M} UTC", _ANOTHER)
    if begin.timestamp() > now_s + _SLOW_CLOCK_S:
        reason = f"the certificate is not valid until {begin:%Y-%m-%d at %H:%M} UTC"
        raise WrongCertificate("certificate", reason, "add it then, or correct the clock of the server")
    return record_of(pem, "own")


def servable(certificate: str, key: str) -> str:
    """Return the certificate, its chain and its key as PEM, from texts that contain them in any order and layout.
    Raises WrongCertificate."""
    given = _certificates_in(certificate)
    private = _key_in(key)
    try:
        chain = _chain_of(private, given)
        _check_purpose(chain[0])
        for member in chain:
            _check_strength(member, "the certificate" if member is chain[0] else "a certificate of the chain")
    except WrongCertificate:
        raise
    except (ValueError, UnsupportedAlgorithm, x509.DuplicateExtension, x509.UnsupportedGeneralNameType) as error:
        raise WrongCertificate("certificate", f"the certificate cannot be read ({error})", _ANOTHER) from None
    parts = [member.public_bytes(Encoding.PEM) for member in chain]
    parts.append(private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    pem = b"".join(parts).decode()
    if len(pem) > _LARGEST:
        raise _too_long(f"{len(pem):,} characters")
    _check_with_openssl(pem)
    return pem


def _blocks(text: str, kind: str) -> list[bytes]:
    """Return the content of the blocks whose label ends with `kind`. Raises ValueError.

    Editors, mail programs and forms indent lines, join them or escape their ends, and put any text around blocks."""
    _, *parts = _BEGIN.split(text)
    return [
        b64decode(_NOT_BASE64.sub("", rest[: rest.index("-----END")]))
        for label, rest in zip(parts[::2], parts[1::2], strict=True)
        if label.endswith(kind)
    ]


def _certificates_in(text: str) -> list[x509.Certificate]:
    try:
        found = [x509.load_der_x509_certificate(block) for block in dict.fromkeys(_blocks(text, "CERTIFICATE"))]
    except ValueError, x509.InvalidVersion:
        found = []
    if not found:
        hint = "send it with its chain as PEM, which begins with -----BEGIN CERTIFICATE-----"
        raise WrongCertificate("certificate", "this is not a certificate", hint)
    if len(found) > _MOST_IN_CHAIN:
        raise _too_long(f"{len(found):,} certificates")
    return found


def _key_in(text: str) -> PrivateKeyTypes:
    if "BEGIN ENCRYPTED PRIVATE KEY" in text or "Proc-Type: 4,ENCRYPTED" in text:
        raise WrongCertificate("key", "the key has a passphrase", "remove it with `openssl pkey -in FILE`")
    try:
        return load_der_private_key(_blocks(text, "PRIVATE KEY")[0], None)
    except IndexError, ValueError, TypeError, UnsupportedAlgorithm:
        raise WrongCertificate("key", "this is not a private key", "send it as PEM, without a passphrase") from None


def _chain_of(key: PrivateKeyTypes, given: list[x509.Certificate]) -> list[x509.Certificate]:
    """Order the certificates as a chain: the key's certificate first, and each one followed by its issuer's."""
    chain = [certificate for certificate in given if certificate.public_key() == key.public_key()][:1]
    if not chain:
        hint = "send the key with which the certificate was requested"
        raise WrongCertificate("key", "the key does not belong to the certificate", hint)
    rest = [certificate for certificate in given if certificate is not chain[0]]
    while issuer := next((certificate for certificate in rest if certificate.subject == chain[-1].issuer), None):
        chain.append(issuer)
        rest.remove(issuer)
    return chain + rest


def _check_purpose(leaf: x509.Certificate) -> None:
    if not names_in(leaf):
        hint = "request one with its domains as subject alternative names"
        raise WrongCertificate("certificate", "the certificate does not name any domain", hint)
    with suppress(x509.ExtensionNotFound):
        purposes = leaf.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        if ExtendedKeyUsageOID.SERVER_AUTH not in purposes:
            hint = "request one with the extended key usage serverAuth"
            raise WrongCertificate("certificate", "the certificate is not for web servers", hint)


def _check_strength(certificate: x509.Certificate, which: str) -> None:
    """Check that a certificate meets OpenSSL's security level 2, the default of most distributions, and that TLS 1.3
    supports it."""
    match key := certificate.public_key():
        case rsa.RSAPublicKey():
            wrong = f"an RSA key of only {key.key_size:,} bits" if key.key_size < 2048 else ""
        case ec.EllipticCurvePublicKey():
            wrong = "" if key.curve.name in _CURVES else f"a key on the curve {key.curve.name}"
        case ed25519.Ed25519PublicKey() | ed448.Ed448PublicKey():
            wrong = ""
        case _:
            wrong = "a kind of key that TLS does not support"
    if wrong:
        hint = f"{_ANOTHER}, with an RSA key of at least 2,048 bits or an EC key on P-256 or P-384"
        raise WrongCertificate("certificate", f"{which} has {wrong}", hint)
    digest = certificate.signature_hash_algorithm
    # Nobody checks the signature of a root.
    if digest is not None and digest.name in ("md5", "sha1") and certificate.issuer != certificate.subject:
        reason = f"{which} is signed with {digest.name.upper()}, which is no longer secure"
        raise WrongCertificate("certificate", reason, f"{_ANOTHER} or chain, signed with SHA-256")


def _check_with_openssl(pem: str) -> None:
    """Check that OpenSSL, which HAProxy also uses, can load the certificate. OpenSSL only reads files, and the key must
    not reach a disk, so an in-memory file is used."""
    if not hasattr(os, "memfd_create"):
        return
    try:
        with open(os.memfd_create("certificate"), "wb", buffering=0) as file:
            file.write(pem.encode())
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(f"/proc/self/fd/{file.fileno()}")
    except ssl.SSLError as error:
        reason = (error.reason or "no reason").replace("_", " ").lower()
        raise WrongCertificate("certificate", f"OpenSSL refuses the certificate ({reason})", _ANOTHER) from None
    except OSError:
        return  # There is no /proc. HAProxy skips what it refuses.


def _too_long(size: str) -> WrongCertificate:
    hint = "send only the intermediate certificates, without the root"
    return WrongCertificate("certificate", f"the chain has {size}", hint)
