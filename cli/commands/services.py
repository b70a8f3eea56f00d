"""`raftyard service`: create, inspect, scale, update and remove services, and read their logs."""

import re
import shlex
from collections.abc import Iterator
from functools import partial

import click

from raftyard.actors.causes.stored import describe
from raftyard.actors.errors import StaleVersion, command_line
from raftyard.actors.problems.words import counted
from raftyard.api.client import Client

from ..client.declaring import Commands, add_actions, for_each, name_of, names_of, shown_as, with_client
from ..client.lookups import list_for_ps, read_replicas, replicas_of
from ..client.short_names import full_service_name
from ..errors import Failed, Invalid
from ..output.deployment_notes import finish
from ..output.ports import describe_ports
from ..output.printing import Answer, Rows
from ..output.replacements import describe_replacement
from ..output.replicas import REPLICAS, lay_out_replicas
from ..output.rollout import follow_removal, follow_services, with_removal_wait, with_wait
from ..output.service_settings import settings_of
from ..output.standbys import describe_upgrade, standbys_of
from ..output.tables import SERVICES, TASKS
from ..stacks.commands.logs import logs
from ..stacks.dangers import confirm_removal, confirm_service_change, echo_dangers
from ..stacks.rollbacks import RollbackOptions, roll_back_services
from .service_options import ServiceChange, version_option, with_change, with_new_spec
from .standbys import rebuild_standby, revert_upgrade, switchover, upgrade

_SCALED = re.compile(r"(?P<name>.+)=(?P<replicas>\d{1,9})", re.ASCII)
_yes_option = click.option("-y", "--yes", "is_agreed", is_flag=True, help="Do not ask about dangerous changes.")


@click.group("service", cls=Commands)
def service() -> None:
    """Create, inspect, update and remove single services.

    To work with their replicas, use `raftyard ps`, `logs`, `scale` and `restart`.
    """


@service.command("list")
@shown_as(SERVICES)
def _list(client: Client) -> Answer:
    """List services."""
    return client.all("services")


def _details(shown: Answer) -> Iterator[str | Rows]:
    image = f", image {shown['spec']['image']}" if shown["spec"].get("image") else ""
    yield f"service {shown['name']}, version {shown['version']}{image}"
    yield f"{shown['running']} of {shown['replicas']} replicas running, {shown['pending']} pending"
    if "standbys" in shown:
        yield from standbys_of(shown["standbys"])
    if "upgrade" in shown:
        yield describe_upgrade(shown["upgrade"])
    if "pull" in shown:
        yield f"pulling {shown['pull']['image']}: {shown['pull']['percent']} %"
    yield from describe_ports({shown["name"]: shown.get("published_ports", ())})
    for port in shown.get("ports", ()):
        if "published_ports" in shown and "problem" not in port:
            continue
        target = f" for port {port['target']}" if "target" in port else ""
        host = f" on {port['host']}" if "host" in port else ""
        problem = f": {port['problem']}" if "problem" in port else ""
        yield f"{port['protocol']} port {port['published'] or 'any'}{target}{host}{problem}"
    for domain in shown.get("domains", ()):
        yield domain["url"] + (f": {domain['problem']}" if "problem" in domain else "")
    yield from settings_of(shown["spec"])
    if shown["mode"] in ("replicated", "global"):
        yield from describe_replacement(shown["replacement"])
    if "reason" in shown:
        yield shown["reason"]
    update = shown.get("update", {"state": "completed"})
    if update["state"] != "completed":
        message = describe(update["message"])
        waiting = "" if "reason" in shown and "standbys" not in shown else update["waiting"]
        replaced = f"{update['replaced']} of {shown['replicas']} replicas replaced"
        yield "; ".join(filter(None, (f"{update['state'].replace('_', ' ')}: {replaced}", waiting, message)))
        if update["state"].endswith("paused"):
            if update.get("previous_ran", True):
                yield f"undo it:  raftyard service rollback {shlex.quote(shown['name'])}"
            yield f"continue: raftyard service resume {shlex.quote(shown['name'])}"
    if shown.get("image_check", {}).get("state") == "checking":
        yield "looking for a newer image"
    if shown["replica_states"]:
        yield Rows(REPLICAS, shown["replica_states"])
    elif shown["tasks"]:
        yield Rows(TASKS, shown["tasks"])


