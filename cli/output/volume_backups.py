"""Shows the backups of a volume, and waits until one has been made or restored."""

import math
from collections.abc import Iterator
from shlex import quote

import click

from raftyard.actors.causes.delays import AboutToBePlaced
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import some, span
from raftyard.actors.responses import ServiceSummary
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from ..errors import Failed
from ..wrapping import echo_wrapped
from .printing import Answer, Rows
from .screen import interruptible
from .tables import BACKUPS

RESTART_S = 300.0


def backups_shown(shown: Answer) -> list[str | Rows]:
    lines = [_describe_schedule(shown["name"], shown, has_settings=bool(shown["service"])), *_list_warnings(shown)]
    if shown["problem"]:
        lines.append(f"The last backup failed: {shown['problem']}")
    if doing := _obstacle(shown):
        lines.append(f"The current {shown['under_way']} is {doing}.")
    key = shown.get("authorized_key", "")
    if key and key not in shown["problem"]:
        lines.append(f"Raftyard logs in with this line of ~/.ssh/authorized_keys on the backup server:\n{key}")
    more = shown.get("unlisted")
    older = [f"{more} older backups are not listed. `restic snapshots --host {quote(shown['name'])}` shows their IDs."]
    return [*lines, Rows(BACKUPS, shown["results"]), *(older if more else ())]


def summarize_backups(volume: Answer) -> list[str]:
    """Say where the backups of a volume go, and when."""
    backups = volume.get("backups") or volume.get("former_backups")
    if backups is None:
        return []
    lines = [_describe_schedule(volume["name"], backups, has_settings="backups" in volume)]
    if backups["last_backup"]:
        lacks = f", and lacks {some(backups['lacks'], 'path')}" if backups["lacks"] else ""
        lines.append(f"The last backup was made at {backups['last_backup']}{lacks}.")
    return lines


def _describe_schedule(name: str, backups: Answer, *, has_settings: bool) -> str:
    if not has_settings:
        return f"{name} has backups in {backups['to']}. To make or restore one, deploy it with `backup` again."
    then = f"; the next one is due at {backups['next_backup']}" if backups["next_backup"] else ""
    return f"{name} is backed up to {backups['to']}{then}."


def _list_warnings(shown: Answer) -> Iterator[str]:
    """Yield what was wrong with the last backup, although it was stored."""
    if shown["results"] and (lacks := shown["results"][0].get("lacks")):
        yield f"The last backup is incomplete: it lacks {some(lacks, 'path')}. `raftyard status` says what to do."
    last: Answer = shown["results"][0] if shown["results"] else {}
    if last.get("is_unsaved"):
        yield "Redis could not be made to save before the last backup. `raftyard status` says what to set."
    elif last.get("is_empty") and not last["is_replaced"]:
        yield "The last backup is empty. `raftyard status` says what to check."
    if reason := last.get("no_copy_reason"):
        how = "did not pause its services" if last.get("is_unpaused") else "paused its services during the upload"
        yield f"The last backup {how}, because it could not make a local copy: {reason}"
    if last.get("follows_repair"):
        yield "The repository had lost data. The last backup is complete, but earlier ones may not be."
    if shown.get("cleanup_problem"):
        yield f"Old backups could not be deleted: {shown['cleanup_problem']}"


def _obstacle(shown: Answer) -> str:
    if shown.get("stuck"):
        return f"stuck: {shown['stuck']}"
    return f"waiting while {shown['waits_for']} uses the repository" if shown.get("waits_for") else ""


@interruptible("no longer waiting; the backup continues")
def follow_backup(client: Client, path: str) -> None:
    """Wait for the backup of the volume with this path. Raises Failed if it has failed."""
    shown = _after(client, path, "backup")
    if shown["under_way"] == "restore":
        raise Failed(f"{shown['name']} was not backed up, because it is being restored")
    if shown["problem"]:
        raise Failed(f"{shown['name']} was not backed up: {shown['problem']}")
    if not shown["results"]:
        raise Failed(f"{shown['name']} was not backed up: it has no data yet, or its replicas are only simulated")
    click.echo(f"{shown['name']} backed up to {shown['to']} as {shown['results'][0]['id']}")
    for warning in _list_warnings(shown):
        echo_wrapped(f"raftyard: warning: {printable(warning)}", err=True)


@interruptible("no longer waiting; the volume is still being restored")
def follow_restore(client: Client, path: str) -> None:
    """Show the progress of a restore, and wait until it has ended."""
    click.echo(_restoring(_shown(client, path)))
    shown = _after(client, path, "restore")
    if shown["restore_problem"]:
        raise Failed(f"{shown['name']} was not restored: {shown['restore_problem']}")
    switched_off = [service["name"] for service in client.services() if _is_switched_off(service)]
    when = " when it is started" if shown["service"] in switched_off else ""
    click.echo(f"{shown['name']} restored; {shown['service']} continues with it{when}")


def _is_switched_off(service: ServiceSummary) -> bool:
    return bool(service.get("is_stopped")) or (service["mode"] == "replicated" and not service["replicas"])


def count_running(client: Client, path: str) -> dict[str, int]:
    """Count the replicas that a restore of this volume may stop, by service. With copies, that is its whole stack.
    The volume's own services are included even if they are down."""
    volume = client.ask("GET", path)
    stacks = [volume["pool"]["stack"]] if "pool" in volume else []
    return {
        service["name"]: service["running"]
        for service in client.services()
        if service["name"] in volume["services"] or (service["running"] and service.get("stack") in stacks)
        if service["mode"] in ("replicated", "global")
    }


