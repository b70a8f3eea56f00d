"""Reads the credentials of a restic repository from the user."""

import os
import sys

import click

from raftyard.actors.parsing.backups import VARIABLES

from ..errors import Invalid


def given_password(*, reads_stdin: bool) -> str:
    """Return the password from standard input or RESTIC_PASSWORD, or an empty string if there is none."""
    return (sys.stdin.read() if reads_stdin else os.environ.get("RESTIC_PASSWORD", "")).strip()


def ask_password(*, is_new: bool = False) -> str:
    if not sys.stdin.isatty():
        raise Invalid("the repository needs a password; set RESTIC_PASSWORD, or use --password-stdin")
    return str(click.prompt("Password of the repository", hide_input=True, confirmation_prompt=is_new, err=True))


def storage_variables(repository: str) -> dict[str, str]:
    """Collect storage credentials such as AWS_ACCESS_KEY_ID from the environment. Local and SFTP repositories need
    none."""
    if repository.startswith(("/", "sftp:")):
        return {}
    return {name: os.environ[name] for name in VARIABLES if os.environ.get(name)}