@service.command("inspect")
@name_of("services")
@shown_as(_details, has_addresses=True)
def _inspect(client: Client, name: str) -> Answer:
    """Show a service and its replicas."""
    shown = client.ask("GET", f"services/{name}")
    states = read_replicas(client, [f"services/{name}/replicas"])
    return shown | {"tasks": client.all(f"services/{name}/tasks")["results"], "replica_states": states}


@service.command("ps", hidden=True)
@name_of("services", "names", nargs=-1, required=True)
@shown_as(lay_out_replicas, has_addresses=True)
def _ps(client: Client, names: tuple[str, ...]) -> Answer:
    """List the replicas of services."""
    return list_for_ps(client, [f"services/{name}/replicas" for name in names], lambda: replicas_of(client, names))


service.add_alias(logs)


@click.command("scale")
@click.argument("sizes", nargs=-1, required=True, metavar="NAME=REPLICAS...", shell_complete=names_of("services"))
@_yes_option
@with_wait
@with_client
def scale(client: Client, sizes: tuple[str, ...], is_agreed: bool, is_waiting: bool, timeout_s: float) -> None:
    """Set the number of replicas of services."""
    wanted = []
    for size in sizes:
        found = _SCALED.fullmatch(size)
        if found is None:
            raise Invalid(f"{size}: expected NAME=REPLICAS, for example web=5")
        wanted.append((full_service_name(client, found["name"]), int(found["replicas"])))
    confirmed = []
    for name, replicas in wanted:
        if not is_agreed and confirm_service_change(client, name, {"patch": {"replicas": replicas}}, "Scale"):
            confirmed.append(name)
    scaled = []
    for name, replicas in wanted:
        scaled += client.scale({name: replicas})
        if name not in confirmed:
            echo_dangers(scaled[-1].get("dangers", ()))
        bounds = scaled[-1].get("autoscale", {"min": replicas, "max": replicas})
        allowed = min(max(replicas, bounds["min"]), bounds["max"])
        why = "" if allowed == replicas else f", because it is autoscaled from {bounds['min']} to {bounds['max']}"
        click.echo(f"{name} scaled to {counted(allowed, 'replica')}{why}")
    if is_waiting:
        raise click.exceptions.Exit(follow_services(client, scaled, timeout_s))


service.add_alias(scale)


def _explain_order(context: click.Context, parameter: click.Parameter, name: str | None) -> None:
    """Explain the order of the arguments to users who expect the image to follow, as with Docker."""
    if name is not None:
        raise click.UsageError(
            f"the name comes first: raftyard service create {shlex.quote(name)} --image IMAGE", context
        )


@service.command("create")
@click.option("--name", "stated", hidden=True, expose_value=False, is_eager=True, callback=_explain_order)
@name_of("services", cls=click.Argument)
@with_new_spec
@with_wait
@with_client
def _create(client: Client, name: str, spec: Answer, is_waiting: bool, timeout_s: float) -> None:
    """Create a service.

    For example: raftyard service create web --image nginx --replicas 3 -p 8080:80
    """
    try:
        made = client.ask("PUT", f"services/{name}", spec, version=0)
    except StaleVersion:
        raise Failed(f"{name} already exists; change it with `raftyard service update {shlex.quote(name)}`") from None
    echo_dangers(made.get("dangers", ()))
    click.echo(f"{name} created with {counted(made['replicas'], 'replica')}")
    _point_out_missing_image(name, spec)
    finish(client, made, (lambda: follow_services(client, [made], timeout_s)) if is_waiting else None)


def _point_out_missing_image(name: str, spec: Answer) -> None:
    """Warn if the command looks like an image. For Docker, the word after the options is the image; here it is a
    command, which can run as a process."""
    match spec:
        case {"command": (str(first), *others)} if "image" not in spec and not first.startswith(("/", ".")):
            if ":" in first or not others:
                fix = command_line("service", "update", name, "--image", first, "--command", shlex.join(others))
                click.echo(f"raftyard: {first} is taken as a command; if it is an image, run: {fix}", err=True)


