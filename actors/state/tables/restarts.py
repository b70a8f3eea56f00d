"""Slots whose tasks have ended by themselves: when they restart, how often they have, or that they never will.

There is one row per slot, stored with the service as bytes, so that a new leader continues to count where the
previous one stopped.
"""

from typing import NamedTuple

import numpy as np

from ..specs.service import RestartPolicy
from ..values.number_runs import Ints, Mask

NEVER_MS = 1 << 62
SLOT, ATTEMPTS, SINCE, READY, KIND = range(5)
"""The columns: the slot, the number of restarts in this window, the start of the window, the time of the next restart,
and the kind. Times are in ms on the cluster clock."""
RUNS, WAITS, GIVEN_UP, COMPLETED = range(4)
"""RUNS: the number of attempts is still relevant. WAITS: the slot restarts at its time. The others never restart."""
IDLE = (WAITS, GIVEN_UP, COMPLETED)
"""The kinds of slots without a replica."""


def rows_of(data: bytes) -> Ints:
    """int64[slots, 5], by slot. Must not be changed."""
    return np.frombuffer(data, dtype="<i8").reshape(-1, 5)


def count(data: bytes) -> int:
    """Count the restarts that have happened or are pending. The last exit of a slot that will not restart is not
    counted."""
    if not data:
        return 0
    rows = rows_of(data)
    return int(rows[:, ATTEMPTS].sum() - np.count_nonzero(rows[:, KIND] >= GIVEN_UP))


def attempts(data: bytes) -> dict[int, int]:
    """By slot: how often its replicas have ended, as counted by the restart policy."""
    return dict(rows_of(data)[:, [SLOT, ATTEMPTS]].tolist())


def has_failures(data: bytes) -> bool:
    """Check whether the replica of any slot has failed, and has not completed since."""
    rows = rows_of(data)
    return bool(((rows[:, KIND] != COMPLETED) & (rows[:, ATTEMPTS] > 0)).any())


def slot_counts(data: bytes) -> tuple[int, int, int]:
    """The numbers of slots that (are not running, will not restart, have completed)."""
    _, waits, given_up, completed = np.bincount(rows_of(data)[:, KIND], minlength=4).tolist()
    return waits + given_up + completed, given_up + completed, completed


def slots_of(data: bytes, *kinds: int, among: Ints | list[int] | None = None) -> Ints:
    """The slots of these kinds: all, or those among the given ones."""
    rows = rows_of(data)
    if not data:
        return rows[:, SLOT]
    is_wanted = np.zeros(4, dtype=bool)
    is_wanted[list(kinds)] = True
    slots: Ints = rows[is_wanted[rows[:, KIND]], SLOT]
    return slots if among is None else slots[np.isin(slots, among)]


def ended(
    data: bytes, slots: Ints, succeeded: Mask, ran_ms: Ints, policy: RestartPolicy, is_job: bool, now_ms: int
) -> bytes:
    """Return the updated rows after tasks in these slots have ended, successfully or not, each after running for
    `ran_ms`."""
    order = np.argsort(slots, kind="stable")
    slots, succeeded, ran_ms = slots[order], succeeded[order], ran_ms[order]
    known = rows_of(data)
    rows = np.zeros((slots.size, 5), dtype=np.int64)
    rows[:, SLOT], rows[:, SINCE] = slots, now_ms
    place = np.minimum(np.searchsorted(known[:, SLOT], slots), max(len(known) - 1, 0))
    if len(known):
        is_known = known[place, SLOT] == slots
        in_window = is_known & ((now_ms - known[place, SINCE] <= policy.window_s * 1_000) if policy.window_s else True)
        if policy.reset_s:
            in_window &= ran_ms < policy.reset_s * 1_000
        rows[in_window, ATTEMPTS] = known[place, ATTEMPTS][in_window]
        rows[in_window, SINCE] = known[place, SINCE][in_window]
    rows[:, ATTEMPTS] += 1
    again = _starts_again(succeeded, policy, is_job)
    if policy.max_attempts:
        again &= rows[:, ATTEMPTS] <= policy.max_attempts
    rows[:, READY] = np.where(again, now_ms + _delays_ms(policy, rows[:, ATTEMPTS]), NEVER_MS)
    rows[:, KIND] = np.where(again, WAITS, np.where(succeeded, COMPLETED, GIVEN_UP))
    kept = known[~np.isin(known[:, SLOT], slots)]
    return _packed(np.concatenate((kept, rows)))


