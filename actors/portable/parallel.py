"""How many processes this machine can keep busy, and a pool of them."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from math import ceil, inf
from pathlib import Path
lazy import multiprocessing
lazy from concurrent.futures import Executor, ProcessPoolExecutor

from .files import read_or_empty
from .machine import IS_LINUX, IS_WINDOWS
from .signals import children_ignore_ctrl_c

MAX_WINDOWS_PROCESSES = 61
"""The largest pool that ProcessPoolExecutor allows on Windows."""


def count_workers(root: Path = Path("/")) -> int:
    """Count how many more processes like this one the machine has processors and memory for, but at least one. The
    limits of a container are respected. `root` is the directory that contains `proc` and `sys`."""
    processors = os.process_cpu_count() or 1
    if IS_LINUX:
        own = _read_field(root / "proc/self/status", "VmRSS:", 1.0) * 1024
        free = min((_read_field(root / "proc/meminfo", "MemAvailable:", inf) * 1024, *_list_free_bytes(root)))
        limit = min(_list_processor_quotas(root), default=inf)
    else:
        psutil = import_module("psutil")
        own = psutil.Process().memory_info().rss
        free = psutil.virtual_memory().available
        limit = MAX_WINDOWS_PROCESSES if IS_WINDOWS else inf
    return max(1, int(min(ceil(min(processors, limit)), free / (2 * own))))  # Each may grow to twice this size.


def _list_processor_quotas(root: Path) -> Iterator[float]:
    for group in _list_cgroups(root, "cpu"):
        match _read_words(group / "cpu.max", group / "cpu.cfs_quota_us", group / "cpu.cfs_period_us"):
            case [quota, period] if quota.isdecimal():
                yield int(quota) / int(period)


def _list_free_bytes(root: Path) -> Iterator[float]:
    for group in _list_cgroups(root, "memory"):
        names = "memory.max", "memory.current", "memory.limit_in_bytes", "memory.usage_in_bytes"
        match _read_words(*[group / name for name in names]):
            case [limit, used] if limit.isdecimal():
                yield int(limit) - int(used) + _read_field(group / "memory.stat", "inactive_file", 0.0)


def _list_cgroups(root: Path, controller: str) -> Iterator[Path]:
    """Yield the folders of this process's cgroup and of all above it, in versions 1 and 2."""
    for line in read_or_empty(root / "proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            top = root / "sys/fs/cgroup" / (controllers and controller)
            own = Path(path.lstrip("/"))
            yield from (top / folder for folder in (own, *own.parents))


def _read_field(file: Path, name: str, default: float) -> float:
    words = _read_words(file)
    return int(words[words.index(name) + 1]) if name in words else default


def _read_words(*files: Path) -> list[str]:
    return [word for file in files for word in read_or_empty(file).split()]


@contextmanager
def start_pool(count: int) -> Iterator[Executor]:
    """Start a pool of processes. They end immediately at the end of this block, even if they are still busy."""
    others = set(multiprocessing.active_children())
    # Started instead of forked: a fork of a process with threads may wait for a lock forever.
    pool = ProcessPoolExecutor(count, mp_context=multiprocessing.get_context("spawn"))
    try:
        # A terminal sends Ctrl-C to all processes of the command, but only this one should handle it and end the
        # others.
        with children_ignore_ctrl_c():
            for _ in range(count):
                pool.submit(int)
        yield pool
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        for process in set(multiprocessing.active_children()) - others:
            process.terminate()
        pool.shutdown()
