"""The CPU, memory and disk of a machine, from what Linux says."""

from pathlib import Path

import pytest

from raftyard.actors.runtimes import machine_usage
from raftyard.actors.runtimes.machine_usage import MachineMeter
from raftyard.actors.storage.disk_space import Disk


def test_waiting_for_disks_and_caches_are_not_usage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stat = tmp_path / "stat"
    stat.write_text("cpu  100 0 50 800 50 0 0 0 70 0\ncpu0 1 2 3 4\n")
    (tmp_path / "meminfo").write_text("MemTotal: 4194304 kB\nMemFree: 1024 kB\nMemAvailable: 3145728 kB\nPages: 0\n")
    monkeypatch.setattr(machine_usage.time, "sleep", lambda _: stat.write_text("cpu  120 0 55 850 75 0 0 0 90 0\n"))

    used = MachineMeter(tmp_path, tmp_path).measure((Disk(path="/docker", device=1, free_mib=0, total_mib=100),))

    assert (used.cpu_percent, used.memory_mib, used.memory_total_mib) == (25, 1_024, 4_096)
    assert (used.disk_free_mib, used.disk_total_mib) == (0, 100), "the fuller disk"


def test_other_systems_only_have_a_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machine_usage, "FIRST_S", 0)

    used = MachineMeter(tmp_path, tmp_path / "missing").measure()

    assert (used.cpu_percent, used.memory_mib) == (None, None)
    assert used.disk_total_mib
