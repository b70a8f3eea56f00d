"""Lets restic log in to SFTP servers with the key of the cluster, besides whatever the server's user has set up.

A server's host key is trusted the first time, and each host remembers it.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Lock

lazy from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
lazy from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from ...state.values.volume_backups import SshKey
from ...storage.durable_files import replace_file
from ..interface import EngineRefused
from ..shell_scripts import read_script
from .commands import FINISHING
from .repository import Repository

_CHANGED = "HOST IDENTIFICATION HAS CHANGED"
_saving = Lock()

_SET_UP = read_script(__file__, "set_up_ssh.sh")


@contextmanager
def logged_in(repository: Repository, known_hosts: Path) -> Iterator[None]:
    """Let restic use SFTP within this context. The place provides $PRIVATE, a directory that is deleted when the job
    ends, and $USER_SSH if the user's keys and settings are not in $HOME/.ssh."""
    task = repository.task
    if task.creates_key and task.control.new_key is None:
        task.control.new_key = new_key()
    key = task.ssh_key or task.control.new_key
    known = _read(known_hosts)
    repository.variables = {"KEY": "" if key is None else key.private, "KNOWN_HOSTS": known}
    path = repository.checked(repository.script(_SET_UP, "setting up SSH", limit=FINISHING))
    repository.variables = {"PATH": path.strip()}
    try:
        yield
    except EngineRefused as error:
        if _CHANGED not in str(error):
            raise
        why = "the host key of the backup server has changed"
        raise EngineRefused(f"{why}; if you expect that, delete {known_hosts} on {task.node}") from None
    finally:
        learned = repository.script('cat "$PRIVATE/ssh/known_hosts"', "reading host keys", limit=FINISHING).output
        if learned.removeprefix(known):
            with _saving:
                replace_file(known_hosts, (_read(known_hosts) + learned.removeprefix(known)).encode())


def _read(file: Path) -> str:
    return file.read_text(encoding="utf-8") if file.exists() else ""


def new_key() -> SshKey:
    key = Ed25519PrivateKey.generate()
    return SshKey(
        private=key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()).decode(),
        public=key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode(),
    )
