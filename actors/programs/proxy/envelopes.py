"""Encrypts the datagrams that hosts forward to each other, and the answers.

    direction and cipher (1 byte)   channel (8)   encrypted data, which is 32 bytes longer

The channel is random for each client, so that no client gets the answers of another. The sender uses AES-SIV if the
gate has announced that it reads it, and answers have the cipher of their question.
"""

import os
from functools import lru_cache
from typing import NamedTuple

from .earlier_cipher import EarlierCipher
from .siv_cipher import SivCipher

QUESTION, ANSWER = b"\x01", b"\x02"
"""The directions."""
WITH_SIV = {QUESTION: b"\x03", ANSWER: b"\x04"}
NEIGHBOUR = b"+"
"""Precedes the name of the port in a question whose client has a private address."""
_CHANNEL = 8


class Channel(NamedTuple):
    """The datagrams of one client, in both directions."""

    key: str
    number: bytes
    uses_siv: bool

    @classmethod
    def new(cls, key: str, *, uses_siv: bool = True) -> Channel:
        return cls(key, os.urandom(_CHANNEL), uses_siv)

    @classmethod
    def of(cls, key: str, question: bytes) -> Channel:
        """Return the channel to which an envelope claims to belong."""
        return cls(key, question[1 : 1 + _CHANNEL], question.startswith(WITH_SIV[QUESTION]))

    def seal(self, direction: bytes, data: bytes) -> bytes:
        header = self._make_header(direction)
        return header + _make_cipher(self.key, self.uses_siv).encrypt(header, data)

    def open(self, direction: bytes, envelope: bytes) -> bytes | None:
        """Decrypt an envelope. Returns None if it was changed, or was not sealed for this channel and direction."""
        header = self._make_header(direction)
        if not envelope.startswith(header):
            return None
        return _make_cipher(self.key, self.uses_siv).decrypt(header, envelope[len(header) :])

    def _make_header(self, direction: bytes) -> bytes:
        return (WITH_SIV[direction] if self.uses_siv else direction) + self.number


@lru_cache(maxsize=1024)
def _make_cipher(key: str, uses_siv: bool) -> SivCipher | EarlierCipher:
    return SivCipher(key) if uses_siv else EarlierCipher(key)
