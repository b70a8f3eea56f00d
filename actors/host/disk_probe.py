"""DiskProbe: tells the conditions of this host whether its disk takes writes.

    DiskProbe ── _Check ──> DiskChecker ── find_fault ──> HostDisk
              <── DiskChecked

The checker has its own thread, because a frozen disk blocks it. The probe notices that the answer is missing.
"""

from typing import Any

from ..messages import Message
from ..messages.conditions import HOST_CONDITIONS, ProbeResult
from ..messages.disks import CheckDisk, DiskChecked, DiskRepaired
from ..replicas.engine_messages import engine_actor
from ..storage.simulated_disk import SimulatedDisk
from ..system import Actor
from .data_disk import HostDisk, find_fault

CHECK_S = 10.0
CHECK_AGAIN_S = 2.0
"""The interval while the disk has a fault."""
MAX_WRITE_S = 8.0
"""How long a check may take. A disk that needs longer to store one byte is useless for a log."""


class _Check(Message, frozen=True, kw_only=True, gc=False):
    """Triggers the next check. The probe sends it to itself, and then to the checker."""


class DiskProbe(Actor):
    """Checks a disk at regular intervals."""

    def __init__(self, disk: HostDisk) -> None:
        super().__init__()
        self._disk = disk
        self._fault = ""
        self._asked_s: float | None = None
        """When the check in progress began."""
        self._askers: dict[str, None] = {}

    def on_start(self) -> None:
        """Start the checker, and schedule the first check, which also sets up the disk's reserve."""
        self._checker = f"{self.context.name}/checker"
        self.context.spawn(DiskChecker, self._checker, self.context.name, self._disk)
        self.context.watch(self._checker)
        self._timer = self.context.after(CHECK_AGAIN_S, _Check())

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case _Check():
                self._check()
            case CheckDisk():
                self._askers[message.reply_to] = None
                if self._asked_s is None:
                    self._timer.cancel()
                    self._check()
            case DiskChecked():
                self._asked_s, askers, self._askers = None, self._askers, {}
                self._report(message.fault)
                for asker in askers:
                    self.context.send(asker, message)
            case _:  # The checker has crashed, and will not answer.
                self._asked_s = None

    def _check(self) -> None:
        now_s = self.context.now()
        is_waiting = self._asked_s is not None
        if self._asked_s is None:
            self._asked_s = now_s
            self.context.send(self._checker, _Check())
        elif now_s - self._asked_s >= MAX_WRITE_S:
            self._report(f"the disk of {self._disk.path} does not complete writes")
        self._timer = self.context.after_aligned(CHECK_AGAIN_S if self._fault or is_waiting else CHECK_S, _Check())

    def _report(self, fault: str) -> None:
        before, self._fault = self._fault, fault
        if self._fault and not before:
            self._timer.cancel()
            self._timer = self.context.after(CHECK_AGAIN_S, _Check())
        if before and not self._fault and self.context.is_alive(engine_actor("container")):
            self.context.send(engine_actor("container"), DiskRepaired())
        if self._fault != before:
            self.context.log.warning("%s", self._fault or "the disks work again")
        if (self._fault or before) and self.context.is_alive(HOST_CONDITIONS):
            self.context.send(HOST_CONDITIONS, ProbeResult(part="disk", subject=self._disk.path, fault=self._fault))


class DiskChecker(Actor):
    """Writes to the disk for the actor `probe`."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, probe: str, disk: HostDisk) -> None:
        super().__init__()
        self._probe = probe
        self._disk = disk

    def on_receive(self, message: Any) -> None:
        """Check the disk, and report the result. A frozen simulated disk does not block, so the check is postponed with
        a timer instead."""
        if isinstance(self._disk, SimulatedDisk) and self._disk.fault == "frozen":
            self.context.after(CHECK_AGAIN_S, message)
        else:
            self.context.send(self._probe, DiskChecked(fault=find_fault(self._disk)))
