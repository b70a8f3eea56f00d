"""Writes entries to any kind of storage."""

from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import HardState, Persist, StorageDone

FRESH = Restored.bootstrap(("a", "b", "c"), learners=("d",))


def write(first: int, *terms: int, hard: HardState | None = None) -> Persist:
    payloads = tuple(b"%d/%d" % (index, term) for index, term in enumerate(terms, first))
    last = first + len(terms) - 1
    done = StorageDone(term=terms[-1] if terms else 0, index=last, sequence=1, incarnation=1)
    return Persist(hard_state=hard, first_index=first, terms=terms, payloads=payloads, done=done)
