"""`raftyard stop`, `start` and `restart`, for single services or a whole stack."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from shlex import quote
from typing import TYPE_CHECKING, Any

import click

from raftyard.actors.errors import NotFound
from raftyard.api.calling.polling import wait_until
from raftyard.api.client import Client
from raftyard.projects.ordering import add_dependencies, find_dependents, run_in_order

from ..client.declaring import with_client
from ..client.lookups import find_service
from ..errors import Failed
from ..output.printing import Answer
from ..output.rollout import follow_services, with_wait
from .options import with_selection
from .selection import Selection

if TYPE_CHECKING:
    from raftyard.actors.responses import ServiceSummary

MAX_OVERTIME_S = 60.0
"""How long a replica may take to end beyond its grace period. It first finishes its requests."""


@click.command("stop")
@with_selection()
@with_client
def stop(client: Client, selection: Selection) -> None:
    """Stop services, a stack, or the project in this directory.

    Their settings and data are kept. They stay stopped until they are started, scaled or deployed again.
    """
    client.sit_out_elections()
    unconfirmed = stop_services(client, [match.service for match in selection.resolve_enabled(client)])
    if unconfirmed:
        raise still_running(unconfirmed)


@click.command("start")
@with_selection()
@with_wait
@with_client
def start(client: Client, selection: Selection, is_waiting: bool, timeout_s: float) -> None:
    """Start stopped services, a stack, or the project in this directory.

    Stopped services that they depend on are started first.
    """
    services = [match.service for match in selection.resolve_enabled(client)]
    for service in services:
        if not _has_stopped(service):
            name = service["name"]
            advice = (
                "" if service["spec"].get("replicas", 1) else f", but has no replicas: raftyard scale {quote(name)}=1"
            )
            click.echo(f"{name} is not stopped{advice}")
    started = _start_services(client, services)
    if is_waiting:
        raise click.exceptions.Exit(follow_services(client, _omit_leaving(started or services), timeout_s))


@click.command("restart")
@with_selection()
@with_wait
@with_client
def restart(client: Client, selection: Selection, is_waiting: bool, timeout_s: float) -> None:
    """Restart services, a stack, or the project in this directory.

    Replicas restart as in a rolling update. After `up`, replicas that stop first keep their containers and files; use
    `up --force-recreate` for new ones. Stopped services are started.

    NAME can also be one replica, such as web.2, which is replaced, or a cron service, whose run is.
    """
    matches = selection.resolve_enabled(client, allows_replicas=True)
    changed = _start_services(client, [match.service for match in matches if match.service.get("is_stopped")])
    for service, slot, is_named in matches:
        is_step = "pre_start_of" in service["spec"]  # As in Compose, a restart does not repeat these.
        if not service.get("is_stopped") and (is_named or (can_restart(service) and not is_step)):
            name = service["name"] if slot is None else f"{service['name']}.{slot}"
            if service["mode"] in ("replicated-job", "global-job") and not is_named:
                # Only a user who names a job interrupts its run.
                changed.append(client.ask("POST", f"services/{name}/restart", {"recreate": True}))
            else:
                changed += map(dict, client.restart_service(name))
            is_version = changed[-1]["version"] != service["version"]
            click.echo(f"{name} restarts" + (f", version {changed[-1]['version']}" if is_version else ""))
            if is_named and not is_waiting and (waiting := changed[-1].get("update", {}).get("waiting")):
                click.echo(f"  {waiting}")
    for line in selection.list_changed_files(client, [match.service for match in matches]):
        click.echo(f"raftyard: warning: {line}", err=True)
    if is_waiting and changed:
        raise click.exceptions.Exit(follow_services(client, _omit_leaving(changed), timeout_s))


def _has_stopped(service: ServiceSummary) -> bool:
    """Check whether somebody has stopped the service, or some of its containers with Docker."""
    return bool(service.get("is_stopped") or service.get("stopped_replicas"))


def can_restart(service: ServiceSummary) -> bool:
    """Check whether a restart of its stack includes a service. As in Compose, it spares one that has left the file."""
    return bool(service["replicas"]) and service["mode"] != "cron" and not service.get("is_leaving")


def _omit_leaving(services: Sequence[Mapping[str, Any]]) -> Sequence[Mapping[str, Any]]:
    """Select the services to wait for. One that has left the file may be removed as soon as the others run."""
    return [service for service in services if not service.get("is_leaving")] or services


def stop_services(client: Client, services: Sequence[ServiceSummary], *, is_quiet: bool = False) -> list[str]:
    """Stop each service after its dependents. Returns the services whose end could not be confirmed."""
    specs = {service["name"]: service["spec"] for service in services}
    leaving = {service["name"] for service in services if service.get("is_leaving")}
    unconfirmed = []

    def stop_if_present(name: str) -> None:
        try:
            stop_service(name)
        except NotFound:
            # A service that has left the file is removed once the services that may use it have stopped.
            if name not in leaving:
                raise

    def stop_service(name: str) -> None:
        def list_tasks() -> list[Answer]:
            return list(client.all(f"services/{name}/tasks")["results"])

        client.ask("POST", f"services/{name}/stop")
        timeout_s = specs[name].get("stop_grace_period_s", 0) + MAX_OVERTIME_S
        wait_until(lambda: all(task.get("is_unknown") for task in list_tasks()), timeout_s)
        if list_tasks():
            unconfirmed.append(name)
        elif not is_quiet:
            click.echo(f"{name} stopped")

    run_in_order(find_dependents({name: spec.get("depends_on", ()) for name, spec in specs.items()}), stop_if_present)
    return sorted(unconfirmed)


def still_running(names: Sequence[str]) -> Failed:
    """Describe services whose hosts have not confirmed their end."""
    return Failed(
        f"replicas of {', '.join(names)} may still be running; they end as soon as their hosts respond\n"
        "  see why with `raftyard status`"
    )


def _start_services(client: Client, services: Sequence[ServiceSummary]) -> list[Answer]:
    """Start what is stopped among these services and their dependencies. The server keeps their order."""
    known = {service["name"]: service for service in services}

    def read_dependencies(name: str) -> list[str]:
        service = known.get(name) or find_service(client, name)
        if service is None:
            return []
        known[name] = service
        return list(service["spec"].get("depends_on", ()))

    started = []
    for name in reversed(add_dependencies(known, read_dependencies)):
        if name in known and _has_stopped(known[name]):
            started.append(client.ask("POST", f"services/{name}/start"))
            click.echo(f"{name} starts")
    return started
