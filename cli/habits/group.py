"""Adapts the root command to users of Docker Compose. `--help` loads this module, so the advice is imported late."""

from typing import Any

import click

from .leading_options import pass_options_on
lazy from .usage_errors import with_advice


class ComposeHabits(click.Group):
    """A group that takes Compose's options before a command, and adds advice to usage errors."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Pass leading options on to the command."""
        return super().parse_args(ctx, pass_options_on(self, ctx, args))

    def invoke(self, ctx: click.Context) -> Any:
        """Run the selected command. If it is used like a command of another tool, say what to type instead."""
        try:
            return super().invoke(ctx)
        except click.UsageError as error:
            raise with_advice(error, ctx) from None
