"""Packs files into a tar archive, the only form in which an engine accepts them. Pure."""

import io
import tarfile
from collections.abc import Iterable
from typing import NamedTuple


class TarEntry(NamedTuple):
    """A file, a directory or a symbolic link. The fields are as in `tarfile.TarInfo`."""

    name: str
    content: bytes = b""
    mode: int = 0o644
    uid: int = 0
    gid: int = 0
    type: bytes = tarfile.REGTYPE
    linkname: str = ""


def pack_tar(entries: Iterable[TarEntry]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for entry in entries:
            header = tarfile.TarInfo(entry.name)
            header.size, header.type, header.linkname = len(entry.content), entry.type, entry.linkname
            header.mode, header.uid, header.gid = entry.mode, entry.uid, entry.gid
            archive.addfile(header, io.BytesIO(entry.content))
    return buffer.getvalue()
