"""Encrypts the contents of the log, snapshots and backups, with keys that are stored elsewhere.

The cipher is AES-SIV (RFC 5297). It needs no unique nonces. It detects modified data, and data that was moved from the
place for which it was encrypted.
"""

import binascii
from base64 import b64decode, urlsafe_b64encode
from collections.abc import Sequence
from hashlib import blake2s
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESSIV

from .base import StorageBroken

KEY_BYTES = 64
"""Two keys of 256 bits, as AES-SIV needs them."""


class InvalidKey(ValueError):
    """A line of a key file is not a key."""


def new_key() -> str:
    """Generate a random key, as a line of text."""
    return urlsafe_b64encode(AESSIV.generate_key(8 * KEY_BYTES)).decode()


class Cipher:
    """Encrypts with the first of its keys, and decrypts with any of them. `id` says which one is first."""

    def __init__(self, keys: Sequence[str]) -> None:
        """Parse the keys, newest first. Raises InvalidKey."""
        self._ciphers: dict[str, AESSIV] = {}
        for number, text in enumerate(keys, 1):
            try:
                key = b64decode(text.replace("-", "+").replace("_", "/"))  # Handmade keys may use either alphabet.
            except binascii.Error, ValueError:
                key = b""
            if len(key) != KEY_BYTES:
                raise InvalidKey(f"key {number} is incomplete")
            self._ciphers[blake2s(key, digest_size=4).hexdigest()] = AESSIV(key)
        if not self._ciphers:
            raise InvalidKey("it contains no key")
        self.id = next(iter(self._ciphers))
        self._newest = self._ciphers[self.id]

    def check(self, id: str, file: Path) -> None:
        """Raise StorageBroken if it does not have the key with which the file is encrypted."""
        if id not in self._ciphers:
            raise StorageBroken(f"{file} is encrypted with the key {id}; add this key to the file that KEY_FILE names")

    def encrypt(self, data: bytes, place: bytes) -> bytes:
        """Encrypt data for a place, with the newest key. `data` must not be empty."""
        return self._newest.encrypt(data, [place])

    def decrypt(self, data: bytes, place: bytes, id: str) -> bytes:
        """Decrypt data that was encrypted for this place with the key `id`, which `check` has found. Raises ValueError
        if the data was changed."""
        try:
            return self._ciphers[id].decrypt(data, [place])
        except InvalidTag:
            raise ValueError("it was changed after it was encrypted") from None
