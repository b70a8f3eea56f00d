"""Enforces the rule of `problems/dangers/consent.py` for the rollbacks of all interfaces."""

from collections.abc import Sequence

from ...errors import Conflict


def require_consent(risks: Sequence[str], *, is_confirmed: bool) -> None:
    """Raise Conflict if a rollback has risks that its request does not confirm."""
    if risks and not is_confirmed:
        hint = "nothing was changed; to accept that, send `confirm`, or run `raftyard rollback` with --yes"
        raise Conflict(" ".join(risks), hint=hint)
