"""Accepts the options of Compose where its users type them: `raftyard -f production.yaml up`."""

from __future__ import annotations

import click

_LONG_FORMS = {"-f": "--file", "-p": "--project-name"}
"""After `logs`, the short forms mean something else."""
_OPTIONS = (*_LONG_FORMS.values(), "--profile", "--env-file", "--project-directory")


class ComposeOrder(click.Group):
    """A group that passes leading project options on to its command."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Move these options behind the name of the command."""
        moved, rest = [], list(args)
        while len(rest) > 1:
            option, equals, value = rest[0].partition("=")
            option = _LONG_FORMS.get(option, option)
            if option not in _OPTIONS:
                break
            moved += [option, value if equals else rest[1]]
            del rest[: 1 if equals else 2]
        return super().parse_args(ctx, [*rest[:1], *moved, *rest[1:]])
