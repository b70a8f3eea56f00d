"""Copies of directories are equal to their originals after each round, whatever services do in between."""

import os
import random
import shutil
import stat
import time
from collections.abc import Callable
from io import BytesIO
from pathlib import Path

import pytest

from raftyard.actors.programs.mirror.journal import remove
from raftyard.actors.programs.mirror.large_files import BLOCK, LARGE, MIN_SHARED, LargeFiles
from raftyard.actors.programs.mirror.last_backup import read_listing
from raftyard.actors.programs.mirror.receiver import NoRoom, Receiver
from raftyard.actors.programs.mirror.records import SIZE
from raftyard.actors.programs.mirror.sender import Sender

IS_ROOT = os.geteuid() == 0


class Pair:
    """A directory and its copy. `later_s`: by how much the sender's clock is ahead, for which files are old then."""

    def __init__(self, folder: Path, later_s: int = 0) -> None:
        self._probe = folder / "probe"
        self.original, self.copy = folder / "original", folder / "copy"
        for made in (self.original, self.copy):
            made.mkdir()
        self._sent = BytesIO()
        self._sender = Sender(str(self.original), self._sent.write, lambda: time.time_ns() + later_s * 1_000_000_000)
        self._receiver = Receiver(str(self.copy), self._sent.read)

    def round(self) -> int:
        """Copy what has changed, and return the number of bytes that this took."""
        self._sent.seek(0)
        self._sent.truncate()
        self._sender.send()
        size = self._sent.tell()
        self._sent.seek(0)
        self._receiver.receive()
        assert described(self.copy) == described(self.original)
        self._wait_for_tick()
        return size

    def during_round(self, change: Callable[[], None]) -> None:
        """Copy while a service changes something as soon as the first data has been read."""
        write = self._sender._large._write

        def change_once(data: bytes | memoryview) -> None:
            write(data)
            if data[:1] == b"p":
                self._sender._large._write = write
                change()

        self._sender._large._write = change_once
        self._sent.seek(0)
        self._sent.truncate()
        self._sender.send()
        self._sent.seek(0)
        self._receiver.receive()

    def _wait_for_tick(self) -> None:
        """Two changes within one tick of the file system's clock have the same time."""
        self._probe.touch()
        first_ns = self._probe.stat().st_ctime_ns
        while self._probe.stat().st_ctime_ns == first_ns:
            self._probe.touch()


@pytest.fixture(params=[0, 10], ids=["new files", "old files"])
def pair(tmp_path: Path, request: pytest.FixtureRequest) -> Pair:
    return Pair(tmp_path, request.param)


def described(folder: Path) -> dict[str, object]:
    """Everything that a program can find out about the contents of a directory."""
    found: dict[str, object] = {}
    links: dict[int, str] = {}
    for path in sorted([folder, *folder.rglob("*")]):
        name, state = str(path.relative_to(folder)), path.lstat()
        content: object = None
        if stat.S_ISREG(state.st_mode):
            content = path.read_bytes()
        elif stat.S_ISLNK(state.st_mode):
            content = os.readlink(path)
        names = os.listxattr(path, follow_symlinks=False)
        attributes = {one: os.getxattr(path, one, follow_symlinks=False) for one in names}
        same = None if path.is_dir() and not path.is_symlink() else links.setdefault(state.st_ino, name)
        owner = state.st_uid, state.st_gid, state.st_rdev
        found[name] = state.st_mode, owner, state.st_mtime_ns, attributes, same, content
    return found


def test_all_kinds_of_files_keep_their_attributes(pair: Pair) -> None:
    at = pair.original
    (at / "folder").mkdir(mode=0o2750)
    (at / "file").write_bytes(b"text")
    (at / "file").chmod(0o4711)
    os.link(at / "file", at / "folder" / "same")
    os.symlink("/nowhere", at / "link")
    os.mkfifo(at / "pipe", 0o620)
    os.mknod(at / "socket", stat.S_IFSOCK | 0o600)
    (at / os.fsdecode(b"not \xff UTF-8\n")).touch()
    os.utime(at / "file", ns=(1, 987654321))
    os.setxattr(at / "file", "user.colour", b"blue")
    os.setxattr(at / "folder", "user.size", b"\0")
    if IS_ROOT:
        os.chown(at / "folder", 1234, 5678)
        os.chown(at / "link", 12, 34, follow_symlinks=False)
        os.mknod(at / "zero", stat.S_IFCHR | 0o666, os.makedev(1, 5))
    pair.round()
    os.removexattr(at / "file", "user.colour")
    os.chmod(at / "folder", 0o700)
    pair.round()


