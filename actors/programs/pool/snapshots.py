"""Takes, sends and receives the snapshots of a pool. Only complete ones are ever in `snapshots/`."""

import fcntl
import struct
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen
from threading import Lock
from typing import NamedTuple

from ..mirror.frames import CHUNK
from .system import (
    Refused,
    delete_with_subvolumes,
    failure_of,
    list_names,
    opened,
    read_ioctl,
    run,
    sync_file_system,
)

_TREE = "tree"
"""The name of a snapshot's subvolume inside its directory. A read-only subvolume cannot be moved, but the directory
can."""
_STREAM_HEAD_SIZE, _COMMAND = 17, struct.Struct("<IHI")
_END = _COMMAND.pack(0, 21, 0x9DC96C50)
"""The last command of every stream: its length, number and checksum."""
_GET_INFO, _GET_FLAGS, _SET_FLAGS, _SET_RECEIVED = 0x81F8943C, 0x80089419, 0x4008941A, 0xC0C89425
_INFO = struct.Struct("=280xQ8x16s16s16sQQ144x")
_RECEIVED = struct.Struct("=16sQ176x")
_WRITABLE, _READ_ONLY = struct.pack("=Q", 0), struct.pack("=Q", 2)


class _Info(NamedTuple):
    """Fields of `struct btrfs_ioctl_get_subvol_info_args`, as of the last committed transaction."""

    generation: int
    """The last transaction that wrote any block of the subvolume's tree."""
    uuid: bytes
    parent_uuid: bytes
    received_uuid: bytes
    ctransid: int
    otransid: int
    """The transaction that created it."""


def _read_info(subvolume: Path) -> _Info:
    with opened(subvolume) as descriptor:
        return _Info(*_INFO.unpack(read_ioctl(descriptor, _GET_INFO, _INFO.size)))


