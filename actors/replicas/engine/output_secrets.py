"""Removes the secrets of a replica from output that becomes part of a reason, and so of events and the status."""

from ...runtimes.interface import DesiredReplica
from ...runtimes.reasons import MOST_CHARACTERS
from ...state.specs.secrets_in_text import secrets_of, without_secrets
from ...state.specs.values_in_text import without_values


def clean_end(reason: str, replica: DesiredReplica | None) -> str:
    """Clean the reason why a replica has ended. Its further lines are from the replica's log, which a read token may
    read, so they only lose secrets."""
    what, newline, output = _without_own_secrets(reason, "\n", replica).partition("\n")
    return clean_refusal(what, replica) + newline + output


def clean_failure(reason: str, replica: DesiredReplica | None) -> str:
    """Clean the reason why a health check or a hook has failed, whose output follows the first colon."""
    return clean_refusal(_without_own_secrets(reason, ": ", replica), replica)


def clean_refusal(reason: str, replica: DesiredReplica | None) -> str:
    """Clean what an engine has said about a replica, which may quote its settings."""
    return reason if replica is None else without_values(reason, replica.spec)


def _without_own_secrets(reason: str, separator: str, replica: DesiredReplica | None) -> str:
    """Remove a replica's secrets from the output in `reason`, which follows the first `separator`. The part before the
    separator is our own text, and is left unchanged so that it stays recognizable."""
    what, _, output = reason.partition(separator)
    if not output:
        return reason
    if replica is None:
        return what  # It is being removed, and its secrets are no longer known.
    return f"{what}{separator}{without_secrets(output, secrets_of([replica.spec]))}"[:MOST_CHARACTERS]
