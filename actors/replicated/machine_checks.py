"""What `check_members` checks: that members agree, and that a machine behaves the same after a snapshot and a restore.

Only behaviour counts. Attributes would also differ for a cache, which a snapshot may leave out.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from math import ceil
from reprlib import Repr
from typing import Any, NamedTuple

import msgspec
from msgspec.msgpack import decode, encode

from ..member.state_machine import ReplicatedMachine, answer_of

MAX_SAMPLES = 200
MAX_SAMPLE_BYTES = 4 << 20
MAX_RESTORES = 16
"""At how many points of the replayed commands a snapshot is restored."""
_SHORT = Repr()
_SHORT.maxstring = _SHORT.maxother = 60


class Samples:
    """The first and the latest commands or queries that a group has received, encoded."""

    def __init__(self) -> None:
        self.values: list[bytes] = []
        self._size = 0

    def add(self, value: bytes) -> None:
        if len(value) <= MAX_SAMPLE_BYTES:
            self.values.append(value)
            self._size += len(value)
            while len(self.values) > MAX_SAMPLES or self._size > MAX_SAMPLE_BYTES:
                self._size -= len(self.values.pop((len(self.values) - 1) // 2))


class MemberState(NamedTuple):
    """What a member has after an `entry` of the log. `answers` are by query."""

    entry: int
    snapshot: bytes
    answers: dict[bytes, bytes]


def compare_members(states: Mapping[str, MemberState]) -> None:
    """Raise AssertionError if members that have applied the same entries differ."""
    (first, expected), *others = states.items()
    for member, found in others:
        both = f"{first} and {member} applied the same {expected.entry} entries of the log"
        if found.snapshot != expected.snapshot:
            raise AssertionError(
                f"{both} and have different states: {_show_difference(expected.snapshot, found.snapshot)}; `apply` is "
                "not deterministic, an earlier snapshot was incomplete, or `read` changes the state"
            )
        for query, answer in expected.answers.items():
            if not _is_same_answer(answer, found.answers[query]):
                raise AssertionError(
                    f"{both}, but {_show_call('read', query)} gives {_show_answer(answer)} and "
                    f"{_show_answer(found.answers[query])}; it depends on something that `snapshot` leaves out, or "
                    "that `restore` changes"
                )


def check_snapshots(make: Callable[[], ReplicatedMachine], commands: Sequence[bytes], queries: Sequence[bytes]) -> None:
    """Replay the commands on new instances, of which all but one are restored from snapshots on the way. Raises
    AssertionError if one of them then behaves differently."""
    original, lagging = make(), make()
    if original is lagging:
        return  # It is the state of the only member.
    queries = [*dict.fromkeys([*queries, encode(None), *_list_parts(commands)])][: 2 * MAX_SAMPLES]
    history = [*commands, *commands]  # What the last command has changed may only show in a later one.
    step = max(1, ceil(len(history) / MAX_RESTORES))
    restored: list[_Restored] = []
    for start in range(0, len(history), step):
        for command in history[start : start + step]:
            _compare_calls("apply", command, original, restored)
        snapshot = bytes(original.snapshot())
        for other in restored:
            _compare_stored(make, snapshot, other)
        # A member that has fallen behind restores a snapshot into the instance that it has.
        restored += [_Restored(_restore(make(), snapshot), _NEW), _Restored(_restore(lagging, snapshot), _USED)]
        lagging = _restore(make(), snapshot)
        for query in queries:
            _compare_calls("read", query, original, restored)
            answer_of(lagging.read, query)  # This fills its caches.


class _Restored(NamedTuple):
    """An instance that was restored from a snapshot, and what is wrong if it behaves differently."""

    machine: ReplicatedMachine
    fault: str


_NEW = "`snapshot` leaves out a part of the state, or `restore` changes it"
_USED = "`restore` keeps a part of the earlier state, such as a cache, when the instance was in use"


def _restore(machine: ReplicatedMachine, snapshot: bytes) -> ReplicatedMachine:
    try:
        machine.restore(snapshot)
    except Exception as error:
        raise AssertionError(f"`restore` cannot read the snapshot {_SHORT.repr(snapshot)}: {error!r}") from error
    return machine


def _compare_calls(method: str, argument: bytes, original: ReplicatedMachine, restored: Sequence[_Restored]) -> None:
    expected = _call(original, method, argument)
    for machine, fault in restored:
        if not _is_same_answer(expected, found := _call(machine, method, argument)):
            raise AssertionError(
                f"when the commands are replayed, {_show_call(method, argument)} gives {_show_answer(expected)}, but "
                f"{_show_answer(found)} after a snapshot was restored; {fault}"
            )


def _call(machine: ReplicatedMachine, method: str, argument: bytes) -> bytes:
    return answer_of(getattr(machine, method), argument)


def _compare_stored(make: Callable[[], ReplicatedMachine], expected: bytes, restored: _Restored) -> None:
    """Compare a restored instance's snapshot with the expected one. Equal states can have different bytes, as with
    pickle, so this compares what `restore` makes of them. Attributes such as locks are never equal between two
    instances, and do not count."""
    found = bytes(restored.machine.snapshot())
    if found == expected:
        return
    reference, same, other = [getattr(_restore(make(), data), "__dict__", {}) for data in (expected, expected, found)]
    for name, value in reference.items():
        if _is_equal(value, same.get(name)) and not _is_equal(value, other.get(name)):
            raise AssertionError(
                f"when the commands are replayed, `{name}` becomes {_SHORT.repr(value)}, but "
                f"{_SHORT.repr(other.get(name))} after a snapshot was restored; {restored.fault}"
            )


def _is_equal(one: Any, other: Any) -> bool:
    with suppress(Exception):  # The comparison of arrays is neither true nor false.
        return bool(one == other)
    return False


def _list_parts(commands: Sequence[bytes]) -> Iterator[bytes]:
    """Yield the values in commands as queries, because one of them is often the key of what has changed."""
    for command in commands:
        with suppress(msgspec.DecodeError):
            value = decode(command)
            if isinstance(value, dict):
                yield from map(encode, value.values())
            elif type(value) is list:
                yield from map(encode, value)
            yield command


def _is_same_answer(answer: bytes, other: bytes) -> bool:
    """Compare two answers, ignoring the order of a dict and the text of an exception."""
    return answer == other or decode(answer)[:2] == decode(other)[:2]


def _show_call(method: str, argument: bytes) -> str:
    return f"{method}({_SHORT.repr(decode(argument))})"


def _show_answer(answer: bytes) -> str:
    is_ok, value, *_ = decode(answer)
    return _SHORT.repr(value) if is_ok else str(value)


def _show_difference(one: bytes, other: bytes) -> str:
    at = next((at for at, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), min(len(one), len(other)))
    shown = slice(max(0, at - 20), max(0, at - 20) + 60)
    return f"…{one[shown]!r} and …{other[shown]!r}"
