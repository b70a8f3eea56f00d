"""The keys with which connectors encrypt the networks between hosts."""

from base64 import b64encode

lazy from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey


def key_pair(seed: bytes) -> tuple[str, str]:
    """Derive the private and the public key from 32 secret bytes, in the format of WireGuard."""
    key = X25519PrivateKey.from_private_bytes(seed)
    return b64encode(key.private_bytes_raw()).decode(), b64encode(key.public_key().public_bytes_raw()).decode()
