"""Finds the address and the token of the server in the settings."""

import os
from collections.abc import Callable, Mapping
from pathlib import Path

from raftyard.actors.portable.ip_addresses import is_own
from raftyard.actors.projects.server_folder import is_server_folder
from raftyard.api.formats.addresses import in_url
from raftyard.server.setting_values import (
    ALL_ADDRESSES,
    MAX_PORT,
    PORT,
    SettingError,
    checked,
    header_text,
    ip_address,
    read_variables,
    whole_number,
)


def load_for_client(
    folder: Path = Path(),
    environ: Mapping[str, str] | None = None,
    installed: Callable[[], Mapping[str, str]] = dict,
) -> tuple[str, str | None]:
    """Return the URL and token with which a client in `folder` finds the server.

    They come from the environment. The folder's .env is only used if Raftyard's data is next to it; otherwise it
    belongs to another application with its own PORT and TOKEN. If neither names an address, the installed server is
    used, whose settings `installed` returns. Raises SettingError.
    """
    given = dict(os.environ if environ is None else environ)
    if given.get("RAFTYARD_TOKEN", "").strip():
        given["TOKEN"] = given["RAFTYARD_TOKEN"]  # TOKEN belongs to an application.
    is_installed = False
    if is_server_folder(folder, given):
        given = _read_dotenv(folder) | given
    elif not any(given.get(name, "").strip() for name in ("DEFAULT_HOST", "PORT")):
        given, is_installed = dict(installed()) | {name: value for name, value in given.items() if value.strip()}, True
    checks: dict[str, Callable[[str], object]] = {
        "DEFAULT_HOST": ip_address,
        "PORT": whole_number(1, MAX_PORT),
        "TOKEN": header_text,
    }
    host, port, token = (
        str(checked(name, given[name], check)) if given.get(name, "").strip() else None
        for name, check in checks.items()
    )
    # On a copy of a machine, the installed settings have the address and the token of the original.
    if host is None or host in ("127.0.0.1", *ALL_ADDRESSES) or (is_installed and not is_here(host)):
        host = "localhost"
    return f"{'http' if is_here(host) else 'https'}://{in_url(host)}:{port or PORT}", token


def is_here(host: str) -> bool:
    """Check whether this IP address belongs to this machine, so that nobody else can read what is sent to it."""
    return host == "localhost" or is_own(host)


def _read_dotenv(folder: Path) -> dict[str, str]:
    """Return the variables in the `.env` of a directory, or none if it cannot be read."""
    try:
        return read_variables(folder / ".env")
    except SettingError, OSError:
        return {}
