"""A forked process has neither the threads of a Live system nor the lock of its data folder, and is told so."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from raftyard.actors import Live, Replicated, SharedState, SystemClosed
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import DataFolder

# Python warns of a fork in a process with threads, which is what these tests are about.
pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")


def in_fork(act: Callable[[], object]) -> str:
    """What `act` returns or raises in a forked process."""
    source, target = os.pipe()
    child = os.fork()
    if not child:
        try:
            text = repr(act())
        except BaseException as error:
            text = f"{type(error).__name__}: {error} ({getattr(error, 'hint', '')})"
        os.write(target, text.encode())
        os._exit(0)
    os.close(target)
    with open(source) as answer:
        text = answer.read()
    os.waitpid(child, 0)
    return text


@pytest.mark.slow
def test_a_forked_process_that_uses_a_group_is_told_at_once(tmp_path: Path) -> None:
    with Live() as system, Replicated(system, "app", SharedState, data=tmp_path) as group:
        group.call(["set", "d", "a", 1], 60)
        for use in (lambda: group.read(["get", "d", "a"], 1e9), group.leader):
            assert in_fork(use).startswith("SystemClosed: this process was forked from the one"), "not a timeout"
        assert in_fork(lambda: (group.close(), system.close())) == "(None, None)"
        assert group.read(["get", "d", "a"], 60) == [1], "the original process continues"
    with pytest.raises(SystemClosed, match="has been closed"):
        group.leader()


def test_the_lock_of_a_folder_ends_with_its_owner_although_forked_processes_remain(tmp_path: Path) -> None:
    folder = DataFolder(tmp_path)
    folder.lock()
    source, target = os.pipe()
    has_begun, begins = os.pipe()
    child = os.fork()
    if not child:  # as a worker process, which ends once it notices that nobody needs it
        os.close(target)
        os.write(begins, b"x")
        os.read(source, 1)
        os._exit(0)
    os.read(has_begun, 1)
    with pytest.raises(StorageBroken, match=rf"in use by another raftyard \(process {os.getpid()}\)"):
        DataFolder(tmp_path).lock()
    folder.unlock()
    again = DataFolder(tmp_path)
    again.lock()
    again.unlock()
    for end in (target, source, has_begun, begins):
        os.close(end)
    os.waitpid(child, 0)
