"""The cipher of datagrams to and from proxies that cannot use AES-SIV.

    nonce (16 bytes)   encrypted data   tag (16)

The data is combined by XOR with the output of SHAKE128, and keyed BLAKE2b authenticates the result with its header.
"""

import os
lazy from hashlib import blake2b, shake_128
lazy from hmac import compare_digest

_NONCE, _TAG = 16, 16


class EarlierCipher:
    """The earlier cipher, with the same methods as `SivCipher`."""

    def __init__(self, key: str) -> None:
        keys = blake2b(key.encode(), person=b"datagrams").digest()
        self._are_equal = compare_digest
        self._stream = shake_128(keys[:32])
        self._mac = blake2b(key=keys[32:], digest_size=_TAG)

    def encrypt(self, header: bytes, data: bytes) -> bytes:
        nonce = os.urandom(_NONCE)
        sealed = nonce + self._mix(header + nonce, data)
        return sealed + self._tag(header + sealed)

    def decrypt(self, header: bytes, body: bytes) -> bytes | None:
        sealed = body[:-_TAG]
        if not self._are_equal(body[-_TAG:], self._tag(header + sealed)):
            return None
        return self._mix(header + sealed[:_NONCE], sealed[_NONCE:])

    def _mix(self, seed: bytes, data: bytes) -> bytes:
        stream = self._stream.copy()
        stream.update(seed)
        mixed = int.from_bytes(data, "little") ^ int.from_bytes(stream.digest(len(data)), "little")
        return mixed.to_bytes(len(data), "little")

    def _tag(self, sealed: bytes) -> bytes:
        mac = self._mac.copy()
        mac.update(sealed)
        return mac.digest()