@interruptible("no longer waiting; the services are still starting")
def follow_restart(client: Client, running: dict[str, int]) -> None:
    """Wait until services have as many running replicas as before, and for the first replica of each that was down and
    can start now. Raises Failed if they do not come back."""
    wanted = dict(running)
    late = list(running)
    if not late:
        return
    for services in poll(client.services, RESTART_S, max_pause_s=0.5):
        for service in services:
            if wanted.get(service["name"]) == 0 and _can_start(service):
                wanted[service["name"]] = 1
        awaited = [service for service in services if service["name"] in late and _lacks_replicas(service, wanted)]
        late = [service["name"] for service in awaited]
        if all(service["given_up"] for service in awaited):
            break
    if late:
        advice = f"`raftyard service inspect {quote(late[0])}` says why"
        raise Failed(f"the data was restored, but {some(late, 'service')} did not start again; {advice}")


def _can_start(service: ServiceSummary) -> bool:
    """Check that a service does not wait for anything else, such as the restore of another volume."""
    return service["placed"] > 0 or service.get("reason") == AboutToBePlaced.sentence


def _lacks_replicas(service: ServiceSummary, wanted: dict[str, int]) -> bool:
    return service["running"] < min(wanted[service["name"]], service["replicas"] - service["completed"])


def _restoring(shown: Answer) -> str:
    """Say which backup is being restored, once the server has chosen one."""
    id = shown.get("restored_from")
    return f"restoring {shown['name']}" + (f" from {_describe_backup(shown, id)}" if id else "")


def _describe_backup(shown: Answer, id: str) -> str:
    found: Answer = next((backup for backup in shown["results"] if backup["id"] == id), {})
    age = f", which is {span(found['age_s'])} old ({found['time']})" if "age_s" in found else ""
    lacks = f"; it is incomplete, and lacks {some(found['lacks'], 'path')}" if "lacks" in found else ""
    empty = "; it is empty" if found.get("is_empty") else ""
    damaged = "; it is damaged, and lacks data that the repository has lost" if found.get("is_damaged") else ""
    unpaused = "; it may be inconsistent, because its services were not paused" if found.get("is_unpaused") else ""
    return f"backup {id}{age}{lacks}{empty}{damaged}{unpaused}"


def echo_other_choice(shown: Answer) -> None:
    """Name the backup that the user may prefer to the server's choice."""
    if other := shown.get("other_choice"):
        echo_wrapped(printable(f"raftyard: the other choice is {_describe_backup(shown, other)}"), err=True)


def confirm_restore(
    shown: Answer, id: str | None, services: list[str], *, accepts_loss: bool, node: str | None = None
) -> str | None:
    """Ask before data is replaced, and return the ID that the user has agreed to. Raises Failed if they decline."""
    matching = [backup["id"] for backup in shown["results"] if id and backup["id"].startswith(id)]
    if not shown["results"] or (id and len(matching) != 1 and not shown.get("unlisted")):
        return id  # The server refuses it, and says why.
    id = matching[0] if len(matching) == 1 else id or shown.get("to_restore")
    if any(backup["id"] == id and backup.get("is_damaged") for backup in shown["results"]):
        if not accepts_loss:
            return id  # The server refuses this, too.
        accepts_loss = False  # The option is then about the backup, and not about the current data.
    which = _describe_backup(shown, id) if id else "its latest backup"
    lines = [f"{shown['name']} returns to {which}.", "Everything written since then will be missing from the volume."]
    saved = f"Only the data that is already on {node}" if node else "Its current data"
    lines.append("Its current data is lost permanently." if accepts_loss else f"{saved} is backed up first.")
    if services:
        lines.append(f"This stops {some(services, 'service')} until the data is back.")
    echo_wrapped(printable(" ".join(lines)), err=True)
    if not click.confirm(f"Replace the data of {shown['name']}?", err=True):
        raise Failed("nothing was changed")
    return id


@interruptible("no longer waiting; it is still being cancelled")
def cancel(client: Client, path: str, kind: str) -> None:
    """Cancel a backup or a restore, and wait until it has ended."""
    shown = _shown(client, path)
    if (kind, shown["under_way"]) == ("backup", "check"):
        client.ask("DELETE", f"{path}/job")
        click.echo(f"the check of the newest backup of {shown['name']} is being cancelled")
        return
    if shown["under_way"] != kind:
        raise Failed(f"no {kind} of {shown['name']} is in progress")
    client.ask("DELETE", f"{path}/job")
    shown = _after(client, path, kind)
    has_failed = shown["restore_problem" if kind == "restore" else "problem"]
    click.echo(f"the {kind} of {shown['name']} " + ("was cancelled" if has_failed else "had already been completed"))


def follow_list(client: Client, path: str) -> None:
    """Wait until it is known which backups there are."""
    _after(client, path, "list")


def _after(client: Client, path: str, kind: str) -> Answer:
    """Wait until no job of this `kind` is under way, and return the volume's backups. Prints what the job is waiting
    for."""
    said = ""
    for shown in poll_backups(client, path):
        if shown["under_way"] != kind:
            break
        if _obstacle(shown) not in (said, ""):
            said = _obstacle(shown)
            click.echo(f"{shown['name']}  {said}", err=True)
    return shown


def _shown(client: Client, path: str) -> Answer:
    return next(poll_backups(client, path))


def poll_backups(client: Client, path: str, timeout_s: float = math.inf) -> Iterator[Answer]:
    return poll(lambda: client.ask("GET", f"{path}/backups"), timeout_s, max_pause_s=0.5)
