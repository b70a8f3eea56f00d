"""Free memory is that of the machine or of the cgroups above the containers, and includes their cache."""

import pytest

from raftyard.actors.runtimes.containers.memory import read_free_mib, read_used_mib

MIB = 1 << 20


@pytest.mark.parametrize(
    ("limit", "usage", "prefix", "unlimited"),
    [("max", "current", "", "max"), ("limit_in_bytes", "usage_in_bytes", "total_", 9223372036854771712)],
)
def test_cache_counts_as_free(tmp_path, limit, usage, prefix, unlimited):
    meminfo = tmp_path / "meminfo"
    meminfo.write_text("MemFree: 1024 kB\nMemAvailable: 512000 kB\n")
    (tmp_path / f"memory.{usage}").write_text(f"{290 * MIB}\n")
    (tmp_path / "memory.stat").write_text(f"{prefix}active_file {60 * MIB}\n{prefix}inactive_file {30 * MIB}\n")
    assert read_used_mib(tmp_path) == 200
    for value, free_mib in ((300 * MIB, 100), (unlimited, 500)):
        (tmp_path / f"memory.{limit}").write_text(f"{value}\n")
        assert read_free_mib([tmp_path / "container"], meminfo) == free_mib
