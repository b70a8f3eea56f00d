"""What a member needs from its storage: everything that was saved is available after a crash."""

from collections.abc import Sequence
from typing import Protocol

from ..causes.core import split_last_advice
from ..raft.core import Restored
from ..raft.events import HardState, Persist, Snapshot
from ..raft.membership import Membership, decode_membership

MEND_NODE = (
    "node {node} does not participate until you remove it and add it again, and the others send it the state; "
    "or stop the program and restore a backup into an empty directory with raftyard restore"
)
"""What to do about the damaged storage of a cluster's node."""

MEND_MEMBER = (
    '{node} does not participate until it is replaced: replace("{node}") starts it without data, and the others send '
    "it the state; if most members are damaged, the agreed state is lost"
)
"""What to do about the damaged storage of a `Replicated`'s member."""


class Storage(Protocol):
    """The storage of one member. Only one thread at a time may call it."""

    def load(self) -> Restored:
        """Return everything that was saved, or the initial data of a new storage.

        The result is durable. Raises StorageDamaged, or StorageBroken if it cannot be read at all.
        """

    def start(self, at_least: int) -> int:
        """Count a start of the member, durably, and return its incarnation, which is higher than all earlier ones and
        at least `at_least`."""

    def save(self, persist: Persist) -> None:
        """Save data, which is durable when this returns. Raises StorageBroken, after which nothing is saved until
        `load`."""

    def save_many(self, persists: Sequence[Persist]) -> None:
        """Save several writes in order, at the cost of one. Either all of them become durable, or none."""

    def save_snapshot(self, snapshot: Snapshot, keep_from: int) -> None:
        """Save a snapshot durably, and remove the entries below keep_from (at most snapshot.index + 1) in the same
        write.

        If the log does not contain the entry at snapshot.index with its term, all of it is removed (§5, receiver's
        rule).
        """

    def read_snapshot(self, index: int, offset: int, size: int) -> tuple[bytes, int] | None:
        """Return a part of the snapshot at `index`, starting at `offset`, and the snapshot's total size. Returns None
        if the snapshot has been replaced. The other parts are not read. Raises StorageDamaged or StorageBroken."""

    def close(self) -> None:
        """Close the files. Saving afterwards is an error."""


class StorageBroken(Exception):
    """Data could not be saved. The member must stop, because it must not acknowledge anything that is not durable."""

    @property
    def reason(self) -> str:
        """The message without its last part, which advises users of the command line."""
        return split_last_advice(str(self))[0]


class DiskUnwritable(StorageBroken):
    """The disk is full, read-only or failing. The same write can succeed later."""


class StorageDamaged(StorageBroken):
    """The stored data differs from what was written. The member must not take part, because it may have forgotten
    what it acknowledged."""


class Written:
    """The combined effect of several writes: the newest hard state, and the resulting entries."""

    __slots__ = ("first_index", "hard_state", "payloads", "terms")

    def __init__(self, first_index: int) -> None:
        self.hard_state: HardState | None = None
        self.first_index = first_index
        self.terms: list[int] = []
        self.payloads: list[bytes] = []


def joined(persists: Sequence[Persist], log_first: int, log_last: int) -> Written:
    """Combine writes to a log that contains log_first .. log_last. Raises StorageBroken if this would leave a gap."""
    written = Written(log_last + 1)
    last = log_last
    for persist in persists:
        first = persist.first_index
        if not log_first <= first <= last + 1:
            raise StorageBroken(f"entry {first} cannot follow a log that holds {log_first}..{last}")
        if persist.hard_state is not None:
            written.hard_state = persist.hard_state
        if first < written.first_index:
            written.first_index = first
        del written.terms[first - written.first_index :]
        del written.payloads[first - written.first_index :]
        written.terms.extend(persist.terms)
        written.payloads.extend(persist.payloads)
        last = first + len(persist.terms) - 1
    return written


def membership_before(membership: Membership, first_index: int, forgotten: Sequence[bytes]) -> Membership:
    """Return the membership in effect after entries (from first_index on) that are about to be removed."""
    for index, payload in enumerate(forgotten, first_index):
        if payload[:1] == b"\x00":
            membership = decode_membership(payload, index)
    return membership