@service.command("update")
@name_of("services")
@with_change
@click.option("--pull", is_flag=True, help="Check the registry for a newer image with the same tag.")
@click.option("--no-backup", "skips_backup", is_flag=True, help="Do not back up volumes before the release.")
@version_option
@_yes_option
@with_wait
@with_client
def _update(
    client: Client,
    name: str,
    change: ServiceChange,
    pull: bool,
    skips_backup: bool,
    is_agreed: bool,
    version: int | None,
    is_waiting: bool,
    timeout_s: float,
) -> None:
    """Change a service. Preview the change with `raftyard plan service` and the same options."""
    change = change.on(client, name)
    method, body = ("PATCH", change.patch) if change.spec is None else ("PUT", change.spec)
    version = change.version if version is None else version
    planned = {"patch" if change.spec is None else "spec": body}
    is_confirmed = not is_agreed and confirm_service_change(client, name, planned, "Update")
    send = partial(client.ask, method, f"services/{name}", body, version=version, pull="true" if pull else None)
    changed = send(backup_within_s=0 if skips_backup else None)
    if not is_confirmed:
        echo_dangers(changed.get("dangers", ()))
    click.echo(f"{name} updated, version {changed['version']}")
    finish(client, changed, (lambda: follow_services(client, [changed], timeout_s)) if is_waiting else None)


@service.command("rollback")
@click.option("--to-version", type=click.IntRange(min=1), metavar="N", help="Roll back to this version.")
@name_of("services", "names", nargs=-1, required=True)
@_yes_option
@with_wait
@with_client
def _rollback(
    client: Client, names: tuple[str, ...], to_version: int | None, is_agreed: bool, is_waiting: bool, timeout_s: float
) -> None:
    """Roll back services to the last version that worked, or undo their removal."""
    options = RollbackOptions(timeout_s if is_waiting else None, to_version=to_version, is_agreed=is_agreed)
    roll_back_services(client, names, options)


@service.command("restart", hidden=True)
@name_of("services", "names", nargs=-1, required=True)
@with_wait
@with_client
def _restart(client: Client, names: tuple[str, ...], is_waiting: bool, timeout_s: float) -> None:
    """Restart all replicas of services, as in a rolling update."""
    restarted = []
    for name in names:
        restarted += client.restart_service(name)
        click.echo(f"{name} restarts, version {restarted[-1]['version']}")
    if is_waiting:
        raise click.exceptions.Exit(follow_services(client, restarted, timeout_s))


@service.command("remove")
@name_of("services", "names", nargs=-1, required=True)
@_yes_option
@with_removal_wait
@with_client
def _remove(client: Client, names: tuple[str, ...], is_agreed: bool, is_waiting: bool, timeout_s: float) -> None:
    """Stop and remove services."""
    paths = [f"services/{name}" for name in names]
    is_confirmed = not is_agreed and confirm_removal(client, paths, ", ".join(names))
    for name in names:
        [removed] = client.delete(name)
        if not is_confirmed:
            echo_dangers(removed.get("dangers", ()))
        click.echo(f"{name} removed")
    if is_waiting:
        raise click.exceptions.Exit(follow_removal(client, paths, timeout_s))


@service.command("run")
@for_each("services")
def _run(client: Client, name: str) -> str:
    """Run cron services now, regardless of their schedules."""
    [shown] = client.run_now(name)
    if unmet := shown.get("depends_on_unmet"):
        return f"{name} has not started yet, because it waits for {' and '.join(unmet)}"
    return f"{name} started"


service.add_command(switchover)
service.add_command(rebuild_standby)
service.add_command(upgrade)
service.add_command(revert_upgrade)
add_actions(
    service,
    "services",
    ("pause", Client.pause_update, "update of {} paused", "Pause the updates of services."),
    ("resume", Client.resume_update, "update of {} resumed", "Resume the paused updates of services."),
)
