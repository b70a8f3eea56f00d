"""Certificates as other authorities issue them, including those that cannot be served."""

import ssl
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

_SHA256_WITH_RSA, _SHA1_WITH_RSA = (bytes.fromhex(f"2a864886f70d0101{last}") for last in ("0b", "05"))


class Made:
    """`days` are the beginning and the end, from now. Without an issuer, it signs itself."""

    def __init__(
        self, *names: str, key: Any = None, issuer: Made | None = None, days=(-1, 30), purpose: Any = None
    ) -> None:
        self.private = key or ec.generate_private_key(ec.SECP256R1())
        serial = x509.random_serial_number()
        self.subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, str(serial))])
        issuer = issuer or self
        begin, end = (datetime.now(UTC) + timedelta(days=day) for day in days)
        made = x509.CertificateBuilder(issuer.subject, self.subject, self.private.public_key(), serial, begin, end)
        if names:
            made = made.add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), False)
        if purpose is not None:
            made = made.add_extension(x509.ExtendedKeyUsage([purpose]), False)
        self.der = made.sign(issuer.private, hashes.SHA256()).public_bytes(Encoding.DER)
        self.key = self.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()

    @property
    def certificate(self) -> str:
        return ssl.DER_cert_to_PEM_cert(self.der)

    @property
    def pem(self) -> str:
        return self.certificate + self.key

    def with_sha1(self) -> Made:
        """It only claims so, because cryptography no longer signs with it. The issuer needs an RSA key."""
        self.der = self.der.replace(_SHA256_WITH_RSA, _SHA1_WITH_RSA)
        return self


def rsa_key(bits: int) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65_537, bits)
