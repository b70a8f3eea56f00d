"""Makes certificates of an authority that only this cluster has, and describes certificates for the log.

All texts are PEM: a certificate with its chain, followed by its private key.
"""

import re
from datetime import UTC, datetime, timedelta
from hashlib import sha256

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from ...state.values.certificates import CertificateRecord, Source

_AUTHORITY_DAYS = 3650
_DAYS = 90
_EARLIER = timedelta(hours=1)
"""How far certificates are backdated, because the clocks of clients may be slow."""
_NAME = re.compile(r"(\*\.)?\w[\w.-]{0,252}", re.ASCII)


def record_of(pem: str, source: Source) -> CertificateRecord:
    """Describe a certificate for the log. Raises ValueError if the text is not a certificate."""
    certificate = x509.load_pem_x509_certificate(pem.encode())
    names = names_in(certificate)
    begin_s, end_s = (time.timestamp() for time in (certificate.not_valid_before_utc, certificate.not_valid_after_utc))
    return CertificateRecord(
        name=names[0] if names else "",
        names=names,
        source=source,
        pem=pem,
        digest=sha256(pem.encode()).hexdigest()[:16],
        expires_ms=int(end_s * 1000),
        renew_ms=int((begin_s + 2 * end_s) / 3 * 1000),
    )


def names_in(certificate: x509.Certificate) -> tuple[str, ...]:
    """List the domains of a certificate. Its names can be any text, so not every name is a domain."""
    try:
        found = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return ()
    names: list[str] = found.get_values_for_type(x509.DNSName)
    return tuple([name.lower() for name in names if _NAME.fullmatch(name)])


def new_authority(now_s: float) -> str:
    """Create an authority with a new key. `now_s` is the time since 1970."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "Raftyard local authority")])
    certificate = (
        _certificate(name, name, key.public_key(), now_s, _AUTHORITY_DAYS)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return _pem(certificate, key)


def issue(authority: str, domain: str, now_s: float) -> str:
    """Issue a certificate for a domain, with a new key."""
    issuer = x509.load_pem_x509_certificate(authority.encode())
    issuer_key = _key_in(authority)
    key = ec.generate_private_key(ec.SECP256R1())
    # A common name has at most 64 characters. Clients only read the alternative name, which is complete.
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, domain[:64])])
    certificate = (
        _certificate(name, issuer.subject, key.public_key(), now_s, _DAYS)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(domain)]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    return _pem(certificate, key)


def _certificate(
    name: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, now_s: float, days: int
) -> x509.CertificateBuilder:
    begin = datetime.fromtimestamp(now_s, UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(begin - _EARLIER)
        .not_valid_after(begin + timedelta(days=days))
    )


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _key_in(pem: str) -> ec.EllipticCurvePrivateKey:
    key = load_pem_private_key(pem[pem.index("-----BEGIN PRIVATE KEY") :].encode(), None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    return key


def _pem(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> str:
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return (certificate.public_bytes(Encoding.PEM) + private).decode()