def replace_folder_by_file(at: Path) -> None:
    shutil.rmtree(at / "a")
    (at / "a").write_text("a file now")


def replace_file_by_folder(at: Path) -> None:
    (at / "b").unlink()
    (at / "b").mkdir()
    (at / "b" / "inner").touch()


def exchange_folders(at: Path) -> None:
    (at / "a").rename(at / "x")
    (at / "c").rename(at / "a")
    (at / "x").rename(at / "c")


def separate_links(at: Path) -> None:
    (at / "a" / "link").unlink()
    (at / "a" / "link").write_text("other")


def rename_folder_with_link(at: Path) -> None:
    (at / "a").rename(at / "z")


def replace_folder_by_link(at: Path) -> None:
    shutil.rmtree(at / "a")
    os.symlink("c", at / "a")


@pytest.mark.parametrize(
    "change",
    [
        replace_folder_by_file,
        replace_file_by_folder,
        exchange_folders,
        separate_links,
        rename_folder_with_link,
        replace_folder_by_link,
    ],
)
def test_what_takes_the_name_of_something_else_replaces_it(pair: Pair, change: Callable[[Path], None]) -> None:
    at = pair.original
    for name in ("a/one", "a/deep/two", "b", "c/one", "c/three"):
        (at / name).parent.mkdir(parents=True, exist_ok=True)
        (at / name).write_text(name)
    os.link(at / "b", at / "a" / "link")
    pair.round()
    change(at)
    pair.round()


@pytest.mark.slow
def test_of_large_files_only_the_parts_that_have_changed_are_sent_again(pair: Pair) -> None:
    file = pair.original / "database"
    file.write_bytes(random.Random(1).randbytes(3 * LARGE))
    assert pair.round() > 3 * LARGE
    with file.open("r+b") as writing:
        writing.seek(LARGE + 5)
        writing.write(b"changed")
        writing.truncate(3 * LARGE - 7)
    assert pair.round() < 3 * BLOCK
    os.truncate(file, LARGE + 1)
    os.truncate(file, 2 * LARGE)
    assert pair.round() < 2 * BLOCK


def test_a_copy_that_does_not_fit_is_refused_before_it_begins(tmp_path: Path) -> None:
    (tmp_path / "data").write_bytes(bytes(5000))
    os.link(tmp_path / "data", tmp_path / "link")
    assert Sender(str(tmp_path), bytearray().extend).size() == 8192
    told = BytesIO(b"#" + SIZE.pack(1 << 60))
    with pytest.raises(NoRoom, match=r"needs 1099511628032 MiB, and its disk has \d+ MiB free$"):
        Receiver(str(tmp_path), told.read).receive()


@pytest.mark.slow
def test_holes_are_not_sent(pair: Pair) -> None:
    file = pair.original / "disk"
    with file.open("wb") as writing:
        writing.seek(20 * LARGE)
        writing.write(b"end")
    assert pair.round() < 2 * BLOCK
    assert (pair.copy / "disk").stat().st_blocks * 512 < 2 * BLOCK


@pytest.mark.slow
def test_after_any_changes_the_copy_is_equal(pair: Pair) -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "7"))
    print(f"RAFTYARD_SEED={seed}")
    random_ = random.Random(seed)
    for _ in range(12):
        for _ in range(random_.randrange(25)):
            change_something(pair.original, random_)
        pair.round()


def change_something(root: Path, random_: random.Random) -> None:
    folders = [root, *[path for path in sorted(root.rglob("*")) if path.is_dir() and not path.is_symlink()]]
    files = [path for path in sorted(root.rglob("*")) if path.is_file() and not path.is_symlink()]
    new = random_.choice(folders) / random_.choice("abcdef")
    match random_.randrange(9):
        case 0 | 1 if not new.exists():
            new.write_bytes(random_.randbytes(random_.choice((0, 10, 5000, LARGE + 3))))
        case 2 if not new.exists():
            new.mkdir()
        case 3 if files and not new.exists():
            os.link(random_.choice(files), new)
        case 4 if files:
            random_.choice(files).unlink()
        case 5 if len(folders) > 3:
            shutil.rmtree(random_.choice(folders[1:]))
        case 6 if len(folders) > 1 and not new.exists():
            moved = random_.choice(folders[1:])
            if moved not in new.parents:
                moved.rename(new)
        case 7 if files and not new.exists():
            random_.choice(files).rename(new)
        case 8 if files:
            with random_.choice(files).open("r+b") as file:
                file.seek(random_.randrange(2 * LARGE))
                file.write(b"changed")


