"""Gives an empty server the data and the settings of a restored cluster."""

import os
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path
from shlex import quote

import click

from raftyard.actors.installed_paths import DATA, SETTINGS, UNIT, USER
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.problems.words import some
from raftyard.actors.runtimes.permissions import Permission, write_permissions
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.durable_files import PUBLIC, make_folder, replace_file
from raftyard.actors.storage.folder import DataFolder
from raftyard.server.archive import ClusterArchive
from raftyard.server.encryption_key import open_cipher
from raftyard.server.runtimes import FOLDER
from raftyard.server.setting_values import read_variables
from raftyard.server.settings import load

from ..errors import Failed
from ..install.here import install_here
from ..install.machine import check_machine
from ..install.settings_file import cipher_of
from ..settings_text import line_of
from ..system_command import run
from .files import read_cluster, write_clusters
from .hosts import Copy, Replay
from .installed_data import settings_for

ROOT_FILE = "certificates-root.pem"


def check_is_empty() -> None:
    """Raise Failed unless a server is installed on this machine, and has no services or other hosts that a restore
    would lose."""
    if not UNIT.exists():
        raise Failed("no server is installed here; run `raftyard install` first, or specify a directory with --data")
    check_machine("restore --from REPOSITORY")
    cipher = cipher_of(load(SETTINGS, {}))
    delete = "delete everything with `raftyard uninstall --delete-data`, and install it again"
    try:
        host = hosts_file.read(DATA, cipher)
        if host is not None and len(host.hosts.all) > 1:
            raise Failed("this server is one of several hosts; restore on a single server, and add the others later")
        states = [Replay(read_cluster(folder, [], cipher)[1]).state for folder in DataFolder(DATA, cipher).clusters()]
    except StorageBroken as error:
        raise Failed(f"the data of this server cannot be read: {error}\n  to restore here, {delete}") from None
    if names := [service.name for state in states for service in state.service_table()]:
        raise Failed(
            f"this server is not empty: it has {some(names, 'service')}\n"
            "  to continue an interrupted restore, run `raftyard install`, and then `raftyard status`\n"
            f"  to restore here again, {delete}"
        )


def replace_installed(archive: ClusterArchive, copies: list[Copy], permissions: list[Permission]) -> None:
    """Restart the installed server with these clusters. Settings that it already has stay. Raises Failed."""
    own = {name: value for name, value in read_variables(SETTINGS).items() if value}
    restored = _unpack_settings(archive, SETTINGS.parent)
    if archive.has_key_file:
        restored["KEY_FILE"] = str(SETTINGS.with_name("key"))
    added = {name: value for name, value in restored.items() if name not in own}
    if "ALLOW_MOUNTS" in own.keys() & restored.keys():
        paths = [path for settings in (own, restored) for path in settings["ALLOW_MOUNTS"].split(os.pathsep)]
        added["ALLOW_MOUNTS"] = os.pathsep.join(dict.fromkeys(paths))
    check_is_empty()  # The question may have been open for a long time.
    cipher = cipher_of(install_here(added, consent="yes").settings)  # If they do not work here, it is still empty.
    if added:
        click.echo(f"settings restored in {SETTINGS}: {', '.join(added)}")
    if kept := [name for name, value in restored.items() if name not in added and own[name] != value]:
        click.echo(f"this server keeps its own {', '.join(kept)}")
    run("systemctl", "stop", UNIT.name)
    for folder in DataFolder(DATA).clusters():
        folder.destroy()
    (DATA / hosts_file.NAME).unlink(missing_ok=True)
    write_permissions(DATA / FOLDER, permissions)
    write_clusters(copies, DATA, cipher, is_https_only=True)
    # The volumes of processes, in a hidden directory, keep their owners.
    run("chown", "--recursive", f"{USER}:", *DATA.glob("[!.]*"))
    with redirect_stdout(StringIO()):  # It would list the ports again.
        install_here({})


def fill_directory(archive: ClusterArchive, copies: list[Copy], permissions: list[Permission], data: Path) -> None:
    """Write the data for a server that the user starts. Raises Failed."""
    cipher = open_cipher(settings_for(data).key_file, data, click.echo)
    if archive.has_key_file and cipher is None:
        raise Failed("this cluster has encrypted its data; set KEY_FILE to a file for its new key")
    write_clusters(copies, data, cipher, is_https_only=True)
    make_folder(data / FOLDER, 0o700)
    write_permissions(data / FOLDER, permissions)
    if settings := _unpack_settings(archive, data.resolve()):
        file = data / "restored.env"
        replace_file(file, "".join([line_of(name, value) for name, value in settings.items()]).encode())
        click.echo(f"add its settings to yours: cat {quote(str(file))} >> .env")
    runtimes = ",".join(Replay(copies[-1][1]).state.nodes()[0].runtimes) or "container"
    click.echo(f"to restore its volumes, start it: raftyard serve --runtime {runtimes} --data {quote(str(data))}")


def _unpack_settings(archive: ClusterArchive, folder: Path) -> dict[str, str]:
    """Return the settings in the archive. If it has a root certificate, write that into `folder`, and point
    CERTIFICATES_ROOT at the file."""
    if not archive.certificates_root:
        return dict(archive.settings)
    replace_file(folder / ROOT_FILE, archive.certificates_root.encode(), mode=PUBLIC)
    return archive.settings | {"CERTIFICATES_ROOT": str(folder / ROOT_FILE)}
