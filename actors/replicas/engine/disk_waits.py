"""Handles replicas that cannot start because a disk is full or read-only, without failing their service or release.

Such a task is handed back once, by which time the leader knows of the disk and prefers another host. If its slot
returns anyway, for example because its data is here, the replica is tried again until the disk takes it.
"""

from collections.abc import Callable
from dataclasses import dataclass

from ...causes.other_programs import may_blame_disk
from ...messages.disks import DISK_PROBE, CheckDisk, DiskChecked
from ...runtimes.interface import ReplicaKey
from ...state.values.task_states import TaskState
from ...system import Context
from ..replica_table import ReplicaTable

WAIT_S = 6.0
"""How long a task waits before it is handed back. This is long enough for the fault to become a condition of this
host."""
FORGET_S = 60.0
"""A slot that returns after this time is handed back again."""


@dataclass(kw_only=True)
class _Wait:
    until_s: float
    is_confirmed: bool | None = None
    """None until the probe has answered."""
    is_handed_back: bool = False


class DiskWaits:
    """The part of an Engine that lets replicas wait for a full or read-only disk."""

    def __init__(self, context: Context, table: ReplicaTable, refresh: Callable[[], None]) -> None:
        self._context = context
        self._table = table
        self._refresh = refresh
        self._waits: dict[ReplicaKey, _Wait] = {}
        self._refused_s: dict[tuple[str, str, int], float] = {}
        """When the disk last refused each slot, by cluster, service and slot."""

    def receive(self, message: object) -> bool:
        """Handle the answer of the probe. Returns False for all other messages."""
        if not isinstance(message, DiskChecked):
            return False
        self._waits = {key: wait for key, wait in self._waits.items() if key in self._table.wanted}
        for key, wait in self._waits.items():
            if wait.is_confirmed is None:
                # The disk may have been repaired since a repeated attempt.
                wait.is_confirmed = bool(message.fault) or self._table.tracked[key].waits_for_disk
                self._table.tracked[key].waits_for_disk = bool(message.fault)
        self._refresh()
        return True

    def state_of_refused(self, key: ReplicaKey, reason: str) -> TaskState:
        """Decide the state of a replica that could not be created or started."""
        context = self._context
        if not may_blame_disk(reason) or not context.is_alive(DISK_PROBE):
            return TaskState.REJECTED
        wait = self._waits.setdefault(key, _Wait(until_s=context.now() + WAIT_S))
        if wait.is_confirmed is None:
            context.send(DISK_PROBE, CheckDisk(reply_to=context.name))
        elif not wait.is_confirmed:
            return TaskState.REJECTED
        elif not wait.is_handed_back and context.now() >= wait.until_s:
            self._end_wait(key, wait)
        return TaskState.SHUTDOWN if wait.is_handed_back else TaskState.READY

    def _end_wait(self, key: ReplicaKey, wait: _Wait) -> None:
        """Hand the task back, or try it again."""
        now_s, wanted = self._context.now(), self._table.wanted[key]
        self._refused_s = {slot: at_s for slot, at_s in self._refused_s.items() if now_s < at_s + FORGET_S}
        slot = key.cluster, wanted.service, wanted.slot
        if slot in self._refused_s:
            self._table.tracked[key].refusal = None
            del self._waits[key]
        else:
            wait.is_handed_back = True
        self._refused_s[slot] = now_s