@pytest.mark.slow
def test_files_that_have_not_changed_are_not_sent_again(tmp_path: Path) -> None:
    pair = Pair(tmp_path, later_s=10)
    for number in range(100):
        (pair.original / str(number)).write_bytes(bytes(1000))
    assert pair.round() > 100_000
    (pair.original / "5").write_bytes(bytes(1001))
    assert 1001 < pair.round() < 1200


@pytest.mark.slow
def test_a_large_file_may_become_shorter_while_it_is_sent(pair: Pair) -> None:
    """What the copy still has beyond its new end must not come back when the file grows again."""
    large = pair.original / "large"
    large.write_bytes(os.urandom(8 * LARGE))
    pair.round()
    with large.open("r+b") as file:
        file.write(b"changed")
    pair.during_round(lambda: os.truncate(large, LARGE))
    os.truncate(large, 8 * LARGE)
    pair.round()


def test_the_change_times_of_a_released_backup_are_read(tmp_path, monkeypatch) -> None:
    """This is how `restic ls --json` shows a backup that was made from a local copy."""
    (tmp_path / "listing").write_text(
        '{"paths":["/data"],"tags":["raftyard","copied"],"struct_type":"snapshot"}\n'
        '{"type":"file","path":"/data/a/b","size":3,"mtime":"1970-01-01T01:00:01.5+01:00",'
        '"atime":"1970-01-01T00:00:02.000000007Z","ctime":"1970-01-01T00:00:09Z","struct_type":"node"}\n'
    )
    monkeypatch.chdir(tmp_path)
    assert [*read_listing()] == [(("/data/a/b", 3, 1_500_000_000), 2_000_000_007)]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@pytest.mark.parametrize("children_fail", [False, True])
def test_several_processes_find_the_same_changes_as_one(tmp_path: Path, monkeypatch, children_fail: bool) -> None:
    parent, read, own_reads = os.getpid(), os.preadv, []

    def read_or_fail(*arguments) -> int:
        if children_fail and os.getpid() != parent:
            raise OSError
        own_reads.append(arguments)
        return read(*arguments)

    def send_round(files: LargeFiles) -> None:
        own_reads.clear()
        files.begin()
        files.send(table.fileno(), "table", found, is_there=True)

    monkeypatch.setattr(os, "preadv", read_or_fail)
    alone, together = bytearray(), bytearray()
    one, several = LargeFiles(alone.extend), LargeFiles(together.extend, processes=3)
    end = 3 * BLOCK + MIN_SHARED + LARGE + 5
    with (tmp_path / "table").open("w+b", buffering=0) as table:
        os.pwrite(table.fileno(), os.urandom(end - 3 * BLOCK), 3 * BLOCK)
        for offset in (end, 4 * LARGE - 1, end + 2, end + LARGE, 0, 3 * BLOCK):
            os.pwrite(table.fileno(), b"a row", offset)
            found = os.fstat(table.fileno())
            send_round(one)
            send_round(several)
            assert (bytes(together) == bytes(alone), several.digests) == (True, one.digests)
    assert (len(own_reads) > MIN_SHARED // LARGE) == children_fail


def test_removing_a_directory_leaves_the_targets_of_its_links(tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside/file").touch()
    (tmp_path / "tree/inner").mkdir(parents=True)
    (tmp_path / "tree/inner/file").touch()
    for target in ("outside", "outside/file", "missing"):
        (tmp_path / "tree/inner" / f"to-{Path(target).name}").symlink_to(tmp_path / target)
    folder = os.open(tmp_path, os.O_RDONLY)
    try:
        remove("tree", folder)
    finally:
        os.close(folder)
    assert sorted(tmp_path.rglob("*")) == [tmp_path / "outside", tmp_path / "outside/file"]
