"""JSON files with a format number and a checksum, which are replaced as a whole."""

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec

from ..causes.core import write_storage_full
from .base import DiskUnwritable, StorageBroken, StorageDamaged
from .disk_space import is_disk_full, is_disk_unwritable
from .durable_files import replace_file
lazy from .encryption import Cipher

FORMAT = 1
"""Files with another format are rejected with an explanation."""
ENCRYPTED_FORMAT = 2
"""The format of a file whose value is an `_Encrypted`."""


class _Encrypted(msgspec.Struct, frozen=True):
    """The JSON of the value, encrypted with the key that has this ID."""

    key: str
    data: bytes


def read_checked[T](
    file: Path, name: str, kind: type[T], *, if_newer: str, if_damaged: str, cipher: Cipher | None = None
) -> T:
    """Read the value that a file contains under this name. `if_newer` and `if_damaged` say what the user can do.

    Raises FileNotFoundError, StorageDamaged, or StorageBroken for an unknown format.
    """
    parts: Any = msgspec.defstruct("Parts", [("format", int), ("crc", int), (name, msgspec.Raw)])
    try:
        found = msgspec.json.decode(file.read_bytes(), type=parts)
        if found.format not in (FORMAT, ENCRYPTED_FORMAT):
            raise StorageBroken(
                f"{file} has format {found.format}, and this version of Raftyard reads format {ENCRYPTED_FORMAT}; "
                f"{if_newer}"
            )
        data = bytes(getattr(found, name))
        if zlib.crc32(data) != found.crc:
            raise msgspec.DecodeError("its checksum is wrong")
        if found.format == ENCRYPTED_FORMAT:
            if cipher is None:
                raise StorageBroken(f"{file} is encrypted; set KEY_FILE to the file with its key")
            encrypted = msgspec.json.decode(data, type=_Encrypted)
            cipher.check(encrypted.key, file)
            data = cipher.decrypt(encrypted.data, name.encode(), encrypted.key)
        return msgspec.json.decode(data, type=kind)
    except FileNotFoundError:
        raise
    except OSError as error:
        raise StorageBroken(f"{file} could not be read: {error.strerror}") from error
    except (msgspec.DecodeError, ValueError) as error:
        raise StorageDamaged(f"{file} is damaged: {error}; {if_damaged}") from None


def write_checked(file: Path, name: str, value: object, cipher: Cipher | None = None) -> None:
    """Write a file completely or not at all, readable only by its owner: the new one replaces the old one once it is
    durable. With a `cipher`, the value is encrypted. Raises OSError."""
    replace_file(file, encode_checked(name, value, cipher))


def encode_checked(name: str, value: object, cipher: Cipher | None) -> bytes:
    """Return the content of a file for `read_checked`."""
    data, format = msgspec.json.encode(value), FORMAT
    if cipher is not None:
        encrypted = _Encrypted(cipher.id, cipher.encrypt(data, name.encode()))
        data, format = msgspec.json.encode(encrypted), ENCRYPTED_FORMAT
    content = {"format": format, "crc": zlib.crc32(data), name: msgspec.Raw(data)}
    return msgspec.json.encode(content)


@contextmanager
def broken(what: str) -> Iterator[None]:
    """Convert errors of the file system to StorageBroken."""
    try:
        yield
    except OSError as error:
        text = f"{what}: {error.strerror}"
        kind = DiskUnwritable if is_disk_unwritable(error) else StorageBroken
        raise kind(write_storage_full(text, more=" on the disk") if is_disk_full(error) else text) from error
