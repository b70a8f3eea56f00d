"""Asks the user before a command does something that is hard to undo."""

from __future__ import annotations

import click

from ..errors import Failed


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
