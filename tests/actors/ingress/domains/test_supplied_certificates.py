"""Certificates that users bring: what is accepted, and from which files."""

import codecs
import textwrap
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
)
from cryptography.x509.oid import ExtendedKeyUsageOID
from made_certificates import Made, rsa_key

from raftyard.actors.ingress.domains.supplied import WrongCertificate, read_own
from raftyard.actors.storage.text_files import read_pem

ROOT = Made()
MIDDLE = Made(issuer=ROOT)
SHOP = Made("Shop.test", "*.shop.test", issuer=MIDDLE)
CHAIN = SHOP.certificate + MIDDLE.certificate


def test_a_certificate_of_the_user_is_for_its_domains() -> None:
    own = read_own(CHAIN, SHOP.key, time.time())
    assert (own.names, own.source, own.pem) == (("shop.test", "*.shop.test"), "own", CHAIN + SHOP.key)


def test_names_that_are_no_domains_are_left_out() -> None:
    odd = Made("../../etc/x", "a.test; show info", "My Server", "a.test")
    assert read_own(odd.certificate, odd.key, time.time()).names == ("a.test",)


def test_a_chain_in_any_order_is_served_from_the_certificate_to_the_root() -> None:
    mixed = ROOT.certificate + SHOP.key + MIDDLE.certificate * 2 + SHOP.certificate
    assert read_own(mixed, mixed, time.time()).pem == CHAIN + ROOT.certificate + SHOP.key


SAVED: dict[str, Callable[[str], bytes]] = {
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "joined files with marks": lambda text: text.replace("-----BEGIN", "\ufeff-----BEGIN").encode(),
    "PowerShell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "big-endian UTF-16": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "UTF-16 appended to ASCII": lambda text: b"# Issued for shop.test\n" + text.encode("utf-16"),
    "Windows line ends": lambda text: text.replace("\n", "\r\n").encode(),
    "accent in UTF-8": lambda text: f"# Issuer: Autorité\n{text}".encode(),
    "accent in Latin-1": lambda text: f"Bag Attributes\n  friendlyName: Autorité\n{text}".encode("latin-1"),
    "carriage returns": lambda text: text.replace("\n", "\r").encode(),
    "indented": lambda text: textwrap.indent(text, "\u00a0  ").encode(),
    "empty lines": lambda text: text.replace("\n", " \n\n").encode(),
    "one line": lambda text: text.replace("\n", "").encode(),
    "escaped line ends": lambda text: text.replace("\n", "\\r\\n").encode(),
}


@pytest.mark.parametrize("form", SAVED)
def test_files_are_read_as_editors_and_programs_save_them(form: str, tmp_path: Path) -> None:
    (tmp_path / "chain").write_bytes(SAVED[form](CHAIN))
    (tmp_path / "key").write_bytes(SAVED[form](SHOP.key))
    assert read_own(read_pem(tmp_path / "chain"), read_pem(tmp_path / "key"), time.time()).pem == CHAIN + SHOP.key


@pytest.mark.parametrize("form", [PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL])
@pytest.mark.parametrize("encoding", [Encoding.DER, Encoding.PEM])
def test_binary_files_and_older_forms_of_keys_are_read(form: PrivateFormat, encoding: Encoding, tmp_path: Path) -> None:
    (tmp_path / "shop.cer").write_bytes(SHOP.der)
    (tmp_path / "key").write_bytes(SHOP.private.private_bytes(encoding, form, NoEncryption()))
    own = read_own(read_pem(tmp_path / "shop.cer"), read_pem(tmp_path / "key", "PRIVATE KEY"), time.time())
    assert own.pem == SHOP.pem


def test_a_binary_key_is_read_whatever_its_length(tmp_path: Path) -> None:
    made = Made("a.test", key=ec.generate_private_key(ec.SECP384R1()))
    for form in (PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL):
        (tmp_path / "key").write_bytes(made.private.private_bytes(Encoding.DER, form, NoEncryption()))
        assert read_own(made.certificate, read_pem(tmp_path / "key", "PRIVATE KEY"), time.time()).pem == made.pem


@pytest.mark.parametrize("content", [b"", b"nothing\n", b"\xff\xfe\x00"])
def test_a_file_that_is_neither_pem_nor_der_is_refused(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "chain").write_bytes(content)
    with pytest.raises(WrongCertificate, match="this is not a certificate"):
        read_own(read_pem(tmp_path / "chain"), SHOP.key, time.time())


def alone(made: Made) -> tuple[str, str]:
    return made.certificate, made.key


def locked(form: PrivateFormat) -> tuple[str, str]:
    return CHAIN, SHOP.private.private_bytes(Encoding.PEM, form, BestAvailableEncryption(b"secret")).decode()


WRONG: list[tuple[str, str, Callable[[], tuple[str, str]]]] = [
    ("certificate", "this is not a certificate", lambda: ("nothing", SHOP.key)),
    ("certificate", "this is not a certificate", lambda: (CHAIN[:-100], SHOP.key)),
    ("key", "this is not a private key", lambda: (CHAIN, CHAIN)),
    ("key", "the key has a passphrase", lambda: locked(PrivateFormat.PKCS8)),
    ("key", "the key has a passphrase", lambda: locked(PrivateFormat.TraditionalOpenSSL)),
    ("key", "the key does not belong to the certificate", lambda: (CHAIN, ROOT.key)),
    ("certificate", "the certificate does not name any domain", lambda: alone(ROOT)),
    ("certificate", "the chain has", lambda: (CHAIN + "".join(Made().certificate for _ in range(30)), SHOP.key)),
    ("certificate", "the certificate expired on", lambda: alone(Made("a.test", days=(-9, -1)))),
    ("certificate", "the certificate is not valid until", lambda: alone(Made("a.test", days=(1, 9)))),
    ("certificate", "not for web servers", lambda: alone(Made("a.test", purpose=ExtendedKeyUsageOID.CLIENT_AUTH))),
    ("certificate", "the certificate has an RSA key of only 1,024", lambda: alone(Made("a.test", key=rsa_key(1024)))),
    ("certificate", "of the chain has an RSA key", lambda: (CHAIN + Made(key=rsa_key(1024)).certificate, SHOP.key)),
    ("certificate", "curve secp256k1", lambda: alone(Made("a.test", key=ec.generate_private_key(ec.SECP256K1())))),
    ("certificate", "signed with SHA1", lambda: alone(Made("a.test", issuer=Made(key=rsa_key(1024))).with_sha1())),
]


@pytest.mark.parametrize(("field", "reason", "given"), WRONG, ids=[reason for _, reason, _ in WRONG])
def test_what_cannot_be_served_now_is_refused(field: str, reason: str, given: Callable[[], tuple[str, str]]) -> None:
    with pytest.raises(WrongCertificate, match=reason) as refused:
        read_own(*given(), time.time())
    assert refused.value.field == field
    assert refused.value.hint


@pytest.mark.slow
def test_an_old_root_may_have_signed_itself_with_sha1() -> None:
    root = Made(key=rsa_key(2048))
    shop = Made("a.test", issuer=root)
    assert read_own(shop.certificate + root.with_sha1().certificate, shop.key, time.time()).names == ("a.test",)
