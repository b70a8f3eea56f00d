"""Determines whether a single order of all operations, each between its request and its answer, explains all results.

A history is checked for each key separately (linearizability is local), with the search of Wing and Gong and Lowe's
cache. An operation can be next if it started before the first answer that is still open. Each configuration (the
completed operations and the state) is tried once. An operation with an unknown outcome may take effect at any time
after its request, or never, so its answer is open until the end. This code knows nothing about Raft or clocks: times
are any increasing numbers.
"""

from collections.abc import Callable, Iterable
from typing import Any

from ..histories import Operation

FEW = 16
"""For this many operations, trying all orders is feasible."""

Model = Callable[[Any, Operation], tuple[Any, Any]]
"""(state, operation) -> (the next state, the required answer). States are hashable, and the first one is None."""


def register(state: str | None, operation: Operation) -> tuple[str | None, Any]:
    """get; put VALUE; add TEXT (appends, so that a repeated command is visible); cas (OLD, NEW) -> whether the value
    was OLD."""
    if operation.kind == "get":
        return state, state
    if operation.kind == "put":
        return operation.argument, None
    if operation.kind == "add":
        return (state or "") + operation.argument, None
    old, new = operation.argument
    return (new, True) if state == old else (state, False)


class NotLinearizable(AssertionError):
    """No order explains the history. The message contains a small part of it with the same contradiction."""


def check(history: Iterable[Operation], model: Model = register) -> None:
    """Raise NotLinearizable unless the history is linearizable."""
    keys: dict[str, list[Operation]] = {}
    for operation in history:
        keys.setdefault(operation.key, []).append(operation)
    for operations in keys.values():
        operations = [operation for operation in operations if _matters(operation, operations)]
        if not is_linearizable(operations, model):
            raise NotLinearizable(explained(smallest(operations, model), model))


def is_linearizable(operations: list[Operation], model: Model = register) -> bool:
    return stuck(operations, model) is None


def stuck(operations: list[Operation], model: Model, *, is_shown: bool = False) -> list[Operation] | None:
    """Search for a valid order. Return None if there is one, and otherwise the longest partial order that was found.
    With `is_shown`, that order is extended as far as possible for display, even if it cannot succeed."""
    operations = sorted(operations, key=lambda operation: operation.start)
    if not operations:
        return None
    known = sum(1 << at for at, operation in enumerate(operations) if operation.end is not None)
    order: list[int] = []
    best: list[int] = []
    tried: set[tuple[int, Any]] = {(0, None)}
    # A stack of (operations that can be next, the state before them). The completed operations are those in `order`.
    worthwhile = _all_of if is_shown else _filter_for(operations, model)
    stack = [(worthwhile(_candidates(operations, 0), 0, None), None)]
    done = 0
    while stack:
        candidates, state = stack[-1]
        if done & known == known:
            return None
        moved = False
        while candidates:
            at = candidates.pop()
            operation = operations[at]
            after, answer = model(state, operation)
            fits = operation.end is None or answer == operation.result
            if fits and (done | 1 << at, after) not in tried:
                tried.add((done | 1 << at, after))
                done |= 1 << at
                order.append(at)
                stack.append((worthwhile(_candidates(operations, done), done, after), after))
                moved = True
                break
        if moved:
            if len(order) > len(best):
                best = list(order)
        else:
            stack.pop()
            if order:
                done &= ~(1 << order.pop())
    return [operations[at] for at in best]


def _all_of(candidates: list[int], done: int, state: Any) -> list[int]:
    return candidates


def _filter_for(operations: list[Operation], model: Model) -> Callable[[list[int], int, Any], list[int]]:
    """Return a function that selects the candidates worth trying, given the completed operations and the state. Without
    this filter, simultaneous writes would require trying all of their orders."""
    kinds = {operation.kind for operation in operations} - {"get"}
    written = [operation.argument for operation in operations if operation.kind != "get"]
    if model is register and kinds <= {"put"} and len(set(written)) == len(written):
        return _Register(operations).left
    if model is register and kinds == {"add"} and all(written):
        return _Text(operations).left
    return _all_of


