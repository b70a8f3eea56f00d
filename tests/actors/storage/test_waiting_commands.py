"""The files of the commands that wait for the log."""

from errno import ENOSPC
from pathlib import Path

import pytest
from checked_yard import CheckedYard

from raftyard.actors.storage import durable_files
from raftyard.actors.storage.base import DiskUnwritable
from raftyard.actors.storage.encryption import Cipher, new_key
from raftyard.actors.storage.folder import ClusterFolder
from raftyard.actors.storage.waiting_commands import StoredCommand

SAMPLE = (
    '{"format":1,"crc":3779815014,"waiting":{"session":"0/1/5d0c9e6f21aa/calls-1","sequence":1,"command":"k6tzdWJtaXQtY'
    '2FsbJWwYWI4MDg1NzE3YjMzM2Y4ZpGXo3dlYgIBoMDDw8QpeyJjb250YWluZXIiOnsibmFtZSI6IndlYiIsInJlcGxpY2FzIjoyfX0AwJA=","rule'
    's":21}}'
)
"""A service call for two replicas of web, as 0.10.0 stores it. Never record it again."""
COMMAND = StoredCommand(session="private", sequence=1, command=b"command", rules=21)


@pytest.mark.slow
def test_a_recorded_call_is_executed_although_the_file_before_it_is_damaged(tmp_path: Path, caplog):
    with CheckedYard(nodes=1, data=tmp_path) as yard:
        yard.run(2)
    (tmp_path / "0/waiting-1.json").write_text(SAMPLE.replace("calls-1", "calls-2"))
    (tmp_path / "0/waiting-2.json").write_text(SAMPLE)

    with CheckedYard(nodes=1, data=tmp_path, checked=False) as yard:
        yard.run(3)

        assert yard.call("ab8085717b333f8f")["status"] == "executed"
        assert yard.state().service("web").replicas == 2
    assert [file.name for file in tmp_path.glob("0/waiting-*")] == ["waiting-1.json"]
    assert "waiting-1.json is damaged" in caplog.text


def test_commands_are_encrypted_and_found_again_without_what_a_crash_has_left(tmp_path: Path):
    folder = ClusterFolder(tmp_path, Cipher([new_key()]))
    files = folder.open_waiting()
    files.store(9, COMMAND)
    files.store(10, COMMAND)
    files.remove(9)
    (tmp_path / ".waiting-11.json.abc.new").touch()

    assert folder.open_waiting().commands == {10: COMMAND}
    [file] = tmp_path.iterdir()
    assert "private" not in file.read_text()


def test_a_full_disk_stores_nothing_and_keeps_its_reserve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    def fail(descriptor: int) -> None:
        raise OSError(ENOSPC, "No space left on device")

    reserve = tmp_path / ".disk-reserve"
    reserve.write_bytes(bytes(1_000))
    files = ClusterFolder(tmp_path).open_waiting()
    monkeypatch.setattr(durable_files, "sync_file", fail)

    with pytest.raises(DiskUnwritable, match="free some space"):
        files.store(1, COMMAND)

    assert list(tmp_path.iterdir()) == [reserve] and reserve.stat().st_size == 1_000 and not files.commands
