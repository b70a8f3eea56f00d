"""Enforces the rule of `problems/dangers/consent.py` for the rollbacks of all interfaces."""

from __future__ import annotations

from ...errors import Conflict
from ...responses import StackRollback


def require_consent(plan: StackRollback, *, is_confirmed: bool) -> None:
    """Raise Conflict if a rollback has risks that its request does not confirm."""
    if (risks := plan.get("risks")) and not is_confirmed:
        hint = "nothing was changed; to accept that, send `confirm`, or run `raftyard rollback` with --yes"
        raise Conflict(" ".join(risks), hint=hint)