class _Register:
    """Filters the candidates for a register to which no value is written twice."""

    def __init__(self, operations: list[Operation]) -> None:
        self._operations = operations
        self._readers: dict[Any, int] = {}
        """By value, the operations that read it, as bits. The result of a read without an answer is unknown."""
        for at, operation in enumerate(operations):
            if operation.kind == "get" and operation.end is not None:
                self._readers[operation.result] = self._readers.get(operation.result, 0) | 1 << at

    def left(self, candidates: list[int], done: int, state: Any) -> list[int]:
        operations, readers = self._operations, self._readers
        puts = []
        for at in candidates:
            operation = operations[at]
            if operation.kind == "put":
                puts.append(at)
            elif operation.result == state:
                return [at]  # it changes nothing, so it can happen now
        if readers.get(state, 0) & ~done:
            return []  # another operation still has to read this value, which would never return
        left = []
        for at in puts:
            if readers.get(operations[at].argument, 0) & ~done:
                left.append(at)
            elif operations[at].end is not None:
                return [at]  # no operation reads it, and none needs the value that it overwrites
            # otherwise, it need not have taken effect at all
        return left


class _Text:
    """Filters the candidates for a text that only grows. Every read returned a prefix of the longest result, which
    reveals the order of the writes."""

    def __init__(self, operations: list[Operation]) -> None:
        self._operations = operations
        self._reads = 0
        """The reads with an answer, as bits."""
        self._longest = ""
        for at, operation in enumerate(operations):
            if operation.kind == "get" and operation.end is not None:
                self._reads |= 1 << at
                self._longest = max(self._longest, operation.result or "", key=len)

    def left(self, candidates: list[int], done: int, state: Any) -> list[int]:
        operations = self._operations
        adds = []
        for at in candidates:
            operation = operations[at]
            if operation.kind == "add":
                adds.append(at)
            elif operation.end is not None and operation.result == state:
                return [at]  # it changes nothing, so it can happen now
        if not self._reads & ~done:
            return [at for at in adds if operations[at].end is not None][:1]  # no read sees their order
        return [at for at in adds if self._longest.startswith((state or "") + operations[at].argument)]


def _candidates(operations: list[Operation], done: int) -> list[int]:
    """The remaining operations that started before the first open answer. The last one in the list is tried first."""
    found: list[int] = []
    first_answer = float("inf")
    first_open = (~done & (done + 1)).bit_length() - 1
    for at in range(first_open, len(operations)):
        if done >> at & 1:
            continue
        operation = operations[at]
        if operation.start > first_answer:
            break
        found.append(at)
        if operation.end is not None and operation.end < first_answer:
            first_answer = operation.end
    found = [at for at in found if operations[at].start <= first_answer]
    # Operations with an unknown outcome come last, because most of them need not take effect now.
    found.sort(key=lambda at: (operations[at].end is None, operations[at].start), reverse=True)
    return found


def smallest(operations: list[Operation], model: Model = register) -> list[Operation]:
    """Omit everything that the contradiction does not need. Writes that a remaining read has seen are kept."""
    left = sorted(operations, key=lambda operation: operation.start)
    for operation in sorted(left, key=lambda operation: operation.kind == "get", reverse=True):
        without = [other for other in left if other is not operation]
        if not _is_seen(operation, without) and not is_linearizable(without, model):
            left = without
    return left


def _matters(operation: Operation, others: list[Operation]) -> bool:
    """Check whether an operation must be included in the search. An operation with an unknown outcome that no read has
    seen can be omitted; each of these would otherwise double the search."""
    return operation.end is not None or _is_seen(operation, others)


def _is_seen(operation: Operation, others: list[Operation]) -> bool:
    if operation.kind == "get":
        return False
    if any(other.kind == "cas" and other is not operation for other in others):
        return True
    written = operation.argument[1] if operation.kind == "cas" else operation.argument
    read = [other.result for other in others if other.kind == "get"]
    if any(other.kind == "add" for other in (operation, *others)):
        return any(written in (result or "") for result in read)
    return written in read


def explained(operations: list[Operation], model: Model = register) -> str:
    """The operations in the order of their requests, the longest possible order, and the operations that do not fit
    after it."""
    order = stuck(operations, model, is_shown=len(operations) <= FEW) or []
    state = None
    for operation in order:
        state, _ = model(state, operation)
    rest = [operation for operation in operations if operation not in order]
    lines = [f"no order explains these {len(operations)} operations on key {operations[0].key}:"]
    lines += [f"  {operation}" for operation in operations]
    lines += ["the longest order that fits:"]
    lines += [f"  {operation}" for operation in order] or ["  (none)"]
    lines.append(f"then {operations[0].key} is {state!r}, and none of these can come next:")
    lines += [f"  {operation}" for operation in rest]
    return "\n".join(lines)
