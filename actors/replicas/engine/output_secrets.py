"""Removes the secrets of a replica from output that becomes part of a reason, and so of events and the status."""

from __future__ import annotations

from ...runtimes.interface import DesiredReplica
from ...runtimes.reasons import MOST_CHARACTERS
from ...state.specs.secrets_in_text import secrets_of, without_secrets


def without_own_secrets(reason: str, separator: str, replica: DesiredReplica | None) -> str:
    """Remove a replica's secrets from the output in `reason`, which follows the first `separator`. The part before the
    separator is our own text, and is left unchanged so that it stays recognizable."""
    what, _, output = reason.partition(separator)
    if not output:
        return reason
    if replica is None:
        return what  # It is being removed, and its secrets are no longer known.
    return f"{what}{separator}{without_secrets(output, secrets_of([replica.spec]))}"[:MOST_CHARACTERS]
