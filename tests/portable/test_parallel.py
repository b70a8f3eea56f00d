"""The number of worker processes respects the processors and the memory of the machine, and of a container."""

import os
import sys
from pathlib import Path

import pytest

from raftyard.actors.portable.parallel import count_workers

MIB = 1 << 20
MACHINE = {
    "proc/self/status": "Name:\tpython\nVmRSS:\t  102400 kB\n",
    "proc/meminfo": "MemTotal: 99999999 kB\nMemAvailable: 8000000 kB\n",
    "proc/self/cgroup": "0::/ci/job\n",
}
VERSION_1 = {"proc/self/cgroup": "4:memory:/docker/1\n3:cpu,cpuacct:/docker/1\n1:name=systemd:/\n"}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has these files")
@pytest.mark.parametrize(
    ("files", "count"),
    [
        ({"ci/job/cpu.max": "max 100000", "ci/job/memory.max": "max", "ci/job/memory.current": 1}, 16),
        ({"ci/job/cpu.max": "800000 100000", "ci/cpu.max": "250000 100000"}, 3),
        ({"memory.max": 1000 * MIB, "memory.current": 900 * MIB, "memory.stat": f"inactive_file {300 * MIB}"}, 2),
        ({"memory.max": 100 * MIB, "memory.current": 100 * MIB}, 1),
        ({"proc/meminfo": "MemAvailable: 1024000 kB"}, 5),
        (VERSION_1 | {"cpu/cpu.cfs_quota_us": 400000, "cpu/cpu.cfs_period_us": 100000}, 4),
        (VERSION_1 | {"cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 100000}, 16),
        (VERSION_1 | {"memory/memory.limit_in_bytes": 700 * MIB, "memory/memory.usage_in_bytes": 100 * MIB}, 3),
    ],
)
def test_the_tightest_limit_decides(files: dict, count: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "process_cpu_count", lambda: 16)
    for name, content in (MACHINE | files).items():
        file = tmp_path / (name if name.startswith("proc/") else f"sys/fs/cgroup/{name}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(str(content))

    assert count_workers(tmp_path) == count


def test_this_machine_has_room_for_one_worker_and_no_more_than_its_processors() -> None:
    assert 1 <= count_workers() <= (os.cpu_count() or 1)
