"""`raftyard releases`: the last releases of a stack, and their outcomes."""

from collections.abc import Iterator
from shlex import quote

import click

from raftyard.actors.problems.words import span
from raftyard.api.client import Client
lazy from raftyard.actors.responses import ReleaseView

from ...client.declaring import shown_as
from ...client.lookups import find_service, find_stack
from ...client.short_names import full_service_name
from ...errors import Invalid
from ...output.printing import Answer, Column, Rows, Table
from ...output.release_backups import summarize_backups
from ...output.release_words import group_changes, shorten_commit
from ..options import with_selection
from ..selection import Selection, require_project_name

_OUTCOMES = {"in-progress": "in progress", "crashing": "kept crashing"}


def _lay_out(answer: Answer) -> Iterator[Rows | str]:
    def describe_changes(release: ReleaseView) -> str:
        parts = group_changes(release["changes"], answer["stack"])
        if "restores" in release:
            parts.insert(0, f"rollback to {release['restores']}" if release["restores"] else "rollback")
        if untested := [name.removeprefix(f"{answer['stack']}_") for name in release.get("untested", ())]:
            parts.append(f"not run: {', '.join(untested)}")
        return "; ".join(parts) or "keeps what the release before has left"

    backups: Column[ReleaseView] = Column("backup before", lambda one: summarize_backups(one.get("backups", ())))
    has_backups = any("backups" in release for release in answer["results"])

    table: Table[ReleaseView] = Table(
        Column("release", "number"),
        Column("age", lambda release: span(release["age_s"]) if "age_s" in release else ""),
        Column("author", "author"),
        Column("commit", lambda release: shorten_commit(release.get("commit", ""))),
        Column("outcome", lambda release: _OUTCOMES.get(release["outcome"], release["outcome"])),
        *([backups] if has_backups else []),
        Column("changes", describe_changes, is_note=True),
        Column("images", "images", is_wide=True, is_note=True),
    )
    yield Rows(table, answer["results"])
    if answer.get("rollback_to"):
        yield f"A rollback returns to release {answer['rollback_to']}."


@click.command("releases")
@with_selection()
@shown_as(_lay_out)
def releases(client: Client, selection: Selection) -> Answer:
    """List the last ten releases of the project in this directory, or of the stack NAME.

    Every deployment or rollback that changes a service is a release. `restart`, `scale` and `stop` make none.
    `raftyard rollback NUMBER` returns to one of them.
    """
    if len(selection.names) + bool(selection.project) > 1:
        raise Invalid("releases belong to a whole stack; name only the stack")
    stack = selection.names[0] if selection.names else selection.project or require_project_name()
    if (
        selection.names
        and not find_stack(client, stack)
        and (service := find_service(client, full_service_name(client, stack)))
    ):
        if "stack" not in service:
            raise Invalid(
                f"{stack} belongs to no stack; `raftyard service inspect {quote(stack)} -o json` lists its versions"
            )
        stack = service["stack"]
    return client.ask("GET", f"stacks/{stack}/releases")
