"""Measures the CPU, the memory and the disks of this machine, whenever somebody asks."""

import os
import time
from pathlib import Path
from typing import NamedTuple

from ..portable.files import read_or_empty
from ..storage.disk_space import Disk, disk_of
from .interface import MachineUsage

FIRST_S = 0.2
"""How long CPU time is counted if there is no recent measurement to compare with."""
RECENT_S = 60.0


class _Ticks(NamedTuple):
    """The CPU time of all cores since the machine has started."""

    at_s: float
    busy: int
    total: int


class MachineMeter:
    """Measures this machine.

    `data` is Raftyard's data directory. CPU and memory are read from `proc`, which only Linux has."""

    def __init__(self, data: Path, proc: Path = Path("/proc")) -> None:
        self._data = data
        self._proc = proc
        self._last: _Ticks | None = None

    def measure(self, engine: tuple[Disk, ...] = ()) -> MachineUsage:
        """Measure the machine. CPU usage is the mean since the previous call. Of the engine's disks and Raftyard's, the
        fullest one counts."""
        disks = [disk for disk in (*engine, disk_of(self._data)) if disk is not None and disk.total_mib]
        disk = min(disks, key=lambda candidate: candidate.free_mib / candidate.total_mib, default=None)
        memory = self._memory_mib()
        total, available = memory.get("MemTotal"), memory.get("MemAvailable")
        return MachineUsage(
            cores=os.cpu_count() or 1,
            cpu_percent=self._cpu_percent(),
            memory_mib=None if total is None or available is None else total - available,
            memory_total_mib=total,
            disk_free_mib=None if disk is None else disk.free_mib,
            disk_total_mib=None if disk is None else disk.total_mib,
        )

    def _cpu_percent(self) -> float | None:
        before = self._last
        if before is None or not FIRST_S <= time.monotonic() - before.at_s <= RECENT_S:
            before = self._ticks()
            time.sleep(FIRST_S)
        now = self._last = self._ticks()
        if before is None or now is None or now.total <= before.total:
            return None
        return round(min(100.0, max(0.0, 100 * (now.busy - before.busy) / (now.total - before.total))), 1)

    def _ticks(self) -> _Ticks | None:
        # user, nice, system, idle, iowait, irq, softirq, steal. The time of guests follows, but is a part of these.
        first_line = read_or_empty(self._proc / "stat").partition("\n")[0]
        ticks = [int(word) for word in first_line.split()[1:9]]
        return _Ticks(time.monotonic(), sum(ticks) - sum(ticks[3:5]), sum(ticks)) if ticks else None

    def _memory_mib(self) -> dict[str, int]:
        rows = [line.split() for line in read_or_empty(self._proc / "meminfo").splitlines()]
        return {row[0].removesuffix(":"): int(row[1]) // 1024 for row in rows if row[2:] == ["kB"]}
