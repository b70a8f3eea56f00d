"""`raftyard install USER@HOST`: adds another machine to this cluster."""

import shlex
from collections.abc import Iterable
from urllib.parse import urlsplit

import click

from raftyard.actors.other_hosts.routes import remote_ip, with_ip
from raftyard.actors.portable.ip_addresses import is_own, main_address
from raftyard.actors.transport.interface import split
from raftyard.api.client import Client
from raftyard.server.installed_settings import settings_of_installed_server

from ..client.connection import connect
from ..client.installed_server import installed_client
from ..client.server_address import is_here
from ..errors import Failed
from ..settings_text import with_setting
from .dependencies import Consent
from .first_start import INVITATION, TOKEN, invite
from .here import install_here
from .machine import ANSWER_S, wait_until_joined
from .remote import install_there, missing_there, read_there
from .shared_settings import pack_shared_settings

_MARK = "raftyard: "
"""The prefix that marks our script's output on the other machine, whose login scripts may also print something."""
_LOOK_BACK = f"""
caller=${{SSH_CONNECTION%% *}} port=$1
shift
echo "{_MARK}caller $caller"
[ $# -gt 0 ] || exit 0
for address in "$@" $caller; do
    timeout 3 bash -c ': <"/dev/tcp/$0/$1"' "$address" "$port" 2>/dev/null && echo "{_MARK}reached $address" && break
done
exit 0
"""


def add_host(machine: str, options: list[str], consent: Consent, *, is_worker: bool) -> None:
    """Install this version there, and wait until it has joined. Raises Failed and RaftyardError."""
    client = connect(None, None)
    _open_for_hosts(client, machine)
    invitation = invite(client, lambda address: find_join_address(client, machine, address))
    if is_worker:
        invitation = with_setting(invitation, TOKEN, _get_worker_token(client))
    variables = settings_of_installed_server() if is_here(urlsplit(client.url).hostname or "") else {}
    if not variables:
        click.echo("raftyard: settings are only copied by root on an installed server; pass them with --set", err=True)
    files = {INVITATION: invitation.encode(), **pack_shared_settings(variables)}
    # The question about missing programs is asked here, because the other machine has no terminal.
    missing = missing_there(machine, options, files) if consent == "ask" else ""
    if consent == "yes" or (missing and click.confirm(f"Install {missing} on {machine}?", default=True)):
        options = [*options, "--yes"]
    install_there(machine, options, files)
    click.echo(f"{machine} belongs to this cluster; to see all of its hosts: sudo raftyard host list")


def _get_worker_token(client: Client) -> str:
    """Return the join token for workers, which is created on first use."""
    path = "hosts/joining/worker"
    command: str = client.ask("GET", path)["command"] or client.ask("POST", path)["command"]
    return command.split()[-1]


def _open_for_hosts(client: Client, machine: str) -> None:
    """Make an installed standalone server the first host, at an address that this machine can use. Raises Failed."""
    if not _is_installed(client) or client.ask("GET", "hosts")["results"]:
        return
    caller, _ = _look_back(machine)
    if own := caller if caller and is_own(caller) else main_address():
        _restart_with("PEER_HOST", own)


def find_join_address(client: Client, machine: str, address: str) -> str:
    """Return the HOST:PORT at which this machine reaches the host with this `address`. Raises Failed."""
    own, port = split(address)
    is_installed = _is_installed(client)
    public = settings_of_installed_server().get("PUBLIC_HOST") if is_installed else urlsplit(client.url).hostname
    candidates = dict.fromkeys([own, *([public] if public else [])])
    caller, reached = _look_back(machine, port, candidates)
    if not reached and is_installed and not public and caller not in ("", own) and is_own(caller):
        _restart_with("PUBLIC_HOST", caller)
        _, reached = _look_back(machine, port, [caller])
    if not reached:
        tried = " or ".join(filter(None, candidates | {caller if is_installed else "": None}))
        raise Failed(
            f"{machine} does not reach this server at {tried}; open TCP and UDP ports {port - 1} and {port} in the "
            "firewalls of both, and run this command again. If this server has another address for that machine, "
            "first run here: sudo raftyard install --set PUBLIC_HOST=ADDRESS"
        )
    return with_ip(address, reached)


def _is_installed(client: Client) -> bool:
    return bool(settings_of_installed_server()) and client.url == installed_client(ANSWER_S).url


def _restart_with(name: str, address: str) -> None:
    click.echo(f"restarting this server with {name}={address}, so that the new host reaches it; replicas keep running")
    install_here({name: address})
    wait_until_joined()


def _look_back(machine: str, port: int = 0, candidates: Iterable[str] = ()) -> tuple[str, str]:
    """Test over SSH how `machine` reaches this server. Returns two addresses, each of which is empty if there is none.

    The first is the address that the machine sees the SSH connection come from. The second is the first address at
    which it reaches `port`, trying the `candidates` and then the SSH connection's address.
    """
    lines = read_there(machine, shlex.join(["sh", "-c", _LOOK_BACK, "sh", str(port), *candidates])).splitlines()
    answers = dict(line.removeprefix(_MARK).partition(" ")[::2] for line in lines if line.startswith(_MARK))
    caller, reached = remote_ip(answers.get("caller", "")), answers.get("reached", "")
    return caller, reached if reached in (caller, *candidates) else ""
