"""`raftyard status`: whether all is well, and if not, what is wrong."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import click

from raftyard.actors.errors import RaftyardError
from raftyard.api.client import Client

from ..client.declaring import shown_as
from ..output.health import EXIT_CODES, ask_status, describe_status, summary
from ..output.printing import Rows
from ..output.tables import SERVICES
from ..stacks.options import with_selection
from ..stacks.selection import Selection

if TYPE_CHECKING:
    from ..output.health import Status

_LEVEL = "raftyard.level"


def _describe(answer: Status) -> Iterator[str | Rows]:
    if "selected" in answer:
        yield from summary(answer["health"])
        yield ""
        yield Rows(SERVICES, answer["selected"])
    else:
        yield from describe_status(answer)
    yield from (f"warning: {line}" for line in (*answer.get("firewall", ()), *answer.get("changed_files", ())))


def _with_exit_code(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--exit-code`, which makes the command exit with the code for the health that it has shown."""

    @click.option(
        "--exit-code",
        "has_exit_code",
        is_flag=True,
        help="Exit with 1 for warnings, 2 for errors, and 3 or more if the status is unknown.",
    )
    @functools.wraps(command)
    def wrapped(*arguments: Any, has_exit_code: bool, **options: Any) -> None:
        command(*arguments, **options)
        if has_exit_code:
            raise click.exceptions.Exit(EXIT_CODES[click.get_current_context().meta[_LEVEL]])

    return wrapped


@click.command("status")
@with_selection()
@_with_exit_code
@shown_as(_describe)
def status(client: Client, selection: Selection) -> Status:
    """Show the cluster's health, its problems, and how to fix them.

    With the NAME of a stack or service, also list its services. The health always covers the whole cluster.
    """
    answer = ask_status(client)
    if selection.names or selection.project:
        answer["selected"] = [match.service for match in selection.resolve_services(client)]
    with suppress(RaftyardError):  # The health says why the server does not answer.
        services = client.all("services")["results"]
        if changed := selection.list_changed_files(client, answer.get("selected", services)):
            answer["changed_files"] = changed
        if warnings := _check_firewall(client, services):
            answer["firewall"] = warnings
    click.get_current_context().meta[_LEVEL] = answer["health"]["level"]
    return answer


def _check_firewall(client: Client, services: list[Any]) -> list[str]:
    """Return warnings about published ports and the host's firewall, which only a command on the server's machine can
    inspect."""
    real = [service for service in services if service.get("runtime") != "simulated"]
    if specs := {service["name"]: service["spec"] for service in real if service["spec"].get("ports")}:
        from ..stacks.host_firewall import describe_all_ports  # It loads the specs' classes.

        return describe_all_ports(client, specs)
    return []
