"""What checkers know about a change: what the operator has asked for, and what Raftyard has told them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from .shop_file import role_of


@dataclass(eq=False)
class OperatorChange:
    """A change that Raftyard has accepted."""

    verb: str
    """`deploy`, `update`, `rollback`, `scale`, `stop`, `start`, `restart`, `cycle`, `remove`, `down` or `restore`."""
    began_s: float
    subjects: tuple[str, ...] = ()
    """The services that the operator has named. Empty for a whole stack."""
    images: dict[str, str] = field(default_factory=dict)
    """By service: what the operator has asked for, or what a rollback has promised."""
    plan: dict[str, Any] = field(default_factory=dict)
    answer: dict[str, Any] = field(default_factory=dict)
    is_confirmed: bool = False
    """Whether the operator has accepted the risks of a rollback."""
    ends_cluster: bool = False
    """Whether it removes the cluster, whose successor cannot know what has been there."""
    db_port: str = ""
    """How the operator has published the database's port in this deployment."""
    listed: dict[str, Any] | None = None
    """The release or backup that the operator has picked from a list."""
    rolls_back_on_failure: bool = False
    max_monitor_s: float | None = None
    verdict: dict[str, Any] | None = None
    """The last one. It is only in progress if the operator has given up waiting."""

    @property
    def has_succeeded(self) -> bool:
        return self.verdict is not None and self.verdict["state"] == "succeeded"

    @property
    def is_release(self) -> bool:
        return self.verb in ("deploy", "update", "rollback")

    def list_dangers(self, role: str) -> list[str]:
        """List the kinds of the dangers that the plan names for a role."""
        return [danger["kind"] for danger in self.plan.get("dangers", ()) if role_of(danger["service"]) == role]

    def has_consent(self, role: str, kinds: tuple[str, ...]) -> bool:
        """Check that the operator was warned, and has either written the change or confirmed it."""
        is_warned = any(kind in kinds for kind in self.list_dangers(role))
        return is_warned and (self.verb != "rollback" or self.is_confirmed)
