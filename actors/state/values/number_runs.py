"""A compact form for long lists of consecutive numbers: a hundred thousand replicas on five thousand nodes take 60
kB.

A run is (first, count, …): the slots or task IDs first .. first + count - 1 share the other values. Runs are rows of
little-endian integers, int32 in plans and int64 in reports.

Most arrays here are short, and every member handles them for every entry. Functions such as `np.diff`, which are
written in Python, then take several times as long as the methods and operators of an array. Others, such as
`np.arange`, `take` and `sort`, release the interpreter however short the array is, which costs two thread switches.
"""

from collections.abc import Iterable

import numpy as np
import numpy.typing as npt

Ints = npt.NDArray[np.int64]
Mask = npt.NDArray[np.bool_]

PLAN = np.dtype("<i4")
REPORT = np.dtype("<i8")
_EDGE = np.array([True])
_FIRST_POSITIONS = np.arange(512, dtype=np.int64)
_FIRST_POSITIONS.flags.writeable = False


def positions(size: int) -> Ints:
    """Return the numbers 0 .. size - 1, which must not be changed."""
    return _FIRST_POSITIONS[:size] if size <= _FIRST_POSITIONS.size else np.arange(size)


def pack(rows: Iterable[tuple[int, ...]] | npt.NDArray[np.integer], dtype: np.dtype[np.signedinteger]) -> bytes:
    """Pack rows of equal width into bytes."""
    array = rows if isinstance(rows, np.ndarray) else np.array(tuple(rows), dtype=np.int64)
    return array.astype(dtype).tobytes()


def unpack(data: bytes, width: int, dtype: np.dtype[np.signedinteger]) -> Ints | None:
    """Unpack bytes as int64[rows, width]. None if rows are incomplete, or a first or count is out of range."""
    if not data:
        return np.zeros((0, width), dtype=np.int64)
    if len(data) % (width * dtype.itemsize):
        return None
    rows = np.frombuffer(data, dtype=dtype).reshape(-1, width).astype(np.int64)
    # Negative numbers have the highest bit, too.
    is_out_of_range = np.count_nonzero(rows[:, :2] >> 62) or np.count_nonzero(rows[:, 1]) < len(rows)
    return None if is_out_of_range else rows


def as_lists(data: bytes, width: int, dtype: np.dtype[np.signedinteger]) -> list[list[int]]:
    """The rows in bytes that this program has packed."""
    rows: list[list[int]] = np.frombuffer(data, dtype=dtype).reshape(-1, width).tolist()
    return rows


def expand(first: Ints, count: Ints) -> Ints:
    """All numbers in the runs, in order."""
    numbers: Ints = (first + count - count.cumsum()).repeat(count)
    numbers += positions(numbers.size)
    return numbers


def overlap(first: Ints, count: Ints) -> bool:
    """Whether any number occurs twice."""
    if first.size < 2:
        return False
    order = first.argsort(kind="stable")
    return bool(((first + count)[order][:-1] > first[order][1:]).any())


def collect(numbers: Ints, *others: Ints) -> Ints:
    """Runs (first, count, other…) of neighbours with equal values in all other columns, in the same order."""
    if not numbers.size:
        return np.zeros((0, 2 + len(others)), dtype=np.int64)
    columns = np.array((numbers, numbers - positions(numbers.size), *others), dtype=np.int64)
    # Within a run, the second column is constant, like the others after it.
    bounds = find_bounds((columns[1:, 1:] != columns[1:, :-1]).any(axis=0))
    runs: Ints = columns.T[bounds[:-1]]
    runs[:, 1] = bounds[1:] - bounds[:-1]
    return runs


def find_bounds(differs_from_next: Mask) -> Ints:
    """Return the position at which each group of equal neighbours begins, followed by the end of the last group."""
    bounds: Ints = np.concatenate((_EDGE, differs_from_next, _EDGE)).nonzero()[0]
    return bounds


def distinct(numbers: npt.NDArray[np.integer]) -> list[int]:
    """The different numbers in ascending order, for small numbers. Counting them is five times as fast as np.unique."""
    found: list[int] = np.bincount(numbers).nonzero()[0].tolist()
    return found


_MAX_COMPARED_PAIRS = 256


def are_among(numbers: Ints, others: Ints) -> Mask:
    """Return a mask of the `numbers` that occur in `others`. Short arrays are compared directly, because np.isin takes
    10 µs even for very few numbers."""
    if not (numbers.size and others.size):
        return np.zeros(numbers.size, dtype=bool)
    if numbers.size * others.size > _MAX_COMPARED_PAIRS:
        return np.isin(numbers, others)
    found: Mask = (others[:, None] == numbers).any(axis=0)
    return found


def report_updates(states: Iterable[tuple[int, int]]) -> bytes:
    """`ReportTasks.updates` for (task ID, state) pairs. Consecutive IDs with the same state become one run."""
    pairs = np.array(sorted(states), dtype=np.int64).reshape(-1, 2)
    return pack(collect(pairs[:, 0], pairs[:, 1]), REPORT)
