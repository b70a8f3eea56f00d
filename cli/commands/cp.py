"""`raftyard cp`: copies files between this machine and a replica, with the `tar` of the replica."""

import io
import os
import posixpath
import re
import shutil
import sys
import tarfile
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import click

from raftyard.api.client import Client

from ..client.channels import MOST_SENT, Channel
from ..client.declaring import with_client
from ..client.replica_names import running_replica
from ..client.tar_streams import TAR_ENV, Receiver, exit_code_of, sending_archive
from ..errors import Failed, Invalid
from ..wrapping import echo_wrapped

_PLACE = re.compile(r"(?P<replica>[^/:]+):(?P<path>.*)", re.DOTALL)


class _Place(NamedTuple):
    """A path on this machine, or in a replica."""

    replica: str | None
    path: str


def _place(text: str) -> _Place:
    found = _PLACE.fullmatch(text)
    return _Place(None, text) if found is None else _Place(found["replica"], found["path"] or ".")


@click.command("cp")
@click.argument("source")
@click.argument("target")
@with_client
def cp(client: Client, source: str, target: str) -> None:
    """Copy a file or directory to or from a replica.

    Write paths in a replica as REPLICA:PATH. REPLICA is a replica, such as web.2, or a service, such as web, to use
    any running replica. If TARGET is a directory, SOURCE is copied into it. SOURCE/. means a directory's contents.
    A local path of - stands for a tar archive on standard input or output.

    tar must be installed in the replica.

    \b
    raftyard cp web.1:/etc/nginx .
    raftyard cp ./index.html web.1:/usr/share/nginx/html/
    """
    here, there = _place(source), _place(target)
    if (here.replica is None) == (there.replica is None):
        raise click.UsageError("one of the two paths must be in a replica, such as web.1:/etc, and the other one here")
    if source == "-":
        _send_archive(client, there)
    elif target == "-":
        _print_archive(client, here)
    elif here.replica is None:
        _send(client, source, there)
    else:
        _fetch(client, here, Path(target))


def _is_content(path: str) -> bool:
    """Check whether a path refers to the contents of a directory, as `dir/.` does, rather than to the directory
    itself."""
    return path == "." or path.endswith("/.")


def _send(client: Client, source: str, target: _Place) -> None:
    if not os.path.lexists(source):
        raise Invalid(f"there is no {source}")
    assert target.replica is not None
    task = running_replica(client, target.replica)["id"]
    is_folder = target.path.endswith("/") or exit_code_of(client, task, "test", "-d", target.path) == 0
    name = "." if _is_content(source) else os.path.basename(os.path.abspath(source))
    folder, name = (target.path, name) if is_folder else posixpath.split(target.path)
    try:
        with sending_archive(client, task, folder or ".") as archive:
            if is_folder and _is_content(source):
                # Without the directory itself, so that the other one keeps its owner and permissions.
                for entry in sorted(os.listdir(source)):
                    archive.add(os.path.join(source, entry), entry, filter=_of_root)
            else:
                archive.add(source, name, filter=_of_root)
    except (tarfile.TarError, OSError) as error:
        raise Failed(f"{source} cannot be copied: {error}") from None


def _send_archive(client: Client, target: _Place) -> None:
    assert target.replica is not None
    task = running_replica(client, target.replica)["id"]
    try:
        with (
            tarfile.open(fileobj=sys.stdin.buffer, mode="r|*") as given,
            sending_archive(client, task, target.path) as archive,
        ):
            for member in given:
                archive.addfile(member, given.extractfile(member) if member.isfile() else None)
    except (tarfile.TarError, OSError) as error:
        raise Failed(f"the tar archive on standard input cannot be copied: {error}") from None


def _of_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Make root the owner of an archive entry, because this machine's users mean nothing in the replica."""
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


def _split_source(path: str) -> tuple[str, str]:
    """Return the directory in which tar runs, and the name that it packs."""
    folder, name = posixpath.split(posixpath.normpath(path))
    if _is_content(path) or name in ("", ".."):
        return path, "."
    return folder or ".", name


def _start_tar(client: Client, source: _Place) -> Channel:
    assert source.replica is not None
    folder, name = _split_source(source.path)
    task = running_replica(client, source.replica)["id"]
    return Channel(client, task, command=("tar", "-c", "-f", "-", "-C", folder, f"./{name}"), env=TAR_ENV)


def _print_archive(client: Client, source: _Place) -> None:
    with closing(_start_tar(client, source)) as channel:
        reader = Receiver(channel)
        shutil.copyfileobj(reader, sys.stdout.buffer)
        reader.finish()


def _fetch(client: Client, source: _Place, target: Path) -> None:
    _, name = _split_source(source.path)
    into = target if target.is_dir() else target.parent
    renamed = target.name
    if target.is_dir():
        renamed = "" if name == "." else name
    if not into.is_dir():
        raise Invalid(f"there is no directory {into}")
    channel = _start_tar(client, source)
    try:
        reader = Receiver(channel)
        try:
            with tarfile.open(fileobj=io.BufferedReader(reader, MOST_SENT), mode="r|") as archive:
                for member in archive:
                    member.name = _renamed(member.name, name, renamed)
                    if member.islnk():
                        member.linkname = _renamed(member.linkname, name, renamed)
                    if reason := extract(archive, member, into):
                        echo_wrapped(f"raftyard: not copied: {reason}", err=True)
        except tarfile.ReadError:
            reader.finish()
            raise
        reader.finish()
    except (tarfile.TarError, OSError) as error:
        raise Failed(f"{source.replica}:{source.path} cannot be copied: {error}") from None
    finally:
        channel.close()


def _renamed(member: str, name: str, renamed: str) -> str:
    """Return the path of an archive member after the file or directory `name`, which the archive contains, is renamed
    to `renamed`."""
    inside = posixpath.normpath(member)
    if name != ".":
        inside = posixpath.relpath(inside, name)
    return posixpath.normpath(posixpath.join(renamed, inside))


def extract(archive: tarfile.TarFile, member: tarfile.TarInfo, into: Path) -> str:
    """Extract a member of an archive into a directory. Devices and links that point outside it are skipped. Returns the
    reason for skipping the member, or an empty string. Raises TarError if it would be written outside the directory."""
    try:
        archive.extract(member, into, filter="data")
    except (tarfile.AbsoluteLinkError, tarfile.LinkOutsideDestinationError, tarfile.SpecialFileError) as error:
        return str(error)
    return ""
