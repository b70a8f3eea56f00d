"""The effects of one command, collected while it is applied."""

import msgspec

from ..rules import Rules
from .records import StateEvent


class Change(msgspec.Struct):
    """The context and the effects of a log entry: its index, when a user requested it (`PutService.at_ms`), who that
    was, and what has changed so far."""

    index: int
    at_ms: int = 0
    author: str = ""
    is_limited: bool = False
    """Whether the author may only change certain stacks."""
    rules: int = 0
    """The rules that were in effect before this entry."""
    nodes: dict[int, None] = {}
    """The numbers of nodes whose assignments have changed. A dict preserves their order."""
    events: list[StateEvent] = []

    @property
    def job_author(self) -> str:
        """The author to store with a job that ends in a later entry."""
        return self.author if self.rules >= Rules.BACKUP_JOBS_HAVE_AUTHORS else ""

    def touch(self, nodes: list[int]) -> None:
        self.nodes.update(dict.fromkeys(nodes))

    def emit(self, kind: str, **data: object) -> None:
        if self.author:
            data["author"] = self.author
        self.events.append(StateEvent(kind=kind, data=data))

    def emit_runs(self, kind: str, runs: bytes, **data: object) -> None:
        """Emit an event with runs of tasks, in the format of `StateEvent`."""
        self.events.append(StateEvent(kind=kind, data=data, runs=runs))
