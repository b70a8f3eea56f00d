"""Follows a restored cluster until its volumes are back and its services run, and says what remains to be done."""

import time
from collections.abc import Mapping
from urllib.parse import quote

import click

from raftyard.actors.state import ClusterState
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from ..client.connection import TIMEOUT_S
from ..client.installed_server import installed_client
from ..errors import Failed
from ..output.health import ask_health, summary
from ..output.screen import interruptible
from ..output.volume_backups import follow_list, follow_restore, poll_backups
from .gaps import start_without_backup

START_S = 600.0
PROBLEM_S = 30.0
"""How long errors may last while nothing is starting."""


@interruptible("no longer waiting; the server continues the restore, as `raftyard status` shows")
def follow_recovery(states: Mapping[str, ClusterState], *, is_trial: bool) -> None:
    """Report the progress of the installed server until its volumes are restored and its services run. Raises Failed if
    a volume or a service does not come back, and RaftyardError."""
    client = installed_client(TIMEOUT_S)
    client.sit_out_elections(TIMEOUT_S)
    restored = [
        _follow_volume(Client(client.url, cluster=cluster, token=client.token), state, volume.volume)
        for cluster, state in states.items()
        for volume in state.volumes.backed_up()
    ]
    is_complete = all(restored) and _wait_for_services(client)
    click.echo("\n".join(summary(ask_health(client))))
    specs = [service.spec for state in states.values() for service in state.service_table()]
    if not is_trial and (domains := sorted({domain.name for spec in specs for domain in spec.domains})):
        click.echo(f"Point the DNS records of {', '.join(domains)} at this server.")
    if not is_complete:
        raise Failed("the cluster is restored, but not all services run yet; see above, and `raftyard status`")


def _follow_volume(client: Client, state: ClusterState, volume: str) -> bool:
    """Wait for the restore of a volume, and return whether it succeeded. A failure is printed instead of raised, so
    that the other volumes are still followed."""
    path = f"volumes/{quote(volume, safe='')}"
    try:
        follow_list(client, path)
        for backups in poll_backups(client, path, START_S):
            if "restored_from" in backups or backups["restore_problem"]:
                break
            if backups["problem"]:
                raise Failed(f"{volume} is not restored yet: {backups['problem']}")
            if not backups["results"]:
                raise Failed(f"{volume} was never backed up: {start_without_backup(client.cluster, state, volume)}")
        else:
            raise Failed(f"{volume} is not restored yet: no node can do it")
        follow_restore(client, path)
    except Failed as failure:
        failure.show()
        return False
    newest = client.ask("GET", f"{path}/backups")["results"][0]
    if newest["is_replaced"]:
        click.echo(f"other data of {volume} was replaced, and is kept as backup {newest['id']}")
    return True


def _wait_for_services(client: Client) -> bool:
    """Wait for the services to run, and return whether all of them do. A database counts as running without its
    standbys, which need more servers."""
    active_s = time.monotonic()
    for services, health in poll(lambda: (client.services(), ask_health(client)), START_S, max_pause_s=1.0):
        starting = [service["name"] for service in services if service["running"] < service["placed"]]
        is_waiting = any(service["pending"] and not service["running"] for service in services)
        errors = [problem for problem in health["problems"] if problem["severity"] == "error"]
        failing = [problem.get("service") for problem in errors if "fails_after_s" in problem]
        if not (starting or is_waiting or errors):
            return True
        if not errors or any(name not in failing for name in starting):
            active_s = time.monotonic()
        elif time.monotonic() >= active_s + PROBLEM_S:
            break
    return False
