"""Asks the user before a command does something that is hard to undo."""

from collections.abc import Sequence

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.needs import Need

from ..errors import Failed
from ..wrapping import echo_wrapped


def require_consent(question: str, *, is_agreed: bool) -> None:
    """Raise Failed unless the user agrees, when asked or with --yes."""
    if is_agreed:
        return
    try:
        if click.confirm(question, err=True):
            return
    except click.Abort:
        click.echo(err=True)
    raise Failed("nothing was changed; to allow this, run the command again with --yes")


def echo_needs(stack: str, needs: Sequence[Need]) -> None:
    """Print what the user is asked to allow."""
    echo_wrapped(f"raftyard: stack {stack} needs permission on this host for:", err=True)
    for need in needs:
        click.echo(printable(f"  {need.text} ({', '.join(need.services)})"), err=True)
