"""The settings that `raftyard install USER@HOST` copies, so that a service behaves the same on every host."""

import shlex
from collections.abc import Mapping
from pathlib import Path

import click

from raftyard.actors.installed_paths import HOME, SETTINGS
from raftyard.actors.storage.durable_files import PUBLIC, make_folder, replace_file
from raftyard.actors.storage.text_files import read_text

from ..errors import Failed
from ..settings_text import line_of, variables_in

SHARED = (
    *("CERTIFICATES", "CERTIFICATES_ROOT", "WEB_PORTS", "TRUSTED_PROXIES", "REQUEST_LOG"),
    *("STACK_NETWORK", "STACK_ADDRESSES"),
    *("RUNTIME", "ALLOW_MOUNTS", "ALLOW_PRIVILEGED", "ALLOW_ENGINE_SOCKET"),
    *("SERVER_NAMES", "DASHBOARD_DOMAIN", "PAGE"),
    "KEY_FILE",  # Only the path. Without a key of its own, the new host would store the cluster's secrets unencrypted.
)
_VARIABLES, _ROOT = "shared.env", "certificates-root.pem"


def pack_shared_settings(variables: Mapping[str, str]) -> dict[str, bytes]:
    """Return the files to send to a new host, by name. Raises Failed."""
    shared = {name: variables[name] for name in SHARED if variables.get(name)}
    files = {}
    if root := shared.pop("CERTIFICATES_ROOT", ""):
        try:
            files[_ROOT] = (HOME / root).read_bytes()
        except OSError as error:
            raise Failed(f"CERTIFICATES_ROOT={root} cannot be read: {error.strerror}; correct {SETTINGS}") from None
    return files | {_VARIABLES: "".join(line_of(name, value) for name, value in shared.items()).encode()}


def unpack_shared_settings(folder: Path, own: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that were sent to `folder`, except those for which this host has its `own` value."""
    shared = variables_in(read_text(folder / _VARIABLES))
    copied = {name: value for name, value in shared.items() if name not in own}
    if (folder / _ROOT).exists() and "CERTIFICATES_ROOT" not in own:
        make_folder(SETTINGS.parent)
        replace_file(SETTINGS.with_name(_ROOT), (folder / _ROOT).read_bytes(), mode=PUBLIC)
        copied["CERTIFICATES_ROOT"] = str(SETTINGS.with_name(_ROOT))
    if copied:
        click.echo(f"copied settings: {shlex.join(f'{name}={value}' for name, value in copied.items())}")
    for name, value in shared.items():
        if own.get(name, value) != value:
            click.echo(f"this host keeps its own {name}; to change that, add: --set {shlex.quote(f'{name}={value}')}")
    return copied
