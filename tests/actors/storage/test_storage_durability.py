"""What is reported as saved is on the disk: files with their content, and folders with the names in them."""

import fcntl
import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from raftyard.actors import Live, Replicated
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import Persist, StorageDone
from raftyard.actors.storage import durable_files, folder as folders
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.checked_file import write_checked
from raftyard.actors.storage.sqlite import MAX_ROWS, WAL_BYTES, SqliteStorage
from raftyard.cli.backups.files import CannotCopy, backup


class Counter:
    count = 0

    def apply(self, command: int) -> int:
        self.count += command
        return self.count

    def read(self, query: object) -> int:
        return self.count

    def snapshot(self) -> bytes:
        return str(self.count).encode()

    def restore(self, data: bytes) -> None:
        self.count = int(data)


def test_each_new_folder_is_synced_into_the_one_above(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: list[Path] = []
    monkeypatch.setattr(durable_files, "sync_folder", synced.append)
    folder = folders.DataFolder(tmp_path / "new" / "data")
    folder.lock()
    folder.unlock()
    assert synced == [tmp_path, tmp_path / "new"]


@pytest.mark.slow
def test_a_backup_and_its_folder_are_synced_before_it_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with (
        Live() as system,
        Replicated(system, "counter", Counter, data=tmp_path / "data", members=1) as counter,
    ):
        counter.call(1, timeout_s=20)
    synced: list[str] = []
    fsync, sync_folder = os.fsync, durable_files.sync_folder

    def note_file(handle: int) -> None:
        synced.append(os.readlink(f"/proc/self/fd/{handle}"))
        fsync(handle)

    def note_folder(folder: Path) -> None:
        assert (folder / "monday").exists()
        synced.append(str(folder))
        sync_folder(folder)

    monkeypatch.setattr(os, "fsync", note_file)
    monkeypatch.setattr(durable_files, "sync_folder", note_folder)
    backup(tmp_path / "data", tmp_path / "monday")
    ours = [name for name in dict.fromkeys(synced) if name.startswith(f"{tmp_path}/.monday") or name == str(tmp_path)]
    assert len(ours) == 2 and ours[0].endswith(".new") and ours[1] == str(tmp_path)
    assert (tmp_path / "monday").stat().st_mode & 0o777 == 0o600


@pytest.mark.slow
def test_a_backup_does_not_count_older_copies_of_files(tmp_path: Path) -> None:
    """Two of three members have an older file: what they agreed on since cannot be known from the third."""
    data = tmp_path / "data"
    files = [data / "counter" / f"member_{number}.sqlite" for number in range(2)]
    copies: list[bytes] = []
    for _ in range(2):
        with Live() as system, Replicated(system, "counter", Counter, data=data) as counter:
            counter.call(1, timeout_s=20)
        copies = copies or [file.read_bytes() for file in files]
    for file, copy in zip(files, copies, strict=True):
        file.write_bytes(copy)
    with pytest.raises(CannotCopy, match="too few voters.*an older copy of itself"):
        backup(data, tmp_path / "monday")


def test_files_are_synced_through_the_drives_cache_where_a_system_has_a_call_for_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[str] = []
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda file, command: asked.append(os.readlink(f"/proc/self/fd/{file}")))
    write_checked(tmp_path / "home", "home", 1)
    assert len(asked) == 2 and asked[0].endswith(".new") and asked[1] == str(tmp_path)


def test_a_database_is_synced_through_the_drives_cache(tmp_path: Path) -> None:
    storage = SqliteStorage(tmp_path / "node.sqlite", "0", "node_0", Restored.bootstrap(("node_0",)))
    storage.load()
    assert storage._database is not None
    assert storage._database.execute("PRAGMA fullfsync").fetchone() == (1,)
    storage.close()


@pytest.mark.slow
def test_the_write_ahead_log_is_shortened_after_another_program_has_read_the_file(tmp_path: Path) -> None:
    file = tmp_path / "node.sqlite"
    storage = SqliteStorage(file, "0", "node", Restored.bootstrap(("node",)))
    storage.load()
    index = 0

    def write(many: int) -> int:
        nonlocal index
        for _ in range(many):
            index += 1
            done = StorageDone(sequence=index, index=index, term=1, incarnation=1)
            payloads = (b"x" * 500_000,)
            storage.save(Persist(hard_state=None, first_index=index, terms=(1,), payloads=payloads, done=done))
        return file.with_name("node.sqlite-wal").stat().st_size

    with closing(sqlite3.connect(file)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT count(*) FROM log").fetchone()
        assert write(40) > 2 * WAL_BYTES
    write(10)
    assert write(10) <= WAL_BYTES
    storage.close()


@pytest.mark.parametrize("count", [2, MAX_ROWS, MAX_ROWS + 1])
def test_a_write_whose_last_entry_fails_stores_none(tmp_path: Path, count: int) -> None:
    storage = SqliteStorage(tmp_path / "node.sqlite", "0", "node", Restored.bootstrap(("node",)))
    before = storage.load()
    with closing(sqlite3.connect(storage.path)) as other:
        refusal = "BEGIN SELECT RAISE(ABORT, 'no room'); END"
        other.execute(f"CREATE TRIGGER refuse BEFORE INSERT ON log WHEN NEW.idx = {count} {refusal}")
    done = StorageDone(sequence=1, index=count, term=1, incarnation=1)
    with pytest.raises(StorageBroken, match="no room"):
        storage.save(Persist(hard_state=None, first_index=1, terms=(1,) * count, payloads=(b"x",) * count, done=done))
    assert storage.load() == before
    storage.close()
