"""`raftyard rollback` and `stack rollback`: return a stack, or single services, to an earlier release."""

import click

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.api.client import Client

from ...client.declaring import name_of, with_client
from ...client.lookups import current_project, find_service, find_stack
from ...client.short_names import name_in_project
from ...errors import Invalid
from ...output.rollout import wait_options, with_wait
from ..options import with_selection
from ..rollbacks import RollbackOptions, roll_back_services, roll_back_whole_stack
from ..selection import Selection, require_project_name

_with_yes = click.option("-y", "--yes", "is_agreed", is_flag=True, help="Accept the dangers that the plan names.")
_with_dry_run = click.option("--dry-run", "is_dry_run", is_flag=True, help="Only show what would change.")


@click.command("rollback")
@with_selection()
@click.option("--to-version", type=click.IntRange(min=1), metavar="N", help="Return a service to this version.")
@_with_dry_run
@_with_yes
@wait_options("Wait until all replicas run [default: wait].", by_default=True)
@with_client
def rollback(
    client: Client,
    selection: Selection,
    to_version: int | None,
    is_dry_run: bool,
    is_agreed: bool,
    is_waiting: bool,
    timeout_s: float,
) -> None:
    """Return to the newest release that worked and differs from what runs.

    This concerns the project in this directory, or the stack or services NAME. To select a release, end with its number
    from `raftyard releases`, as in `raftyard rollback 7`.

    The data in volumes is not rolled back, and neither are your files, so the next `raftyard up` deploys them again.
    If the data was backed up before the undone releases, this prints the command that restores it.
    Stopped services stay stopped. A second rollback continues the first until that has succeeded, and then undoes it.
    """
    selection, to_release = _split_release(client, selection)
    options = RollbackOptions(timeout_s if is_waiting else None, to_release, to_version, is_dry_run, is_agreed)
    if services := _name_services(client, selection):
        roll_back_services(client, services, options)
    elif to_version is not None:
        raise Invalid("--to-version needs the name of a service; a stack takes a number from `raftyard releases`")
    else:
        stack = selection.names[0] if selection.names else selection.project or require_project_name()
        roll_back_whole_stack(client, stack, None, options)


def _split_release(client: Client, selection: Selection) -> tuple[Selection, int | None]:
    """Take the number of a release from the end of the names, unless a service or a stack is called that."""
    last = selection.names[-1] if selection.names else ""
    if not last.isdecimal() or len(last) > 18:
        return selection, None
    project = selection.project or current_project()
    is_service = find_service(client, last) or (project and find_service(client, name_in_project(project, last)))
    if is_service or find_stack(client, last):
        return selection, None
    return selection._replace(names=selection.names[:-1]), int(last)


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
    except NotFound, NotPermitted:
        return False


@click.command("rollback")
@name_of("stacks")
@click.argument("release", type=click.IntRange(min=1), required=False)
@click.option("--version", type=click.IntRange(min=0), help="Fail unless the stack has this version.")
@_with_dry_run
@_with_yes
@with_wait
@with_client
def roll_back_stack(
    client: Client,
    name: str,
    release: int | None,
    version: int | None,
    is_dry_run: bool,
    is_agreed: bool,
    is_waiting: bool,
    timeout_s: float,
) -> None:
    """Return a stack to the newest release that worked, or to RELEASE.

    This also undoes the removal of a stack or its services, for seven days. The data in volumes is not rolled back, and
    domains keep their passwords and address lists. Once a rollback has succeeded, a second one undoes it.
    """
    options = RollbackOptions(timeout_s if is_waiting else None, release, is_dry_run=is_dry_run, is_agreed=is_agreed)
    roll_back_whole_stack(client, name, version, options)
