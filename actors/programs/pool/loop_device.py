"""Attaches the file of a pool to a loop device, which detaches itself after its last unmount.

`losetup` would not find new devices, because a container has its own /dev, and could not hand a lock to the kernel.
"""

import errno
import fcntl
import os
import stat
import struct
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from .system import Refused, opened, read_ioctl

_NUMBERS = range(7000, 8000)
"""The device numbers to use. They are far from other programs' devices, because the discard limit that we set on a
device persists after it is detached."""
_GET_STATUS, _SET_CAPACITY, _CONFIGURE, _ADD, _REMOVE = 0x4C05, 0x4C07, 0x4C0A, 0x4C80, 0x4C81
_AUTOCLEAR, _DIRECT_IO = 4, 16
_CONFIG = struct.Struct("=II52xI240x")
"""The fields of `struct loop_config` that are used: the file, the block size and the flags."""
_STATUS = struct.Struct("=QQ216x")
"""The fields of `struct loop_info64` that are used: the device and the inode of the file."""
_DEVICES = Path("/sys/block")


@contextmanager
def attached(file: Path) -> Iterator[Path]:
    """Yield the device of a file. Two devices for one file would destroy it, so an existing one is used again."""
    with ExitStack() as held:
        device = _find_device(file, held) or _attach(file, held)
        # Otherwise, fstrim would give the reserved space away.
        (_DEVICES / device.name / "queue/discard_max_bytes").write_bytes(b"0")
        yield device


def update_capacity(device: Path) -> None:
    with opened(device) as descriptor:
        fcntl.ioctl(descriptor, _SET_CAPACITY)


def remove_device(device: Path) -> None:
    """Remove one of our devices, unless it is in use."""
    number = int(device.name.removeprefix("loop"))
    if number in _NUMBERS:
        with suppress(OSError):
            _control(_REMOVE, number)


def _find_device(file: Path, held: ExitStack) -> Path | None:
    status = file.stat()
    for name in os.listdir(_DEVICES):
        with suppress(OSError), ExitStack() as candidate:
            # The rest of the path depends on the container that has attached it.
            if (_DEVICES / name / "loop/backing_file").read_bytes().rstrip().endswith(os.fsencode(file.name)):
                device = _block_device(name)
                descriptor = candidate.enter_context(opened(device))
                if _STATUS.unpack(read_ioctl(descriptor, _GET_STATUS, _STATUS.size)) == (status.st_dev, status.st_ino):
                    held.push(candidate.pop_all())
                    return device
    return None


def _attach(file: Path, held: ExitStack) -> Path:
    backing = held.enter_context(opened(file, os.O_RDWR))
    try:
        # The device keeps the file open, and with it this lock.
        fcntl.flock(backing, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Refused(f"{file} is still in use; `losetup --list` shows its device") from None
    for number in _NUMBERS:
        with suppress(FileExistsError):
            _control(_ADD, number)
        try:
            with ExitStack() as candidate:
                device = _block_device(f"loop{number}")
                descriptor = candidate.enter_context(opened(device, os.O_RDWR))
                fcntl.ioctl(descriptor, _CONFIGURE, _CONFIG.pack(backing, 4096, _AUTOCLEAR | _DIRECT_IO))
                held.push(candidate.pop_all())
                return device
        except OSError as error:
            if error.errno not in (errno.EBUSY, errno.ENXIO, errno.ENOENT):
                raise
    raise Refused("no loop device is free")


def _control(request: int, number: int) -> None:
    with opened(_device_file("loop-control", stat.S_IFCHR, 10, 237)) as control:
        fcntl.ioctl(control, request, number)


def _block_device(name: str) -> Path:
    major, minor = (_DEVICES / name / "dev").read_bytes().split(b":")
    return _device_file(name, stat.S_IFBLK, int(major), int(minor))


def _device_file(name: str, kind: int, major: int, minor: int) -> Path:
    path = Path("/dev", name)
    with suppress(FileExistsError):
        os.mknod(path, kind | 0o600, os.makedev(major, minor))
    return path
