"""`raftyard status`: whether all is well, and if not, what is wrong."""

import functools
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import click

from raftyard.actors.errors import RaftyardError
from raftyard.actors.problems.words import some
from raftyard.api.client import Client
lazy from raftyard.actors.problems.headline import health_of
lazy from raftyard.actors.responses import HealthView, ProblemView, ServiceSummary

from ..client.declaring import shown_as
from ..output.health import EXIT_CODES, ask_status, describe_status, summary
from ..output.printing import Rows
from ..output.tables import SERVICES
from ..stacks.old_copies import list_old_copies
from ..stacks.options import with_selection
from ..stacks.selection import Selection
lazy from ..output.status_report import Status
lazy from ..stacks.host_firewall import describe_all_ports

_LEVEL = "raftyard.level"


def _describe(answer: Status) -> Iterator[str | Rows]:
    if "selected" in answer:
        yield from _summarize_selected(answer["health"], answer.get("other_stacks", {}))
        yield ""
        yield Rows(SERVICES, answer["selected"])
    else:
        yield from describe_status(answer)
    yield from (f"warning: {line}" for line in (*answer.get("firewall", ()), *answer.get("changed_files", ())))


def _summarize_selected(health: HealthView, other_stacks: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield the problems of the selected services and of the cluster. Other stacks are only named, because a hurried
    reader would take their advice for this one's."""
    own = [problem for problem in health["problems"] if not _find_stack(problem, other_stacks)]
    severe = [problem for problem in health["problems"] if problem["severity"] != "notice"]
    troubled = [*dict.fromkeys(filter(None, [_find_stack(problem, other_stacks) for problem in severe]))]
    if not troubled:
        yield from summary(health)
        return
    elsewhere = f"`raftyard status` shows the problems of {some(troubled, 'other stack')}."
    if any(problem in own for problem in severe):
        yield from summary(health_of(own, None))
        yield elsewhere
    else:
        yield f"Nothing is wrong here. {elsewhere}"


def _find_stack(problem: ProblemView, stacks: Mapping[str, Sequence[str]]) -> str:
    """Name the stack that a problem concerns, itself or through a service. Empty if it is none of these."""
    subject = problem.get("service") or problem.get("about", "").partition(" ")[0]
    return next((stack for stack, services in stacks.items() if subject == stack or subject in services), "")


def _list_other_stacks(services: Sequence[Any], selected: Sequence[ServiceSummary]) -> dict[str, list[str]]:
    """List the services of each stack that has no selected service."""
    own = {service.get("stack") for service in selected}
    others: dict[str, list[str]] = {}
    for service in services:
        if (stack := service.get("stack")) and stack not in own:
            others.setdefault(stack, []).append(service["name"])
    return others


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

    With the NAME of a stack or service, list its services, and leave out the problems of other stacks. The exit code
    always covers the whole cluster.
    """
    answer = ask_status(client)
    if selection.names or selection.project:
        answer["selected"] = [match.service for match in selection.resolve_services(client, "list")]
    with suppress(RaftyardError):  # The health says why the server does not answer.
        services = client.all("services")["results"]
        if "selected" in answer and (others := _list_other_stacks(services, answer["selected"])):
            answer["other_stacks"] = others
        if copies := list_old_copies(client, selection.sources, answer.get("selected", services)):
            answer["changed_files"] = [line for old in copies for line in old.lines]
        if warnings := _check_firewall(client, services):
            answer["firewall"] = warnings
    click.get_current_context().meta[_LEVEL] = answer["health"]["level"]
    return answer


def _check_firewall(client: Client, services: list[Any]) -> list[str]:
    """Return warnings about published ports and the host's firewall, which only a command on the server's machine can
    inspect."""
    real = [service for service in services if service.get("runtime") != "simulated"]
    if specs := {service["name"]: service["spec"] for service in real if service["spec"].get("ports")}:
        return describe_all_ports(client, specs)
    return []
