"""Makes the local copy from which restic backs up a volume. `runtimes/restic/local_copy.py` explains the steps.

`python -m mirror.local_copy STEP SOURCE COPY [SOURCE COPY...]` runs one step. Its working directory has the listing of
the last backup, and what the steps leave for each other. They all need the same PYTHONHASHSEED.
"""

from __future__ import annotations

import os
import socket
import sys
import time
from pathlib import Path
from typing import NamedTuple

from .copy_sender import CannotCopy, CopySender
from .last_backup import LastBackup, has_hidden_changes
from .receiver import NoRoom, Receiver
from .watcher import ask_for_changes, serve_changes

MIN_WATCHED = 10_000
"""Examining fewer files than this takes too little time to need a watcher."""
_START_TRIES, _AGAIN_S = 200, 0.05
_MIB = 1 << 20
_MIN_SPARE, _SPARE_SHARE = 256 * _MIB, 0.05
"""The part of its disk that a copy leaves free, because services keep writing in the meantime."""


class Tree(NamedTuple):
    """A directory and its copy."""

    number: int
    source: str
    copy: str

    @property
    def state(self) -> Path:
        """What a round leaves for the next one."""
        return Path(f"rounds-{self.number}")

    @property
    def watcher_request(self) -> Path:
        """It exists from the first round until a watcher listens, if the directory needs one."""
        return Path(f"watch-{self.number}")

    @property
    def watcher_address(self) -> str:
        return f"watcher-{self.number}"


def check_room(copy: str, needed_bytes: int = 0) -> None:
    """Raise NoRoom unless the disk of the copy can spare this much."""
    disk = os.statvfs(copy)
    needed_bytes += max(_MIN_SPARE, round(disk.f_blocks * disk.f_frsize * _SPARE_SHARE))
    free_bytes = disk.f_bavail * disk.f_frsize
    if needed_bytes > free_bytes:
        raise NoRoom(f"it needs {needed_bytes // _MIB} MiB of free disk space, and there are {free_bytes // _MIB} MiB")
    if disk.f_favail < disk.f_files * _SPARE_SHARE:
        raise NoRoom("the disk has too few free inodes")


def receive_round(copy: str, pipe: int) -> None:
    """Write what arrives to the copy, and keep watching the free space."""
    unchecked_bytes = 0
    with open(pipe, "rb", _MIB) as records:

        def read(count: int) -> bytes:
            nonlocal unchecked_bytes
            unchecked_bytes += count + 4096  # Even a short record can take a block of the disk.
            if unchecked_bytes > 16 * _MIB:
                check_room(copy)
                unchecked_bytes = 0
            data = records.read(count)
            if len(data) < count:
                raise EOFError
            return data

        Receiver(copy, read).write_round()


def copy_round(step: str, tree: Tree, last_backup: LastBackup | None) -> CopySender:
    """Run a round, and return its sender. A second process writes while this one reads."""
    reading, writing = os.pipe()
    if os.fork() == 0:
        os.close(writing)
        receive_round(tree.copy, reading)
        sys.exit()
    os.close(reading)
    with open(writing, "wb", _MIB) as records:
        sender = CopySender(tree.source, tree.copy, records.write)
        if last_backup is not None:
            sender.send_placeholders(last_backup)
        else:
            sender.load_state(tree.state.read_bytes())
            changes = ask_for_changes(tree.watcher_address, is_last=step == "paused")
            sender.send_changes(changes, is_paused=step == "paused")
    if os.wait()[1]:
        raise BrokenPipeError
    if step != "paused":
        tree.state.write_bytes(sender.dump_state())
    return sender


def begin_copies(trees: list[Tree]) -> list[CopySender]:
    """Run the first round, and request the watchers."""
    for tree in trees:
        os.makedirs(tree.copy, exist_ok=True)
        Receiver(tree.copy, sys.stdin.buffer.read).clear()
        check_room(tree.copy)
    last_backup = LastBackup()
    senders = [copy_round("placeholders", tree, last_backup) for tree in trees]
    for tree in trees:
        if senders[tree.number].examined_count >= MIN_WATCHED:
            tree.watcher_request.touch()
    return senders


def watch_trees(trees: list[Tree]) -> None:
    """Run a process for each requested watcher, until the last round has asked it."""
    requested = [tree for tree in trees if tree.watcher_request.exists()]
    for tree in requested:
        if os.fork() == 0:
            with socket.socket(socket.AF_UNIX) as listener:
                listener.bind(tree.watcher_address)
                listener.listen()
                tree.watcher_request.unlink()
                serve_changes(tree.source, listener)
            return
    for _ in requested:
        os.wait()


def await_watchers(trees: list[Tree]) -> None:
    for _ in range(_START_TRIES):
        if not any(tree.watcher_request.exists() for tree in trees):
            return
        time.sleep(_AGAIN_S)


def copy_trees(step: str, trees: list[Tree]) -> None:
    """Run a round of each tree. Prints how many placeholders the copies have, and how many names were examined."""
    if step == "early":
        await_watchers(trees)
    senders = begin_copies(trees) if step == "placeholders" else [copy_round(step, tree, None) for tree in trees]
    check_room(trees[0].copy, sum(sender.missing_bytes for sender in senders))
    placeholder_count = sum(sender.count_placeholders() for sender in senders)
    examined_count = sum(sender.examined_count for sender in senders)
    sys.stdout.write(f"{placeholder_count} {examined_count}")


def main(step: str, *paths: str) -> None:
    """Run one of the rounds `placeholders`, `early` and `paused`. The step `watch` runs beside the later rounds, and
    `compare` fails after hidden changes."""
    os.umask(0o077)
    trees = [Tree(number, *paths[2 * number : 2 * number + 2]) for number in range(len(paths) // 2)]
    if step == "compare":
        sys.exit(has_hidden_changes())
    try:
        if step == "watch":
            watch_trees(trees)
        else:
            copy_trees(step, trees)
    except (BrokenPipeError, EOFError):
        sys.exit(1)  # The other process has said why.
    except (CannotCopy, NoRoom, OSError, RecursionError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(*sys.argv[1:])
