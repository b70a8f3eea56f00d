"""Remembers the last output of replicas that an engine no longer has, because users need it after a crash.
`output_store.py` stores more of it on the disk."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ..messages import ReadOutput
from ..units import ns_from_s
from .interface import ObservedReplica, OutputLine, ReplicaKey

LINES = 1_000
"""The limit for each replica."""
KEPT_S = 2 * 86_400.0
"""Long enough to read in the morning, or on the next day, what happened in the night."""
PER_SLOT = 5
"""The number of replicas per slot. If one crashes repeatedly, only the last ones matter."""
_MOST_BYTES = 64 * 1024
"""The limit for each replica."""
_MOST_REPLICAS = 500


class LastOutput:
    """Kept in memory, and lost when the program ends."""

    def __init__(self) -> None:
        self._kept: dict[ReplicaKey, tuple[int, ObservedReplica, tuple[OutputLine, ...]]] = {}
        """(when it was read, the replica, the lines), oldest first."""

    def keep(self, seen: ObservedReplica, lines: Iterable[OutputLine], now_ns: int) -> None:
        """Add the last lines of a replica that is about to be removed."""
        self._kept.pop(seen.key, None)
        if lines := end_of(tuple(lines)[-LINES:], _MOST_BYTES):
            self._kept[seen.key] = now_ns, seen, lines
        slot = [key for key, (_, other, _) in self._kept.items() if _slot(other) == _slot(seen)]
        gone = dict.fromkeys(slot[:-PER_SLOT]) | dict.fromkeys(list(self._kept)[:-_MOST_REPLICAS])
        gone |= {key: None for key, (at_ns, _, _) in self._kept.items() if now_ns - at_ns > ns_from_s(KEPT_S)}
        for key in gone:
            del self._kept[key]

    def asked_for(
        self, question: ReadOutput, others: Collection[ReplicaKey], now_ns: int
    ) -> list[tuple[ObservedReplica, tuple[OutputLine, ...]]]:
        """The matching lines, without those of replicas that the engine still has (`others`)."""
        after = dict(question.after)
        outputs = []
        for key, (at_ns, seen, lines) in self._kept.items():
            is_asked_for = key.cluster == question.cluster and (
                question.service == seen.service if question.task is None else question.task == key.task
            )
            is_asked_for = is_asked_for and question.slot in (None, seen.slot)
            is_asked_for = is_asked_for and (question.stacks is None or seen.stack in question.stacks)
            if is_asked_for and key not in others and now_ns - at_ns <= ns_from_s(KEPT_S):
                since_ns = after.get(key.task, question.since_ns)
                outputs.append((seen, matching([line for line in lines if line.time_ns > since_ns], question)))
        return outputs


def _slot(seen: ObservedReplica) -> tuple[str, str, int]:
    return seen.key.cluster, seen.service, seen.slot


def matching(lines: Sequence[OutputLine], question: ReadOutput) -> tuple[OutputLine, ...]:
    """The last `tail` of the lines that contain the text."""
    if search := question.search.lower():
        lines = [line for line in lines if search in line.text.lower()]
    return tuple(lines[max(len(lines) - question.tail, 0) :])


def end_of(lines: tuple[OutputLine, ...], most_bytes: int) -> tuple[OutputLine, ...]:
    """The last lines, up to this size."""
    size = 0
    for number in range(len(lines) - 1, -1, -1):
        size += len(lines[number].text.encode())
        if size > most_bytes:
            return lines[number + 1 :]
    return lines
