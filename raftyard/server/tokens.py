"""The token of a server without TOKEN: generated once, readable only by its owner, and found by the client.

Anyone who may deploy a service can run programs on this machine, so a server with real replicas always requires a
token. So does any later server with its data directory.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit
lazy from secrets import token_urlsafe

from raftyard.actors.storage.text_files import decoded
lazy from raftyard.actors.storage.base import StorageDamaged
lazy from raftyard.actors.storage.checked_file import broken
lazy from raftyard.actors.storage.durable_files import make_folder, replace_file

FILE = ".token"
MIN_SAFE_LENGTH = 16
SHORT_TOKEN = (
    f"TOKEN has fewer than {MIN_SAFE_LENGTH} characters, so it can be guessed; "
    "use a random one, such as the output of `openssl rand -hex 32`"
)
_LOCAL = ("localhost", "127.0.0.1", "::1")


class TokenNotStored(Exception):
    """Why there is no file with the generated token, without which no client could find it."""


def stored_token(data: Path | None, port: int) -> tuple[str, Path]:
    """Return the token, and the file that contains it while the server runs. With a data directory, the token is the
    same after a restart. Raises TokenNotStored, StorageBroken."""
    if data is None:
        return token_urlsafe(32), _by_port(port)
    file = data / FILE
    if not file.exists():
        return _written(file, token_urlsafe(32)), file
    with broken(f"{file} cannot be read"):
        token = decoded(file.read_bytes(), errors="replace").strip()
    if not token or not token.isascii() or not token.isprintable():
        raise StorageDamaged(
            f"{file} is {'damaged' if token else 'empty'}; write the token into it again, or delete it to have a new "
            "one generated, which all clients then need"
        )
    return token, file


@contextmanager
def findable_token(token: str, data: Path | None, port: int) -> Iterator[None]:
    """Within this block, clients of the same user find the token by the port of the server, in any directory.

    Only enter the block once this server listens on the port. Otherwise, it could overwrite the token of another server
    that does.
    """
    known = _by_port(port)
    process = os.getpid()
    try:
        _written(known, token)
    except TokenNotStored:
        if data is None:
            raise
    try:
        yield
    finally:
        # Another server may have the same port, in another container or network namespace with this home directory.
        if os.getpid() == process and _read(known) == token:
            with suppress(OSError):
                known.unlink()


def find_token(url: str) -> str | None:
    """Find the token of a server on this machine that runs as the same user. It is never sent to other servers."""
    parts = urlsplit(url)
    if parts.hostname not in _LOCAL or parts.port is None:
        return None
    return _read(_by_port(parts.port)) or None


def _network() -> str:
    """Identify this process's network namespace, because each has its own localhost. Empty on systems other than
    Linux."""
    try:
        return re.sub(r"\D", "", os.readlink("/proc/self/ns/net"))
    except OSError:
        return ""


def _by_port(port: int) -> Path:
    """Return the path of the token file for the server on this port, in this process's network namespace."""
    state = os.environ.get("XDG_STATE_HOME") or Path(os.environ.get("HOME") or Path.home()) / ".local/state"
    return Path(state) / "raftyard" / "-".join(filter(None, ("token", str(port), _network())))


def _read(file: Path) -> str:
    try:
        return file.read_text(encoding="ascii").strip()
    except OSError, ValueError:
        return ""


def _written(file: Path, token: str) -> str:
    try:
        make_folder(file.parent, 0o700)
        replace_file(file, f"{token}\n".encode("ascii"))
    except OSError as error:
        raise TokenNotStored(str(error)) from None
    return token
