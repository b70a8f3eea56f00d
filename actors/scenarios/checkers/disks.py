"""Data that a member considers durable is still on its disk after a power failure."""

from typing import Any

from ...raft.core import Raft, Restored
from ...raft.events import Ready, SnapshotInstalled, SnapshotTaken, StorageDone
from ...raft.membership import name_of
from ...storage.simulated import SimulatedStorage
from .base import Checker


class DurableStaysDurable(Checker):
    """Compares each member with its simulated disk."""

    name = "durable-stays-durable"
    promise = "no node considers data durable that a power failure could destroy"
    _has_compared = False

    def why_impossible(self) -> str | None:
        return None if self._has_compared else "the nodes have no disks; add `hosts` or `disks` to `cluster`"

    def stepped(self, core: Raft, event: Any, ready: Ready) -> None:
        if not isinstance(event, StorageDone | SnapshotTaken | SnapshotInstalled):
            return
        home = self.inside.find_home(name_of(core.member))
        storage = None if home is None else home._storages.get(name_of(core.member))
        if isinstance(storage, SimulatedStorage):
            self._has_compared = True
            self._compare(core, storage.durable)

    def _compare(self, core: Raft, durable: Restored) -> None:
        held = durable.snapshot.index if durable.snapshot is not None else 0
        last = max(durable.first_index + len(durable.terms) - 1, held)
        self.demand(
            last >= core.durable_index,
            f"{core.member} considers entries up to {core.durable_index} durable, but its disk holds them up to {last}",
        )
        self.demand(
            durable.hard_state.term <= core.term,
            f"{core.member} is in term {core.term}, but its disk holds term {durable.hard_state.term}",
        )
        first = max(core.first_index, durable.first_index)
        terms = tuple(core.log.term_at(index) for index in range(first, core.durable_index + 1))
        at = first - durable.first_index
        self.demand(
            durable.terms[at : at + len(terms)] == terms,
            f"{core.member}'s disk holds other entries from {first} to {core.durable_index} than it believes",
        )
