"""With a watcher, the rounds of a local copy only examine what may have changed, and still miss nothing."""

import mmap
import os
import random
import shutil
import socket
from collections.abc import Iterator
from contextlib import suppress
from io import BytesIO
from multiprocessing import get_context
from pathlib import Path
from types import SimpleNamespace

import pytest
from restic_case import RESTIC
from restic_volume import Volume, describe_tree

from raftyard.actors.programs.mirror.copy_sender import CopySender
from raftyard.actors.programs.mirror.large_files import LARGE
from raftyard.actors.programs.mirror.local_copy import MIN_WATCHED
from raftyard.actors.programs.mirror.receiver import Receiver
from raftyard.actors.programs.mirror.watcher import ask_for_changes, serve_changes
from raftyard.actors.runtimes.restic import local_copy
from raftyard.actors.runtimes.restic.local_copy import LocalCopy

pytestmark = [pytest.mark.engines, pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")]
FIRST_SEED = int(os.environ.get("RAFTYARD_SEED", "0"))
NAMES = ("a", "b", "c", os.fsdecode(b"\xff\n"))


class Copy:
    """A directory, its local copy, and the watcher."""

    def __init__(self, folder: Path) -> None:
        self.source, self.copy, self._address = folder / "source", folder / "copy", f"\0{folder}"[:100]
        self.source.mkdir()
        self.copy.mkdir()
        self._state = b""
        self._placeholders: dict[tuple[int, int], bytes] = {}
        """What restic would take from the last backup, by the inode and the change time in the copy."""
        self.watcher = None

    def begin(self) -> None:
        self._run(lambda sender: sender.send_placeholders(SimpleNamespace(has_file=lambda *_: True)))
        for file in filter(is_regular, self.copy.rglob("*")):
            self._placeholders[identify(file)] = (self.source / file.relative_to(self.copy)).read_bytes()
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(self._address)
            listener.listen()
            self.watcher = get_context("fork").Process(target=serve_changes, args=(str(self.source), listener))
            self.watcher.start()

    def run_round(self, *, is_paused: bool = False) -> CopySender:
        changes = ask_for_changes(self._address, is_last=is_paused)
        return self._run(lambda sender: sender.send_changes(changes, is_paused=is_paused))

    def finish(self) -> int:
        """Run the last round, check the copy, and return how many names that round has examined."""
        sender = self.run_round(is_paused=True)
        copied = describe_tree(self.copy)
        placeholders = [name for name in copied if identify(self.copy / name) in self._placeholders]
        for name in placeholders:
            copied[name] = self._placeholders[identify(self.copy / name)], *copied[name][1:]
        assert copied == describe_tree(self.source)
        assert sender.count_placeholders() == len(placeholders)
        return sender.examined_count

    def _run(self, send) -> CopySender:
        records = BytesIO()
        sender = CopySender(str(self.source), str(self.copy), records.write)
        if self._state:
            sender.load_state(self._state)
        send(sender)
        self._state = sender.dump_state()
        records.seek(0)
        Receiver(str(self.copy), records.read).write_round()
        return sender


def is_regular(path: Path) -> bool:
    return path.is_file() and not path.is_symlink()


def identify(path: Path) -> tuple[int, int]:
    return path.lstat().st_ino, path.lstat().st_ctime_ns


@pytest.fixture
def copy(tmp_path: Path) -> Iterator[Copy]:
    if os.geteuid():
        pytest.skip("needs root")
    made = Copy(tmp_path)
    yield made
    made.watcher.kill()
    made.watcher.join()


def add_uploads(folder: Path, count: int) -> None:
    for number in range(count):
        (folder / str(number % 10)).mkdir(exist_ok=True)
        (folder / str(number % 10) / str(number)).write_text("a photo")


def change_something(root: Path, rng: random.Random) -> None:
    def choose_path() -> Path:
        return root.joinpath(*rng.choices(NAMES, k=rng.randint(1, 3)))

    def write(mode: str) -> None:
        with path.open(mode) as file:
            file.seek(rng.choice((0, 0, 0, LARGE)))
            file.write(rng.randbytes(10))

    path, other = choose_path(), choose_path()
    changes = [
        *[lambda: write("wb"), lambda: write("r+b"), lambda: path.mkdir(parents=True)] * 3,
        *[lambda: path.rename(other)] * 3,
        lambda: os.link(path, other, follow_symlinks=False),
        lambda: os.truncate(path, 3),
        lambda: path.chmod(rng.choice((0o700, 0o755))),
        lambda: os.setxattr(path, "user.tag", rng.randbytes(2)),
        lambda: path.symlink_to("/nowhere/at/all"),
        lambda: shutil.rmtree(path),
        path.unlink,
    ]
    with suppress(OSError):
        rng.choice(changes)()


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 12))
def test_the_copy_is_equal_after_any_changes_between_its_rounds(copy: Copy, seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(150):
        change_something(copy.source, rng)
    copy.begin()
    for _ in range(6):
        copy.run_round()
        for _ in range(rng.choice((3, 30))):
            change_something(copy.source, rng)
    copy.finish()


def test_the_pause_only_examines_what_was_used(copy: Copy) -> None:
    add_uploads(copy.source, 100)
    copy.begin()
    assert copy.run_round().examined_count == 110
    (copy.source / "1/1").read_text()
    (copy.source / "1/new").write_text("another photo")
    (copy.source.parent / "elsewhere").write_text("not in the volume")
    assert copy.finish() == 3


@pytest.mark.parametrize("rounds_before", [0, 1, 3])
def test_a_write_to_mapped_memory_is_copied_although_it_has_no_event(copy: Copy, rounds_before: int) -> None:
    add_uploads(copy.source, 10)
    copy.begin()
    for _ in range(rounds_before):
        copy.run_round()
    with (copy.source / "1/1").open("r+b") as file:
        memory = mmap.mmap(file.fileno(), 0, trackfd=False)
    with memory:
        for _ in range(3 - rounds_before):
            copy.run_round()
        memory[:1] = b"A"
        assert copy.finish() == 2


def test_without_its_watcher_the_pause_examines_everything(copy: Copy) -> None:
    add_uploads(copy.source, 10)
    copy.begin()
    copy.run_round()
    (copy.source / "1/1").write_text("changed")
    copy.watcher.kill()
    copy.watcher.join()
    assert copy.finish() == 20


@pytest.mark.release("long-engine-tests")
@pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")
@pytest.mark.parametrize("can_watch", [True, False])
def test_many_files_are_only_paused_for_if_they_can_be_watched(volume: Volume, monkeypatch, can_watch: bool) -> None:
    def prepare_and_write(copy: LocalCopy) -> None:
        prepare(copy)
        (volume.data / "1/1").write_text("changed")

    add_uploads(volume.data, MIN_WATCHED)
    prepare = LocalCopy.prepare
    monkeypatch.setattr(LocalCopy, "prepare", prepare_and_write)
    monkeypatch.setattr(local_copy, "MAX_EXAMINED", 100)
    if not can_watch:
        volume.instead("*' watch '*", 'rm "$PRIVATE/watch-0"; exit 1', "unshare")

    made = volume.run("backup", may_pause=True)[-1]

    reason = "" if can_watch else "the pause would have to examine 10,011 files"
    assert (made.no_copy_reason, made.is_unpaused) == (reason, not can_watch)
    assert volume.read_backup(made.id) == describe_tree(volume.data)
