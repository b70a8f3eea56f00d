"""Finds the disks of this machine that are nearly full, and what uses them."""

from collections.abc import Callable, Sequence
from pathlib import Path

from ..storage.disk_space import Disk, disk_of, size_mib
from .interface import FullDisk


def full_disks(
    data: Path,
    engine: Sequence[Disk] = (),
    uses: Callable[[Disk], tuple[tuple[str, int], ...]] = lambda _: (),
    *,
    with_uses: bool = True,
) -> tuple[FullDisk, ...]:
    """List the disks that are nearly full.

    data: Raftyard's data directory, or the hidden one in it that belongs to runtimes. engine: the disks of the
    container engine. uses: what the engine stores on one of them, which is only determined for a disk that is nearly
    full, and `with_uses`.
    """
    data = data.parent if data.name.startswith(".") else data
    own = disk_of(data)
    by_device: dict[int, FullDisk] = {}
    for disk in (*engine, own):
        if disk is None or not disk.is_nearly_full or disk.device in by_device:
            continue
        used = uses(disk) if with_uses and disk in engine else ()
        if with_uses and own is not None and disk.device == own.device:
            used = (*used, ("Raftyard's data", size_mib(data)))
        by_device[disk.device] = FullDisk(path=disk.path, free_mib=disk.free_mib, total_mib=disk.total_mib, uses=used)
    return tuple(by_device.values())