def ended_in_window(
    data: bytes,
    recent: bytes,
    slots: Ints,
    succeeded: Mask,
    ran_ms: Ints,
    policy: RestartPolicy,
    forgives_s: float,
    is_job: bool,
    now_ms: int,
) -> tuple[bytes, bytes]:
    """Return the updated rows and recent restarts after tasks in these slots have ended, successfully or not, each
    after running for `ran_ms`.

    Only the time during which a replica of the slot was running counts towards `window_s`, so a delay cannot outlast
    the window. Once a replica has run for `forgives_s`, earlier restarts no longer count towards `max_attempts`; 0 =
    never.
    """
    order = np.argsort(slots, kind="stable")
    slots, succeeded, ran_ms = slots[order], succeeded[order], ran_ms[order]
    known = rows_of(data)
    rows = np.zeros((slots.size, 5), dtype=np.int64)
    rows[:, SLOT], rows[:, SINCE], rows[:, ATTEMPTS] = slots, now_ms, 1
    if len(known):
        place = np.minimum(np.searchsorted(known[:, SLOT], slots), len(known) - 1)
        goes_on = known[place, SLOT] == slots
        for most_s in (policy.window_s, policy.reset_s):
            if most_s:
                goes_on &= ran_ms < most_s * 1_000
        rows[goes_on, ATTEMPTS] += known[place, ATTEMPTS][goes_on]
        rows[goes_on, SINCE] = known[place, SINCE][goes_on]
    again = _starts_again(succeeded, policy, is_job)
    restarted = recent_of(recent)[:0]
    if policy.max_attempts:
        restarted = recent_of(recent)
        restarted = restarted[np.isin(restarted[:, 0], known[:, SLOT])]
        mine = np.isin(restarted[:, 0], slots)
        of = np.searchsorted(slots, restarted[mine, 0])
        ages = restarted[mine, 1] + ran_ms[of]
        counts = np.ones(ages.size, dtype=bool)
        if policy.window_s:
            counts &= ages < policy.window_s * 1_000
        if forgives_s:
            counts &= ran_ms[of] < forgives_s * 1_000
        again &= np.bincount(of[counts], minlength=slots.size) < policy.max_attempts
        counts &= again[of]
        now = np.column_stack((slots[again], np.zeros(int(np.count_nonzero(again)), dtype=np.int64)))
        older = np.column_stack((slots[of[counts]], ages[counts]))
        restarted = np.concatenate((restarted[~mine], older, now))
    rows[:, READY] = np.where(again, now_ms + _delays_ms(policy, rows[:, ATTEMPTS]), NEVER_MS)
    rows[:, KIND] = np.where(again, WAITS, np.where(succeeded, COMPLETED, GIVEN_UP))
    kept = known[~np.isin(known[:, SLOT], slots)]
    return _packed(np.concatenate((kept, rows))), restarted.astype("<i8").tobytes()


def interrupted(data: bytes, slots: Ints | list[int], now_ms: int) -> bytes:
    """The rows after tasks in these slots have ended because their engine or machine stopped. They start again
    immediately, which does not count as a restart."""
    known = rows_of(data)
    rows = np.zeros((len(slots), 5), dtype=np.int64)
    rows[:, SLOT], rows[:, SINCE], rows[:, READY], rows[:, KIND] = slots, now_ms, now_ms, WAITS
    if len(known):
        place = np.minimum(np.searchsorted(known[:, SLOT], slots), len(known) - 1)
        is_known = known[place, SLOT] == slots
        rows[is_known, ATTEMPTS : SINCE + 1] = known[place[is_known], ATTEMPTS : SINCE + 1]
    return _packed(np.concatenate((known[~np.isin(known[:, SLOT], slots)], rows)))


def recent_of(data: bytes) -> Ints:
    """int64[restarts, 2]: the slot of each restart that counts for `max_attempts`, and for how many ms replicas have
    run in that slot since. Must not be changed."""
    return np.frombuffer(data, dtype="<i8").reshape(-1, 2)


def given_up(data: bytes, slots: Ints, now_ms: int) -> bytes:
    """The rows after tasks in these slots have ended permanently."""
    known = rows_of(data)
    rows = np.zeros((slots.size, 5), dtype=np.int64)
    rows[:, SLOT], rows[:, ATTEMPTS], rows[:, SINCE] = slots, 1, now_ms
    rows[:, READY], rows[:, KIND] = NEVER_MS, GIVEN_UP
    return _packed(np.concatenate((known[~np.isin(known[:, SLOT], slots)], rows)))


