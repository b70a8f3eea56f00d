"""Accepts the options of Compose where its users type them: `raftyard -f production.yaml up`."""

import click

STATED_PROJECT = "raftyard.project"
"""In `Context.meta`: the project options before a command that does not declare them, as (option, value)."""
_LONG_FORMS = {"-f": "--file", "-p": "--project-name"}
"""The long forms of Compose's short options. They are passed on instead, because after `logs` or `run`, the short forms
mean something else."""
_OF_PROJECT = (*_LONG_FORMS.values(), "--profile", "--env-file", "--project-directory")
_WITH_VALUE = (*_OF_PROJECT, "--url", "--api", "--cluster", "--ansi", "--progress", "--parallel")
_FLAGS = ("--dry-run", "--compatibility", "--all-resources")
_WITHOUT_EFFECT = ("--ansi", "--progress", "--parallel", "--compatibility", "--all-resources")
READ_NO_FILES = ("cp", "events", "exec", "forward", "help", "ls", "run", "scale", "stats", "top", "version", "volume")
"""Commands that read no Compose files, and need at most the project's name. Any other command either declares the
project options or rejects them."""


def pass_options_on(root: click.Group, context: click.Context, args: list[str]) -> list[str]:
    """Move Compose's leading options behind the name of the command, and return the new arguments. If no command
    follows, the options stay in place and cause an error, so that no server starts by accident."""
    options, rest = _split_leading_options(args)
    if not options or rest[:1] in (["-h"], ["--help"], ["--version"]):
        return rest
    if not rest or rest[0].startswith("-"):
        return args
    if rest[0] in READ_NO_FILES:
        context.meta[STATED_PROJECT] = [option for option in options if option[0] in _OF_PROJECT]
        options = [option for option in options if option[0] not in _OF_PROJECT]
    moved = [word for option in options if option[0] not in _WITHOUT_EFFECT for word in option]
    depth = 2 if isinstance(root.get_command(context, rest[0]), click.Group) else 1
    return [*rest[:depth], *moved, *rest[depth:]]


def _split_leading_options(args: list[str]) -> tuple[list[tuple[str, ...]], list[str]]:
    """Return the leading options with their long names and values, and the remaining words."""
    options: list[tuple[str, ...]] = []
    rest = list(args)
    while rest:
        option, equals, value = rest[0].partition("=")
        if rest[0][:2] in _LONG_FORMS and len(option) > 2:  # -fproduction.yaml
            option, equals, value = rest[0][:2], "=", rest[0][2:]
        option = _LONG_FORMS.get(option, option)
        if rest[0] in _FLAGS:
            options.append((rest.pop(0),))
        elif option in _WITH_VALUE and (equals or len(rest) > 1):
            options.append((option, value if equals else rest[1]))
            del rest[: 1 if equals else 2]
        else:
            break
    return options, rest
