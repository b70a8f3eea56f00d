"""`raftyard rollback` and `stack rollback`: undo the last deployment or removal of a stack, or of single services."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, cast

import click

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.api.client import Client

from ...client.declaring import name_of, with_client
from ...client.lookups import current_project, find_service, find_stack
from ...client.short_names import name_in_project
from ...errors import Invalid
from ...output.printing import Answer
from ...output.rollout import follow, follow_services, wait_options, with_wait
from ..dangers import echo_dangers
from ..options import with_selection
from ..selection import Selection, require_project_name

if TYPE_CHECKING:
    from raftyard.actors.responses import StackDetail


@click.command("rollback")
@with_selection()
@click.option("--to-version", type=click.IntRange(min=1), metavar="N", help="Return a service to this version.")
@click.option("--dry-run", "is_dry_run", is_flag=True, help="Only show what would change in a stack.")
@wait_options("Wait until all replicas run [default: wait].", by_default=True)
@with_client
def rollback(
    client: Client, selection: Selection, to_version: int | None, is_dry_run: bool, is_waiting: bool, timeout_s: float
) -> None:
    """Undo the last deployment of the project in this directory, or of a stack.

    With the NAME of a service, only its last change is undone. The data in volumes is not rolled back, and neither are
    your files, so the next `raftyard up` deploys them again. Versions that have never served are skipped. Once a
    rollback has succeeded, a second one undoes it.
    """
    wait_s = timeout_s if is_waiting else None
    if services := _name_services(client, selection):
        if is_dry_run:
            versions = f"raftyard service inspect {services[0]} --json"
            raise Invalid(f"--dry-run needs a whole stack; `{versions}` shows the earlier versions of a service")
        undo_service_changes(client, services, to_version, wait_s)
    elif to_version is not None:
        raise Invalid("--to-version needs the name of a service; a stack only returns to its previous deployment")
    else:
        stack = selection.names[0] if selection.names else selection.project or require_project_name()
        _undo_deployment(client, stack, None, wait_s, is_dry_run=is_dry_run)


def _name_services(client: Client, selection: Selection) -> list[str]:
    """Return the full names of the selected services, even of removed ones. Empty if a whole stack is selected."""
    if selection.project:
        return [name_in_project(selection.project, name) for name in selection.names]
    project, services = current_project(), []
    for name in selection.names:
        full_name = name if not project or find_service(client, name) else name_in_project(project, name)
        if not find_service(client, full_name) and _is_stack(client, name):
            if len(selection.names) > 1:
                raise Invalid(f"{name} is a stack; name either one stack, or only services")
            return []
        services.append(full_name)
    return services


def _is_stack(client: Client, name: str) -> bool:
    """Check for a stack that exists, or whose removal can be undone."""
    try:
        return bool(find_stack(client, name) or client.ask("GET", f"stacks/{name}/rollback"))
    except (NotFound, NotPermitted):
        return False


def undo_service_changes(client: Client, names: Sequence[str], to_version: int | None, wait_s: float | None) -> None:
    """Return services to an earlier spec. With `wait_s`, wait for their replicas, and raise Exit."""
    body = None if to_version is None else {"to_version": to_version}
    changed = []
    for name in names:
        changed.append(client.ask("POST", f"services/{name}/rollback", body))
        click.echo(f"{name} rolled back, version {changed[-1]['version']}")
        if version := changed[-1].get("update", {}).get("restored_version"):
            _echo_target(name, version, changed[-1]["spec"].get("image", ""))
    if wait_s is not None:
        raise click.exceptions.Exit(follow_services(client, changed, wait_s))


@click.command("rollback")
@name_of("stacks")
@click.option("--version", type=click.IntRange(min=0), help="Fail unless the stack has this version.")
@click.option("--dry-run", "is_dry_run", is_flag=True, help="Only show what would change.")
@with_wait
@with_client
def roll_back_stack(
    client: Client, name: str, version: int | None, is_dry_run: bool, is_waiting: bool, timeout_s: float
) -> None:
    """Return a stack to its previous deployment, including removed services.

    This also undoes the removal of a stack, for seven days. The data in volumes is not rolled back, and domains keep
    their current passwords and address lists. Once a rollback has succeeded, a second one undoes it.
    """
    _undo_deployment(client, name, version, timeout_s if is_waiting else None, is_dry_run=is_dry_run)


def _undo_deployment(client: Client, name: str, version: int | None, wait_s: float | None, *, is_dry_run: bool) -> None:
    path = f"stacks/{name}/rollback"
    preview = client.ask("GET", path)
    if is_dry_run:
        _echo_changes(preview)
        return
    deployed = client.ask("POST", path, version=preview["version"] if version is None else version)
    click.echo(f"stack {name} rolled back, version {deployed['version']}")
    _echo_changes(preview)
    if wait_s is not None:
        raise click.exceptions.Exit(follow(client, cast("StackDetail", deployed), wait_s))


def _echo_target(service: str, version: int, image: str) -> None:
    target = f"version {version}" if version else "its previous version"
    click.echo(f"{service} returns to {target}" + (f" ({image})" if image else ""))


def _echo_changes(preview: Answer) -> None:
    kinds = [kind for kind in ("restored", "changed", "removed") if preview[kind]]
    for kind in kinds:
        click.echo(f"{kind}: {', '.join(preview[kind])}")
    for name, target in preview.get("returns_to", {}).items():
        _echo_target(name, target["version"], target["image"])
    for name in preview.get("kept", ()):
        click.echo(f"{name} stays as it is, because no earlier version of it has served")
    echo_dangers(preview.get("dangers", ()))
    if not kinds:
        click.echo("all services are already as they were before the last deployment")