class Snapshots:
    """The snapshots of the pool at `mount`. Several threads can use them."""

    def __init__(self, mount: Path) -> None:
        self._folder = mount / "snapshots"
        self._work = mount / "work"
        self._lock = Lock()
        self._senders: dict[Popen[bytes], tuple[str, str]] = {}
        self._unused_since_s: dict[str, float] = {}

    def recover(self) -> None:
        """Clean up after an earlier start of this program."""
        for folder in (self._folder, self._work):
            folder.mkdir(exist_ok=True)
        for name in list_names(self._work):
            delete_with_subvolumes(self._work / name)
        self.delete(sorted({*list_names(self._folder)} - {*self.names()}))
        self._mark_as_received()

    def names(self) -> list[str]:
        return [name for name in list_names(self._folder) if (self._folder / name / _TREE).exists()]

    def list_unused(self, duration_s: float) -> list[str]:
        """List the snapshots that no transfer has needed for this long, counted from the first call that saw them."""
        now_s = time.monotonic()
        with self._lock:
            needed = {name for names in self._senders.copy().values() for name in names}
            unused = [name for name in self.names() if name not in needed]
            self._unused_since_s = {name: self._unused_since_s.get(name, now_s) for name in unused}
            return [name for name in unused if now_s - self._unused_since_s[name] >= duration_s]

    def find(self, name: str) -> Path:
        tree = self._folder / name / _TREE
        if not tree.exists():
            raise Refused(f"the pool has no snapshot {name}")
        return tree

    @contextmanager
    def scratch_tree(self) -> Iterator[Path]:
        """Yield the path for a subvolume, which is deleted unless it has been moved away."""
        folder = Path(tempfile.mkdtemp(dir=self._work))
        try:
            yield folder / _TREE
        finally:
            delete_with_subvolumes(folder)

    def take(self, live: Path, name: str) -> None:
        tree = self._folder / name / _TREE
        with self._lock:
            if not tree.exists():
                tree.parent.mkdir(exist_ok=True)
                run("btrfs", "subvolume", "snapshot", "-r", live, tree)

    def delete(self, names: Iterable[str]) -> None:
        with self._lock:
            for name in names:
                self._end_senders(name)
                delete_with_subvolumes(self._folder / name)

    def send(self, name: str, base: str, write: Callable[[bytes], None]) -> None:
        with self._lock:
            words = ["btrfs", "-q", "send", *(("-p", str(self.find(base))) if base else ()), str(self.find(name))]
            sender = Popen(words, stdout=PIPE, stderr=PIPE)
            self._senders[sender] = name, base
            self._unused_since_s.pop(name, None)
            self._unused_since_s.pop(base, None)
        with sender:
            assert sender.stdout and sender.stderr
            try:
                while chunk := sender.stdout.read(CHUNK):
                    write(chunk)
                if sender.wait():
                    raise failure_of("btrfs send", sender.stderr.read())
            finally:
                sender.kill()
                sender.wait()
                del self._senders[sender]

    def receive(self, name: str, chunks: Iterable[bytes]) -> None:
        self._mark_as_received()
        with self.scratch_tree() as tree:
            _apply_stream(tree.parent, chunks)
            sync_file_system(tree)  # `btrfs receive` does not wait for the data.
            with self._lock:
                if name not in self.names():
                    tree.parent.rename(self._folder / name)
                sync_file_system(self._folder)

    def is_current(self, live: Path, name: str) -> bool:
        """Check that nothing has been written to the live data since this snapshot was taken of it."""
        with self._lock:
            if name not in self.names():
                return False
            snapshot = _read_info(self.find(name))
        info = _read_info(live)
        if info.uuid != snapshot.parent_uuid or info.generation > snapshot.otransid:
            return False
        sync_file_system(live)
        return _read_info(live).generation == info.generation

    def has_changed(self, live: Path, name: str) -> bool:
        """Compare the live data with any snapshot, which is slower than `is_current`. If in doubt, report a change."""
        if name not in self.names():
            return True
        with self.scratch_tree() as tree:
            run("btrfs", "subvolume", "snapshot", "-r", live, tree)
            words = ["btrfs", "-q", "send", "--no-data", "-p", str(self.find(name)), str(tree)]
            with Popen(words, stdout=PIPE, stderr=DEVNULL) as sender:
                assert sender.stdout
                commands = sender.stdout.read(CHUNK)[_STREAM_HEAD_SIZE:]
                sender.kill()
        # The first command only names the two snapshots.
        return len(commands) < _COMMAND.size or commands[_COMMAND.size + _COMMAND.unpack_from(commands)[0] :] != _END

    def _end_senders(self, name: str) -> None:
        for sender, names in self._senders.copy().items():
            if name in names:
                sender.kill()
                sender.wait()

    def _mark_as_received(self) -> None:
        """Mark this host's own snapshots as received, so that they can be bases for what its successor sends back.
        Until 2024, btrfs-progs found shared blocks only by `received_uuid`
        (https://github.com/kdave/btrfs-progs/issues/606)."""
        with self._lock:
            for name in self.names():
                info = _read_info(self.find(name))
                with opened(self.find(name)) as tree:
                    try:
                        if not any(info.received_uuid):
                            self._end_senders(name)
                            fcntl.ioctl(tree, _SET_FLAGS, _WRITABLE)
                            fcntl.ioctl(tree, _SET_RECEIVED, _RECEIVED.pack(info.uuid, info.ctransid))
                    finally:
                        if read_ioctl(tree, _GET_FLAGS, len(_READ_ONLY)) != _READ_ONLY:
                            fcntl.ioctl(tree, _SET_FLAGS, _READ_ONLY)


def _apply_stream(folder: Path, chunks: Iterable[bytes]) -> None:
    tail = b""
    with tempfile.TemporaryFile(dir="/run") as errors:
        receiver = Popen(["btrfs", "-q", "receive", "-e", folder], stdin=PIPE, stdout=DEVNULL, stderr=errors)
        with suppress(BrokenPipeError), receiver:
            assert receiver.stdin
            for chunk in chunks:
                receiver.stdin.write(chunk)
                tail = (tail + chunk[-len(_END) :])[-len(_END) :]
        if receiver.wait():
            errors.seek(0)
            raise failure_of("btrfs receive", errors.read())
    if tail != _END:
        raise Refused("the copy is incomplete")
