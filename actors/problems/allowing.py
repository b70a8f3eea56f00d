"""Names the one setting of the server that allows everything that services were refused."""

from collections.abc import Mapping

from ..causes.kinds import Allowance, NotAllowed
from ..responses import ProblemView
from ..state.specs.containers import Mount
from ..state.specs.directories import is_data
from .kinds import problem


def not_allowed(refusal: str, needed: Allowance, command: str = "") -> NotAllowed:
    """Build the cause of a refusal that the server setting `needed` would lift. `command` grants the same permission to
    a single stack."""
    has_data = any(is_data(Mount(type="bind", source=path, target=path)) for path in needed.mounts)
    has_data = has_data and not needed.privileged and not command
    return NotAllowed(refusal=refusal, needed=needed, command=command, has_data=has_data)


def with_joint_setting(refusals: Mapping[str, NotAllowed]) -> dict[str, NotAllowed]:
    """Make all refusals that a server setting would lift name one combined setting, so that a single restart is enough.
    `refusals` and the result are keyed by service."""
    needed = Allowance()
    for refused in refusals.values():
        needed |= refused.needed or Allowance()
    return {
        service: refused if refused.needed is None else not_allowed(refused.refusal, needed, refused.command)
        for service, refused in refusals.items()
    }


def refused(service: str, cause: NotAllowed, age_s: float | None = None) -> ProblemView:
    """A service that a setting of the server does not allow."""
    what = cause.refusal.rstrip(".")
    return problem("not-allowed", service=service, problem=what, reason=cause.advice, age_s=age_s)
