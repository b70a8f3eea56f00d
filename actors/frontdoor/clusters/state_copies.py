"""Copies of the whole state, for backups. The leader makes them."""

from typing import Any

from ...errors import NotFound, Unavailable
from ...leader.answers.cluster import COPY
from ...requests import CopyState
from ...system import Promise
from ..base.part import Part, handles

COPY_S = 20.0
"""How long a leader may take. It copies the state in steps, alongside its other work."""


class StateCopies(Part):
    """Hands out copies of the state for backups. Only hosts that vote may request them."""

    @handles(CopyState)
    def copy(self, request: CopyState) -> Promise:
        """The requested part of a copy, or the first part of a new one."""
        if self._directory.hosts.is_worker:
            hint = "make the backup on a host that votes"
            raise Unavailable("this host only runs replicas and cannot copy the state", hint=hint)
        question = COPY(str(request.version) if request.version else None, offset=request.offset)
        return self._questions.ask_leader(question, within_s=COPY_S).then(_checked)


def _checked(value: dict[str, Any] | None) -> dict[str, Any]:
    if value is None:
        raise NotFound("this copy no longer exists", hint="request a new one, without version")
    if "busy" in value:
        raise Unavailable(f"{value['busy']} plans and copies are already waiting")
    if "failed" in value:
        raise Unavailable(
            f"the state could not be copied: {value['failed']}",
            hint="this is a bug in Raftyard; see the log for details",
        )
    return value
