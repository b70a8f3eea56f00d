"""What containers use, on machines whose kernel has no memory controller, such as a Raspberry Pi."""

import pytest

from raftyard.actors.runtimes.containers.usage import _measured, _Sample, _sample_of


@pytest.mark.parametrize(
    ("controller", "files", "sample"),
    [
        ("cpuacct", {"cpuacct.usage": "7000\n"}, _Sample(7000, None)),
        ("", {"cpu.stat": "usage_usec 7\n"}, _Sample(7000, None)),
        (
            "",
            {"cpu.stat": "usage_usec 7\n", "memory.current": "90\n", "memory.stat": "inactive_file 20\n"},
            _Sample(7000, 70),
        ),
    ],
)
def test_cpu_is_read_from_a_cgroup_with_or_without_memory(tmp_path, controller, files, sample):
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert _measured({controller: tmp_path}) == sample


@pytest.mark.parametrize(("cpu_ns", "sample"), [(7000, _Sample(7000, None)), (0, None)])
def test_statistics_without_memory_count_unless_the_container_has_ended(cpu_ns, sample):
    assert _sample_of({"cpu_stats": {"cpu_usage": {"total_usage": cpu_ns}}, "memory_stats": {}}) == sample