def completed(slots: list[int], now_ms: int) -> bytes:
    """The rows of a job whose replicas have completed in these slots."""
    rows = np.zeros((len(slots), 5), dtype=np.int64)
    rows[:, SLOT], rows[:, ATTEMPTS], rows[:, SINCE] = slots, 1, now_ms
    rows[:, READY], rows[:, KIND] = NEVER_MS, COMPLETED
    return _packed(rows)


def started(data: bytes, slots: Ints) -> bytes:
    """The rows after tasks have started in these slots."""
    rows = rows_of(data)
    again = np.isin(rows[:, SLOT], slots) & (rows[:, KIND] != RUNS)
    if not again.any():
        return data
    rows = rows.copy()
    rows[again, KIND] = RUNS
    return _packed(rows)


def waiting(data: bytes, now_ms: int) -> Ints:
    """Return the rows of the slots whose restart is not due yet."""
    rows = rows_of(data)
    found: Ints = rows[(rows[:, KIND] == WAITS) & (rows[:, READY] > now_ms)]
    return found


class Delay(NamedTuple):
    """The number of slots that wait for a delayed restart, the time of the earliest restart, and the highest number of
    attempts among them."""

    slots: int
    next_ms: int
    attempts: int


def delay(data: bytes, now_ms: int) -> Delay | None:
    """Describe the wait for restarts. None if no slot waits beyond `now_ms`."""
    rows = waiting(data, now_ms)
    return Delay(len(rows), int(rows[:, READY].min()), int(rows[:, ATTEMPTS].max())) if len(rows) else None


def retried(data: bytes, now_ms: int) -> bytes:
    """Return the rows with all delayed restarts due now."""
    rows = rows_of(data)
    later = (rows[:, KIND] == WAITS) & (rows[:, READY] > now_ms)
    if not later.any():
        return data
    rows = rows.copy()
    rows[later, READY] = now_ms
    return _packed(rows)


def revived(data: bytes, now_ms: int, kind: int = GIVEN_UP) -> bytes:
    """Return the rows with the slots of this kind due to restart now, and their attempts reset."""
    rows = rows_of(data).copy()
    rows[rows[:, KIND] == kind, ATTEMPTS:] = 0, now_ms, now_ms, WAITS
    return _packed(rows)


def any_due(data: bytes, after_ms: int, now_ms: int) -> bool:
    """Check whether any slot's restart became due between `after_ms` and `now_ms`."""
    return bool((waiting(data, after_ms)[:, READY] <= now_ms).any())


def trimmed(data: bytes, most: int) -> bytes:
    """Return the rows with at most `most` slots that are not running. The highest such slots are dropped."""
    rows = rows_of(data)
    idle = np.flatnonzero(rows[:, KIND] != RUNS)
    return data if idle.size <= most else _packed(np.delete(rows, idle[max(most, 0) :], axis=0))


def not_done(data: bytes) -> bytes:
    """The rows of slots that are running or will restart."""
    rows = rows_of(data)
    return _packed(rows[rows[:, KIND] < GIVEN_UP])


def only(data: bytes, *slots: Ints | list[int]) -> bytes:
    """The rows of these slots."""
    rows = rows_of(data)
    return _packed(rows[np.isin(rows[:, SLOT], np.concatenate(slots))]) if len(rows) else data


def without(data: bytes, slots: list[int]) -> bytes:
    """The rows of all other slots."""
    rows = rows_of(data)
    return _packed(rows[~np.isin(rows[:, SLOT], slots)])


def _starts_again(succeeded: Mask, policy: RestartPolicy, is_job: bool) -> Mask:
    if policy.condition == "none":
        return np.zeros(succeeded.size, dtype=bool)
    if policy.condition == "on-failure" or is_job:
        return ~succeeded
    return np.ones(succeeded.size, dtype=bool)


def _delays_ms(policy: RestartPolicy, attempts: Ints) -> Ints:
    """The delay of each attempt, which doubles if the policy allows it."""
    first = policy.delay_s * 1_000
    if policy.max_delay_s <= policy.delay_s:
        return np.full(attempts.size, round(first), dtype=np.int64)
    grown = first * np.exp2(np.minimum(attempts - 1, 40))
    return np.rint(np.minimum(grown, policy.max_delay_s * 1_000)).astype(np.int64)


def _packed(rows: Ints) -> bytes:
    data: bytes = rows[np.argsort(rows[:, SLOT], kind="stable")].astype("<i8").tobytes()
    return data
