"""Decides which commands a token may send if it can only deploy certain stacks. What these commands change is judged
when they are applied (`state/access/ownership.py`)."""

from __future__ import annotations

from collections.abc import Mapping

from ...errors import NotPermitted
from ...messages import Author
from ...state.access.admin_parts import admin_parts
from ...state.rules import Rules
from ...state.specs.service import ServiceSpec
from ...state.values import commands
from .refusals import HOW_TO_PERMIT


def check_change(command: commands.Command, by: Author, rules: int) -> None:
    """Raise NotPermitted if the author may only deploy certain stacks, and the command does something else. `rules` are
    the rules in effect."""
    if by.stacks is None or isinstance(command, commands.OF_SERVICES):
        return
    match command:
        case commands.RemoveStack(name=name) | commands.RollBackStack(name=name) if name in by.stacks:
            return
        case commands.RecordNotes(name=name) | commands.RestoreRelease(stack=name, service="") if name in by.stacks:
            return
        case commands.PutStack(name=name, services=services) if name in by.stacks:
            if rules < Rules.RIGHTS_JUDGE_CHANGES:
                check_specs(dict(services), by)
        case _:
            name = getattr(command, "name", "")
            raise NotPermitted(f"token {by.name} may not change {name or 'this'}", hint=HOW_TO_PERMIT)


def check_specs(services: Mapping[str, ServiceSpec], by: Author) -> None:
    """Raises NotPermitted if a service of a stack has any part that needs the right admin. This check is for older
    rules, which do not compare such parts with what is already deployed."""
    for name, spec in services.items():
        for part in admin_parts(spec, services):
            why = f"{name} {part.text}, which needs the right admin; token {by.name} lacks it"
            raise NotPermitted(why, hint=HOW_TO_PERMIT)
