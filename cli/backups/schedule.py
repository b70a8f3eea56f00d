"""`raftyard backup --to`, `--now`, `--show` and `--stop`: the backups that the server makes of its cluster."""

from collections.abc import Iterator
from shlex import quote

import click
from msgspec.structs import replace

from raftyard.actors import requests
from raftyard.actors.errors import InvalidRequest
from raftyard.actors.responses import ClusterBackupView
from raftyard.api.client import Client

from ..client.connection import connect
from .credentials import ask_password, given_password, storage_variables
from .gaps import list_gaps
from .hosts import Replay, copy_clusters


def manage_backups(action: str, to: str, schedule: str, *, reads_stdin: bool) -> None:
    """Carry out the option that `action` names: `to`, `now`, `show` or `stop`. Raises Failed and RaftyardError."""
    client = connect(None, None)
    if action == "stop":
        client.send(requests.StopClusterBackups())
        click.echo("the cluster is no longer backed up; the repository keeps its backups")
    elif action == "now":
        made = client.send(requests.BackUpCluster())
        click.echo(f"cluster backed up to {made['to']} as {made['id']}")
    elif action == "show":
        _print_backups(client, client.send(requests.DescribeClusterBackups()))
    else:
        _print_backups(client, _begin_backups(client, to, schedule, given_password(reads_stdin=reads_stdin)))


def _begin_backups(client: Client, to: str, schedule: str, password: str) -> ClusterBackupView:
    """Schedule the backups. A password is only asked for if the server does not know it."""
    request = requests.ScheduleClusterBackups(to=to, schedule=schedule, password=password, env=storage_variables(to))
    try:
        return client.send(request)
    except InvalidRequest as error:
        if error.path != "$.password":
            raise
    return client.send(replace(request, password=ask_password(is_new=True)))


def _print_backups(client: Client, backups: ClusterBackupView) -> None:
    click.echo(f'The cluster is backed up to {backups["to"]}, on the schedule "{backups["schedule"]}" (UTC).')
    click.echo(f"The latest backup is {backups['id']}, from {backups['time']}.")
    if backups["problem"]:
        click.echo(f"The last attempt failed: {backups['problem']}")
    click.echo("\n- ".join(["Keep these outside your servers, for example in a password manager:", *_needs(backups)]))
    states = {home.spec.cluster: Replay(log).state for home, log in copy_clusters(client)}
    if gaps := [gap.what for gap in list_gaps(states, backups["local_images"])]:
        click.echo("\n- ".join(["No backup contains:", *gaps]))


def _needs(backups: ClusterBackupView) -> Iterator[str]:
    to = backups["to"]
    yield f"the command for a new server: raftyard restore --from {quote(to)}"
    yield "the password of this repository; nobody can restore anything without it"
    if to.startswith("sftp:"):
        yield "your own SSH key for this account, because the cluster's key is inside the backup"
    elif to.startswith("/"):
        yield f"the directory {to} itself: it must be a drive that all hosts mount, and that outlives them"
    else:
        yield f"the credentials of the storage: {', '.join(backups['variables']) or 'those in its address, if any'}"
