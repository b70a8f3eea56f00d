"""How the server becomes a host of a cluster, which only its first start has to be told."""

from __future__ import annotations

import socket
from pathlib import Path

from dotenv import dotenv_values

from raftyard.actors.storage import hosts_file
from raftyard.actors.storage.durable_files import replace_file
from raftyard.actors.storage.folder import DataFolder
from raftyard.api.client import Client
from raftyard.api.security import is_loopback
from raftyard.server.setting_values import ALL_ADDRESSES
from raftyard.server.settings import Settings

from ..errors import Failed
from ..installed_paths import DATA, FIRST_START
from .settings_file import cipher_of, write_settings

INVITATION = "invitation.env"
"""The name of the file with the address and the token of a cluster."""
TOKEN = "RAFTYARD_JOIN_TOKEN"


def found_cluster(settings: Settings) -> None:
    """Let others join, if they can reach this machine."""
    is_host = (DATA / hosts_file.NAME).exists()
    if not is_host and not is_loopback(settings.default_host) and settings.default_host not in ALL_ADDRESSES:
        replace_file(FIRST_START, b"START=init\n")


def invite(client: Client) -> str:
    """The invitation to a cluster. Raises Failed."""
    command = client.ask("GET", "hosts/joining")["command"]
    if not command:
        raise Failed(
            "other hosts cannot join this server; install it with its address in your network: "
            "sudo raftyard install --set DEFAULT_HOST=ADDRESS"
        )
    _, join, address, _, token = command.split()
    return f"START={join} {address}\n{TOKEN}={token}\n"


def accept(invitation: Path, settings: Settings) -> Settings:
    """Prepare the server to join this cluster, and return its settings. Raises Failed."""
    found = dotenv_values(invitation, interpolate=False)
    address = str(found["START"]).split()[1]
    if not _is_member(str(found[TOKEN]), settings):
        replace_file(FIRST_START, invitation.read_bytes())
    if is_loopback(settings.default_host) or settings.default_host in ALL_ADDRESSES:
        return write_settings({"DEFAULT_HOST": _address_towards(address)})
    return settings


def _is_member(token: str, settings: Settings) -> bool:
    """Whether this machine is a host of the cluster with this token. Raises Failed if it has another one."""
    if not DATA.exists():
        return False
    from raftyard.actors.transport.joining import Token

    file = hosts_file.read(DATA, cipher_of(settings))
    if (file is None or not file.hosts.founder) and not DataFolder(DATA).clusters():
        return False  # Perhaps it has tried to join before.
    keys = () if file is None else (*file.keys, *[host.key for host in file.hosts.all])
    if Token.read(token).key.decode() not in keys:
        raise Failed(
            f"{socket.gethostname()} already has a server with services of its own; to let it join this cluster, first "
            "delete them there: sudo raftyard uninstall --delete-data"
        )
    return True


def _address_towards(address: str) -> str:
    """The address of this machine that the host at this address sees."""
    host, _, port = address.rpartition(":")
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM) as asked:
        asked.connect((host.strip("[]"), int(port)))  # This sends nothing.
        found: str = asked.getsockname()[0]
        return found
