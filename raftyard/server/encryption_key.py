"""The keys with which the data directory and backups are encrypted: the lines of the file that KEY_FILE names, with the
newest one first."""

import os
from contextlib import suppress
from pathlib import Path

from raftyard.actors.portable.files import sync_folder
from raftyard.actors.portable.machine import user_id
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.durable_files import make_folder, replace_file
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.storage.text_files import read_text
lazy from raftyard.actors.storage.encryption import Cipher, InvalidKey, new_key

from .errors import KeyUnusable
from .notices import Tell, log_notice


def open_cipher(key_file: Path | None, data: Path, tell: Tell = log_notice) -> Cipher | None:
    """Read the keys, or return None if nothing is encrypted. The file is created if the data is not encrypted yet.
    Raises KeyUnusable."""
    known = {file: key for cluster in DataFolder(data).clusters() for file, key in cluster.keys().items()}
    if key_file is None:
        if known:
            key = next(iter(known.values()))
            raise KeyUnusable(f"{data} is encrypted; set KEY_FILE to the file with the key {key}")
        return None
    if key_file.resolve().is_relative_to(data.resolve()):
        raise KeyUnusable(
            f"KEY_FILE={key_file} is in the data directory, so any copy of the data would include the key; move it"
        )
    if not os.path.exists(key_file) and not known:
        add_key(key_file, tell)
    cipher = _read(key_file)
    try:
        for file, key in known.items():
            cipher.check(key, file)
    except StorageBroken as error:
        raise KeyUnusable(str(error)) from None
    return cipher


def add_key(key_file: Path, tell: Tell = log_notice) -> None:
    """Create a new key in front of the others. Raises KeyUnusable."""
    fresh = key_file.with_name(f"{key_file.name}.{os.getpid()}")
    try:
        if key_file.exists():
            file = key_file.resolve()  # A link is kept, because the keys may be on another drive on purpose.
            before = file.stat()
            if before.st_size:
                _read(key_file)  # A damaged file stays as it is.
            # With sudo, the file keeps its owner, because the server has to read it.
            owner = None if user_id() in (None, before.st_uid) else (before.st_uid, before.st_gid)
            replace_file(file, f"{new_key()}\n{read_text(file)}".encode(), owner=owner)
        else:
            make_folder(fresh.parent, 0o700)
            replace_file(fresh, f"{new_key()}\n".encode())
            # Other hosts on this machine may do the same now, and all of them have to use the same key.
            with suppress(FileExistsError):
                os.link(fresh, key_file)
            fresh.unlink()
            sync_folder(key_file.parent)
    except (OSError, ValueError) as error:
        raise KeyUnusable(f"KEY_FILE={key_file} cannot be written: {error}") from None
    id = _read(key_file).id
    tell(f"new key {id} in {key_file}; keep a copy elsewhere, because nobody can read the data without it")


def _read(key_file: Path) -> Cipher:
    try:
        return Cipher(read_text(key_file).split())
    except (OSError, UnicodeDecodeError) as error:
        raise KeyUnusable(f"KEY_FILE={key_file} cannot be read: {error}; put the file with the keys back") from None
    except InvalidKey as error:
        raise KeyUnusable(f"KEY_FILE={key_file} is damaged: {error}; put the file with the keys back") from None
