"""Measures what containers use. Asking the engine costs 15 ms of CPU time per container; reading a cgroup, 0.1 ms."""

import os
import time
from pathlib import Path
from typing import Any

import msgspec

from ...causes.memory import OutOfMemory
from ...portable.files import read_or_empty
from ..interface import MemoryUse, ReplicaUsage
from .client.api import EngineApi, EngineFailure, refusing
from .memory import read_free_mib, read_used_mib

_CGROUPS = Path("/sys/fs/cgroup")
_MIB = 1024 * 1024


class _Sample(msgspec.Struct, frozen=True):
    """The CPU time so far, and the memory without what the system could release at any time. The memory is unknown
    if the kernel lacks its controller, as on a Raspberry Pi."""

    cpu_ns: int
    memory_bytes: int | None


class ContainerUsage:
    """Reads cgroups if the engine runs on this machine, and otherwise asks the engine."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._groups: dict[str, dict[str, Path]] = {}
        self._before: dict[str, tuple[int, int]] = {}

    def forget(self, id: str) -> None:
        self._groups.pop(id, None)
        self._before.pop(id, None)

    def read(self, ids: tuple[str, ...]) -> dict[str, ReplicaUsage]:
        usages = {}
        for id in ids:
            sample = self._sample(id)
            if sample is None:
                self.forget(id)
                continue
            now_ns = time.monotonic_ns()
            then_ns, cpu_ns = self._before.get(id, (now_ns, sample.cpu_ns))
            self._before[id] = now_ns, sample.cpu_ns
            share = (sample.cpu_ns - cpu_ns) / (now_ns - then_ns) if now_ns > then_ns else 0.0
            memory_mib = None if sample.memory_bytes is None else sample.memory_bytes / _MIB
            usages[id] = ReplicaUsage(cpu_milli=1000 * max(share, 0.0), memory_mib=memory_mib)
        return usages

    def measure_memory(self, ids: tuple[str, ...]) -> MemoryUse:
        """See `Runtime.measure_memory`. Nothing is known about an engine on another machine."""
        if self._api.is_remote:
            return MemoryUse()
        running = [id for id in ids if self._sample(id) is not None]
        known = self._groups.copy()  # Other workers change it.
        groups = {id: group for id, own in known.items() if (group := own.get("memory") or own.get(""))}
        used_mib = {id: read_used_mib(groups[id]) for id in running if id in groups}
        return MemoryUse(free_mib=read_free_mib(groups.values()), used_mib=used_mib)

    def explain_kill(self, id: str) -> OutOfMemory:
        """Determine whether a killed container hit its own memory limit, or the host ran out of memory. The engine does
        not say, and the container's cgroup is gone."""
        with refusing(self._api) as client:
            limit_mib = (client.inspect_container(id)["HostConfig"].get("Memory") or 0) // _MIB
        # Had it reached its limit, at least that much would be free now.
        free_mib = self.measure_memory(()).free_mib
        return OutOfMemory(of_host=not limit_mib or (free_mib is not None and free_mib < limit_mib))

    def _sample(self, id: str) -> _Sample | None:
        try:
            if id not in self._groups:
                with self._api.client() as client:
                    self._groups[id] = _groups_of(id, client.inspect_container(id)["State"]["Pid"])
            if groups := self._groups[id]:
                return _measured(groups)
            with self._api.client() as client:
                return _sample_of(client.stats(id, stream=False, one_shot=True))
        except EngineFailure, OSError, KeyError, ValueError:
            return None


def _groups_of(id: str, pid: int) -> dict[str, Path]:
    """Return the container's cgroups by controller. In cgroup v2, the controller's name is empty. The result is empty
    if they cannot be read here."""
    lines = read_or_empty(f"/proc/{pid}/cgroup").splitlines()
    groups = {controller: _CGROUPS / controller / group for controller, group in _names_of(id, lines).items()}
    of_cpu = groups.get("cpuacct") or groups.get("")
    return groups if of_cpu and of_cpu.is_dir() else {}


def _names_of(id: str, lines: list[str]) -> dict[str, str]:
    """Find the container's cgroups from the cgroups of its first process. That process may have moved to a nested
    cgroup, as systemd and `docker:dind` do."""
    found: dict[str, str] = {}
    for line in lines:
        _, controllers, path = line.split(":", 2)
        before, is_named, below = path.partition(id)
        if is_named:
            group = before + id + below.partition("/")[0]
            found |= dict.fromkeys(controllers.split(","), group.lstrip("/"))
    return found


def _measured(groups: dict[str, Path]) -> _Sample:
    if "cpuacct" in groups:
        cpu_ns = int(_read_file(groups["cpuacct"], "cpuacct.usage"))
        return _Sample(cpu_ns, _read_memory(groups.get("memory"), "memory.usage_in_bytes", b"total_inactive_file"))
    cpu_us = _read_entry(groups[""], "cpu.stat", b"usage_usec")
    return _Sample(cpu_us * 1000, _read_memory(groups[""], "memory.current", b"inactive_file"))


def _read_memory(group: Path | None, file: str, releasable: bytes) -> int | None:
    if group is None:
        return None
    try:
        return int(_read_file(group, file)) - _read_entry(group, "memory.stat", releasable)
    except FileNotFoundError:
        return None


def _read_file(group: Path, file: str) -> bytes:
    """Read without buffers and decoding, which would cost more than the kernel's work."""
    opened = os.open(f"{group}/{file}", os.O_RDONLY)
    try:
        return os.read(opened, 65_536)
    finally:
        os.close(opened)


def _read_entry(group: Path, file: str, name: bytes) -> int:
    text = b"\n" + _read_file(group, file)
    return int(text.partition(b"\n%s " % name)[2].partition(b"\n")[0])


def _sample_of(stats: dict[str, Any]) -> _Sample | None:
    memory = stats.get("memory_stats") or {}
    details = memory.get("stats") or {}
    inactive = details.get("total_inactive_file", details.get("inactive_file", 0))
    cpu_ns = stats["cpu_stats"]["cpu_usage"]["total_usage"]
    if not cpu_ns and "usage" not in memory:  # The container has ended.
        return None
    return _Sample(cpu_ns, memory["usage"] - inactive if "usage" in memory else None)
