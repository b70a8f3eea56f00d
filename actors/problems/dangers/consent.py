"""Decides who is asked before a dangerous change. This is the only such rule.

- Terminals and the dashboard ask about every danger, because somebody is there to answer.
- Without them, a change that the user has written goes ahead, and the answer lists its dangers.
- A rollback is our choice, not the user's. So the server refuses it without `confirm` if it could cost data, open
  access, or lock clients out of a database. A return to a numbered release may go back a long way, and is refused for
  more reasons.
- Nobody writes that a password shall fall back to the file's default: a variable was forgotten, or `sudo` has dropped
  it. So that deployment is always refused, and so is its plan. Whoever means it sets the variable.

Automatic rollbacks are not affected: `scheduling/replacement.py` only allows them where they are safe, or asked for.
"""

from collections.abc import Iterable

from ...errors import InvalidRequest
from ...responses import Danger
from .proposals import Proposal

_COSTS_DATA = ("older-database", "other-data", "starts-empty", "copies-removed", "job-returns")
_OPENS_ACCESS = (
    "port-opened",
    "domain-opened",
    "network-opened",
    "direct-ports-removed",
    "visitors-trusted",
    "guard-removed",
    "credential-removed",
)
_LOCKS_CLIENTS_OUT = ("older-password",)
_MAY_BE_OUTDATED = ("older-program", "older-credential", "earlier-settings", "service-removed")


def needs_confirm(proposal: Proposal, danger: Danger) -> bool:
    """Decide whether the server refuses a change with this danger, unless the request has `confirm`."""
    if not proposal.is_rollback:
        return False
    kind = danger["kind"]
    if kind in (*_COSTS_DATA, *_OPENS_ACCESS, *_LOCKS_CLIENTS_OUT) or danger.get("is_deleted"):
        return True
    return proposal.action == "numbered-rollback" and kind in _MAY_BE_OUTDATED


def refuse_default_credentials(dangers: Iterable[Danger]) -> None:
    """Raise InvalidRequest if a deployment with these dangers would replace a credential with a default."""
    if sentences := [danger["sentence"] for danger in dangers if danger["kind"] == "default-credential"]:
        raise InvalidRequest(
            f"a deployed credential would fall back to the file's default. {' '.join(sentences)}",
            hint="set the variable in .env or in the environment; to use the default on purpose, set it to that value",
        )


def list_risks(dangers: Iterable[Danger]) -> list[str]:
    """Return the `risks` of a plan: the sentences of the dangers that need `confirm`."""
    return [danger["sentence"] for danger in dangers if danger.get("needs_confirm")]
