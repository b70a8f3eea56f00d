"""Reads how much memory containers need and have left, in cgroups of either version. Cache counts as free."""

from collections.abc import Iterable
from pathlib import Path

from ...portable.files import read_or_empty
from ...storage.disk_space import MIB

MEMINFO = Path("/proc/meminfo")


def read_used_mib(group: Path) -> int:
    """Return the memory of a cgroup that the kernel cannot reclaim, or 0 if that is unknown."""
    stat = _read_fields(group / "memory.stat")
    names = "active_file", "inactive_file", "slab_reclaimable"
    cache = sum(stat.get(f"total_{name}", stat.get(name, 0)) for name in names)
    used = _read_number(group, "memory.current", "memory.usage_in_bytes") or 0
    return max(0, used - cache) // MIB


def read_free_mib(containers: Iterable[Path], meminfo: Path = MEMINFO) -> int | None:
    """Return how much memory is available to a sibling of these cgroups. Their parent groups may have less available
    than the machine."""
    available_kib = _read_fields(meminfo).get("MemAvailable:")
    free = [] if available_kib is None else [available_kib // 1024]
    for group in dict.fromkeys([parent for container in containers for parent in container.parents]):
        limit = _read_number(group, "memory.max", "memory.limit_in_bytes")
        if limit is not None:
            free.append(max(0, limit // MIB - read_used_mib(group)))
    return min(free, default=None)


def _read_number(group: Path, *names: str) -> int | None:
    texts = [read_or_empty(group / name).strip() for name in names]
    return next((int(text) for text in texts if text.isdecimal()), None)


def _read_fields(file: Path) -> dict[str, int]:
    rows = [line.split() for line in read_or_empty(file).splitlines()]
    return {row[0]: int(row[1]) for row in rows if len(row) > 1 and row[1].isdecimal()}
