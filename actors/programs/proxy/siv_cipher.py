"""AES-SIV from the package `cryptography`, the proxy's only import from outside the standard library."""

import os
import sys
from collections.abc import Sequence
lazy from hashlib import blake2b

lazy from cryptography.exceptions import InvalidTag
lazy from cryptography.hazmat.primitives.ciphers.aead import AESSIV

_NONCE = 16


class SivCipher:
    """Encrypts with a key that is derived from the key of a gate. Call `load_siv` first."""

    def __init__(self, key: str) -> None:
        self._siv = AESSIV(blake2b(key.encode(), person=b"datagrams-siv").digest())
        self._errors = InvalidTag, ValueError

    def encrypt(self, header: bytes, data: bytes) -> bytes:
        """Encrypt data with a nonce, which hides which datagrams are equal. The nonce is encrypted, too, because
        OpenSSL may refuse empty data."""
        return self._siv.encrypt(os.urandom(_NONCE) + data, [header])

    def decrypt(self, header: bytes, body: bytes) -> bytes | None:
        """Decrypt a body, or return None if it or the header was changed."""
        if len(body) < 2 * _NONCE:
            return None
        try:
            return self._siv.decrypt(body, [header])[_NONCE:]
        except self._errors:
            return None


def load_siv(packages: Sequence[str]) -> str:
    """Import the cipher from these directories, and test it. Returns the reason if that fails, and otherwise an empty
    string."""
    own_path = sys.path[:]
    sys.path += packages
    try:
        SivCipher("").encrypt(b"header", b"")
    except BaseException as error:  # A panic of its Rust code is no Exception, and must not close all ports.
        return f"{type(error).__name__}: {error}"
    finally:
        sys.path[:] = own_path
    return ""
