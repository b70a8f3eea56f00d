"""`raftyard stack rollback`: undo the last deployment or removal of a stack."""

from __future__ import annotations

import click

from raftyard.api.client import Client

from ...client.declaring import name_of, with_client
from ...output.printing import Answer
from ...output.rollout import follow, with_wait
from ..dangers import echo_dangers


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
    their current passwords and address lists. A second rollback undoes the first.
    """
    path = f"stacks/{name}/rollback"
    preview = client.ask("GET", path)
    if is_dry_run:
        _echo_changes(preview)
        return
    deployed = client.ask("POST", path, version=preview["version"] if version is None else version)
    click.echo(f"stack {name} rolled back, version {deployed['version']}")
    _echo_changes(preview)
    if is_waiting:
        raise click.exceptions.Exit(follow(client, deployed, timeout_s))


def _echo_changes(preview: Answer) -> None:
    kinds = [kind for kind in ("restored", "changed", "removed") if preview[kind]]
    for kind in kinds:
        click.echo(f"{kind}: {', '.join(preview[kind])}")
    echo_dangers(preview)
    if not kinds:
        click.echo("all services are already as they were before the last deployment")
