"""Remembers the last output of replicas that an engine no longer has, because users need it after a crash.
`output_store.py` stores more of it on the disk."""

from collections.abc import Sequence

from ..messages import ReadOutput
from ..units import ns_from_s
from .interface import EndedRun, ObservedReplica, OutputLine, ReplicaKey

LINES = 1_000
"""How many lines are kept of each replica."""
KEPT_S = 2 * 86_400.0
"""How long output is kept: long enough to read about a night's crash the next morning, or a day later."""
PER_SLOT = 5
"""How many replicas are remembered for each slot. If a replica crashes repeatedly, only the last runs matter."""
_MOST_BYTES = 64 * 1024
"""How many bytes are kept of each replica."""
_MOST_REPLICAS = 500


class LastOutput:
    """The last lines of removed replicas. They are kept in memory, and lost when the program ends."""

    def __init__(self) -> None:
        self._kept: dict[ReplicaKey, tuple[int, EndedRun]] = {}
        """Each run with the time at which it was read, oldest first."""

    def keep(self, seen: ObservedReplica, lines: Sequence[OutputLine], now_ns: int) -> None:
        """Add the last lines of a replica that is about to be removed."""
        self._kept.pop(seen.key, None)
        if last := end_of(tuple(lines[-LINES:]), _MOST_BYTES):
            run = EndedRun(replica=seen, last_ns=last[-1].time_ns, is_cut=len(last) < len(lines), lines=last)
            self._kept[seen.key] = now_ns, run
        slot = [key for key, (_, other) in self._kept.items() if _slot(other.replica) == _slot(seen)]
        gone = dict.fromkeys(slot[:-PER_SLOT]) | dict.fromkeys(list(self._kept)[:-_MOST_REPLICAS])
        gone |= {key: None for key, (at_ns, _) in self._kept.items() if now_ns - at_ns > ns_from_s(KEPT_S)}
        for key in gone:
            del self._kept[key]

    def asked_for(self, question: ReadOutput, now_ns: int) -> list[EndedRun]:
        """List the runs that match a log query."""
        oldest_ns = now_ns - ns_from_s(KEPT_S)
        return [run for at_ns, run in self._kept.values() if at_ns >= oldest_ns and is_asked_for(run.replica, question)]


def is_asked_for(replica: ObservedReplica, question: ReadOutput) -> bool:
    """Check whether a log query matches this replica. Users refer to a replica by its slot, or by the number in its
    name."""
    return (
        replica.key.cluster == question.cluster
        and question.service in (None, replica.service)
        and question.task in (None, replica.key.task)
        and question.slot in (None, replica.slot, replica.number or None)
        and (question.stacks is None or replica.stack in question.stacks)
    )


def _slot(seen: ObservedReplica) -> tuple[str, str, int]:
    return seen.key.cluster, seen.service, seen.slot


def end_of(lines: tuple[OutputLine, ...], most_bytes: int) -> tuple[OutputLine, ...]:
    """Return the last lines that fit into this size."""
    size = 0
    for number in range(len(lines) - 1, -1, -1):
        size += len(lines[number].text.encode())
        if size > most_bytes:
            return lines[number + 1 :]
    return lines
