"""How the server becomes a host of a cluster. Only its first start needs these settings."""

import socket
from collections.abc import Callable
from pathlib import Path

from dotenv import dotenv_values

from raftyard.actors.installed_paths import DATA, FIRST_START
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.portable.ip_addresses import source_address
from raftyard.actors.storage.durable_files import replace_file
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.transport.interface import split
from raftyard.api.client import Client
from raftyard.api.security import is_loopback
from raftyard.server.host_addresses import resolve_host
from raftyard.server.settings import Settings, peer_host
lazy from raftyard.actors.other_hosts.joining import Token

from ..errors import Failed
from .settings_file import cipher_of, write_settings

INVITATION = "invitation.env"
"""The name of the file with the address and the token of a cluster."""
TOKEN = "RAFTYARD_JOIN_TOKEN"
_OPENS_API = "RAFTYARD_OPENS_API"
"""The variable that says whether the inviting host's REST API is open to other machines. A new host only opens its own
API if it is."""


def accepts_hosts(settings: Settings) -> bool:
    """Whether these settings name an address at which other hosts reach this machine."""
    return bool(peer_host(settings)) and not is_loopback(peer_host(settings))


def found_cluster(settings: Settings) -> None:
    """Make the server start a new cluster that other hosts can join, if they can reach this machine and it is not a
    host already."""
    is_host = (DATA / hosts_file.NAME).exists()
    if not is_host and accepts_hosts(settings):
        replace_file(FIRST_START, b"START=init\n")


def invite(client: Client, reached_at: Callable[[str], str]) -> str:
    """Return the contents of an invitation file for this cluster. `reached_at` translates this host's address into one
    that the new host can reach. Raises Failed."""
    command = client.ask("GET", "hosts/joining")["command"]
    if not command:
        raise Failed(
            "other hosts cannot join this server; install it with its address in your network: "
            "sudo raftyard install --set PEER_HOST=ADDRESS"
        )
    _, join, address, _, token = command.split()
    apis = [host["api"] for host in client.ask("GET", "hosts")["results"] if host["is_here"]]
    is_open = not all(is_loopback(split(api)[0]) for api in apis)
    return f"START={join} {reached_at(address)}\n{TOKEN}={token}\n{_OPENS_API}={is_open:d}\n"


def accept(invitation: Path, settings: Settings) -> Settings:
    """Prepare the server to join this cluster, and return its settings. Raises Failed."""
    found = dotenv_values(invitation, interpolate=False)
    address = str(found["START"]).split()[1]
    if not _is_member(str(found[TOKEN]), settings):
        replace_file(FIRST_START, invitation.read_bytes())
    if accepts_hosts(settings):
        return settings
    opens_api = is_loopback(settings.default_host) and found.get(_OPENS_API) != "0"
    return write_settings({"DEFAULT_HOST" if opens_api else "PEER_HOST": source_address(resolve_host(address))})


def _is_member(token: str, settings: Settings) -> bool:
    """Check whether this machine is already a host of the cluster with this token. Raises Failed if it belongs to
    another cluster."""
    if not DATA.exists():
        return False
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
