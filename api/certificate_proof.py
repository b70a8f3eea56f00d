"""Lets a client and a server that know the same token verify that nobody is intercepting their connection.

A server makes its own certificate, which no authority confirms. Before a client sends its token, it proves that it
knows the token and which certificate it has received. The server answers with a proof of its own:

    GET /certificate                            over HTTPS
    Authorization: Certificate CLIENT_PROOF     {"proof": SERVER_PROOF}

A proof is the HMAC-SHA256 of the certificate's SHA-256 (in RFC 5929 the channel binding `tls-server-end-point`). Its
key is a hash of the token, so neither side learns the token. Somebody in between would have another certificate,
and can neither create a proof for it nor use one that it has received.
"""

import hashlib
import hmac
from collections.abc import Iterable
from typing import Literal

PATH = "/certificate"
SCHEME = "Certificate"


def key_of(token: str) -> str:
    """Derive the key that a server needs to prove its certificate to the holder of a token. It differs from the hash by
    which tokens are recognized (actors/frontdoor/access/tokens.py), because every host has that hash, and whoever has
    this key can pose as the server."""
    return hashlib.sha256(f"raftyard certificate {token}".encode()).hexdigest()


def proof(side: Literal["client", "server"], key: str, certificate: bytes) -> str:
    """The proof that this side sends. `certificate` is the server's certificate, in DER."""
    text = f"raftyard {side} ".encode() + hashlib.sha256(certificate).digest()
    return hmac.new(key.encode(), text, hashlib.sha256).hexdigest()


def answer(client_proof: str, keys: Iterable[str], certificate: bytes) -> str | None:
    """The server's proof for a client that knows one of the tokens and has received this certificate, or None."""
    sent = client_proof.encode("latin-1", "replace")
    for known in keys:
        if hmac.compare_digest(proof("client", known, certificate).encode(), sent):
            return proof("server", known, certificate)
    return None
