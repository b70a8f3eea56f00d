"""The logins of a domain, `USER:PASSWORD`. Specs only contain hashes, in the formats of htpasswd."""

import re
from hashlib import sha256, sha512

from ..state.specs.credentials import HIDDEN

MOST_USERS = 50
"""The maximum number of users for one service. There is a limit because HAProxy computes each hash when it starts."""
_LONGEST = 200
_USER = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@+-]{0,63}")
_LIKE_A_HASH = re.compile(r"\$[a-z0-9-]{1,20}\$|\{S?SHA\}")
_DIGIT = "[./0-9A-Za-z]"
_HASH = re.compile(
    rf"\$2[aby]\$(0[4-9]|10)\${_DIGIT}{{53}}"
    rf"|\$apr1\${_DIGIT}{{1,8}}\${_DIGIT}{{22}}"
    rf"|\$[56]\$(rounds=[1-9][0-9]{{3,4}}\$)?{_DIGIT}{{1,16}}\$({_DIGIT}{{43}}|{_DIGIT}{{86}})"
)
"""Matches the accepted hashes. Their costs are limited, because a thread of HAProxy serves nobody else while it
computes one."""
_DIGITS = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
_ROUNDS = 5_000


def fault_of(login: str) -> tuple[str, str] | None:
    """Return what is wrong with a login, and what to do. Neither text quotes any part of the login."""
    user, _, secret = login.partition(":")
    if not secret:
        return "a user or a password is missing", "write USER:PASSWORD, or a line from htpasswd"
    if not _USER.fullmatch(user):
        return "this cannot be the name of a user", "use up to 64 letters, digits and ._@+-"
    if _LIKE_A_HASH.match(secret) and not _HASH.fullmatch(secret):
        hint = "create one with `htpasswd -nB USER`, with a cost of at most 10; in Compose files, write $ as $$"
        return "this hash is incomplete, too slow, or of an unsupported kind", hint
    if not secret.isprintable():
        return "a password cannot contain line breaks or control characters", "remove them"
    if len(secret.encode()) > _LONGEST:
        return "the password is too long", f"use at most {_LONGEST} bytes"
    return None


def is_plain(login: str) -> bool:
    """Check whether a login contains the password itself, rather than its hash."""
    secret = login.partition(":")[2]
    return secret not in ("", HIDDEN) and not _LIKE_A_HASH.match(secret)


def hashed(login: str, domain: str) -> str:
    """Replace the password in a login by its hash. The salt follows from the domain and the user, so that deploying a
    file again changes nothing."""
    if not is_plain(login):
        return login
    user, _, password = login.partition(":")
    salt = sha256(f"{user}@{domain}".encode()).hexdigest()[:16]
    return f"{user}:$6${salt}${_sha512_crypt(password.encode(), salt.encode())}"


def _sha512_crypt(password: bytes, salt: bytes) -> str:
    """Hash a password as crypt(3) does, which Python does not offer. See "Unix crypt using SHA-256 and
    SHA-512"."""
    size = len(password)
    other = sha512(password + salt + password).digest()
    by_bits = b"".join([other if size >> bit & 1 else password for bit in range(size.bit_length())])
    digest = sha512(password + salt + _repeated(other, size) + by_bits).digest()
    secret = _repeated(sha512(password * size).digest(), size)
    spice = _repeated(sha512(salt * (16 + digest[0])).digest(), len(salt))
    for turn in range(_ROUNDS):
        middle = (spice if turn % 3 else b"") + (secret if turn % 7 else b"")
        digest = sha512(secret + middle + digest if turn % 2 else digest + middle + secret).digest()
    groups = [bytes([digest[i + 21 * ((i + j) % 3)] for j in range(3)]) for i in range(21)]
    numbers = [int.from_bytes(group) for group in (*groups, digest[63:])]
    return "".join([_DIGITS[number >> shift & 63] for number in numbers for shift in (0, 6, 12, 18)])[:86]


def _repeated(data: bytes, size: int) -> bytes:
    return (data * (size // len(data) + 1))[:size]
