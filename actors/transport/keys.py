"""Access to the transport: each process has a CURVE key pair, which everyone with the shared secret can derive from
its address."""

import hashlib

import zmq
from zmq.utils import z85

from ..errors import InvalidRequest

MIN_SECRET = 16


class Keys:
    """The key pairs of all processes with the same secret. Anyone who knows the secret can act as any of them."""

    def __init__(self, secret: str) -> None:
        """Derive the keys from a secret. Raises InvalidRequest."""
        if len(secret) < MIN_SECRET:
            raise InvalidRequest(
                f"the secret must have at least {MIN_SECRET} characters, not {len(secret)}",
                hint="generate one with python3 -c 'import secrets; print(secrets.token_urlsafe())'",
            )
        # Slow on purpose, and only done once, so that weak secrets are hard to guess.
        self._root = hashlib.scrypt(secret.encode(), salt=b"raftyard transport 1", n=2**14, r=8, p=1, dklen=32)

    def private(self, address: str) -> bytes:
        """Return the private key of the process at this address, in ZeroMQ's text format."""
        key: bytes = z85.encode(hashlib.blake2b(address.encode(), key=self._root, digest_size=32).digest())
        return key

    def public(self, address: str) -> bytes:
        key: bytes = zmq.curve_public(self.private(address))
        return key
