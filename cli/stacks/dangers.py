"""Shows what a deployment destroys, and asks first if somebody is there to answer."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING

import click

from raftyard.actors.parsing.printable import printable

from ..errors import Failed

if TYPE_CHECKING:
    from raftyard.actors.responses import Danger, PlanView


def is_attended() -> bool:
    """Check whether a question would be seen, and could be answered."""
    return sys.stdin is not None and sys.stdin.isatty() and sys.stderr.isatty()


def echo_dangers(dangers: Iterable[Danger], *, err: bool = True) -> None:
    """Print the dangers of a plan or a deployment."""
    for danger in dangers:
        click.echo(f"warning: {printable(danger['sentence'])}", err=err)


def confirm_dangers(planned: PlanView, stack: str) -> None:
    """Print the dangers of a plan. Raises Failed unless the user accepts them."""
    echo_dangers(planned["dangers"])
    if not click.confirm(f"Deploy {stack} anyway?", err=True):
        raise Failed("nothing was changed")
