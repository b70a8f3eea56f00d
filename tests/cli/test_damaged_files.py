"""An empty or damaged file of the server is an error that says what to do, and never a new beginning."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from raftyard.actors.runtimes.containers.images.records import ImageRecords
from raftyard.actors.runtimes.interface import EngineRefused, ReplicaKey
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.storage.base import StorageDamaged
from raftyard.server.encryption_key import add_key, open_cipher
from raftyard.server.errors import CannotStart
from raftyard.server.host_networks import network_key
from raftyard.server.https_certificate import open_certificate
from raftyard.server.installation_id import installation_id
from raftyard.server.tokens import stored_token

ID = "0123456789ab"
DAMAGE = pytest.mark.parametrize("content", [b"", b"\0" * 32, b"\xff\xfe"], ids=["empty", "zeros", "noise"])
READERS: dict[str, Callable[[Path], object]] = {
    "id": installation_id,
    ".token": lambda folder: stored_token(folder, 8000),
    ".https.pem": lambda folder: open_certificate(folder, "0.0.0.0"),
    "network.key": lambda folder: network_key(folder / "network.key"),
    "key": lambda folder: open_cipher(folder / "key", folder / "data"),
}


def add_process(folder: Path, home: str) -> None:
    (folder / "replicas/0-1").mkdir(parents=True)
    (folder / "replicas/0-1/replica.json").write_bytes(msgspec.json.encode({"key": ReplicaKey(home, "0", 1)}))


@DAMAGE
@pytest.mark.parametrize("name", READERS)
def test_an_identity_or_a_key_is_not_replaced(tmp_path: Path, name: str, content: bytes) -> None:
    (tmp_path / name).write_bytes(content)

    with pytest.raises((StorageDamaged, CannotStart), match=f"{tmp_path / name}.*; "):
        READERS[name](tmp_path)

    assert (tmp_path / name).read_bytes() == content


def test_a_new_installation_gets_an_id_and_keeps_it(tmp_path: Path) -> None:
    assert installation_id(tmp_path) == installation_id(tmp_path) != ""


@pytest.mark.parametrize("content", [None, "", ID[:5]])
def test_the_command_in_the_error_restores_the_id_that_replicas_have(tmp_path: Path, content: str | None) -> None:
    add_process(tmp_path, ID)
    if content is not None:
        (tmp_path / "id").write_text(content)

    with pytest.raises(StorageDamaged) as raised:
        installation_id(tmp_path)
    subprocess.run(["sh", "-c", str(raised.value).rpartition(": ")[2]], check=True)

    assert installation_id(tmp_path) == ID


def test_an_installation_whose_processes_have_the_empty_id_keeps_it(tmp_path: Path) -> None:
    (tmp_path / "id").touch()
    add_process(tmp_path, "")

    assert installation_id(tmp_path) == ""


def test_the_empty_id_of_containers_is_remembered_when_they_are_gone(tmp_path: Path) -> None:
    (tmp_path / "id").touch()

    assert installation_id(tmp_path, lambda: [ID, ""]) == ""
    assert installation_id(tmp_path) == ""


@DAMAGE
def test_an_anonymous_volume_whose_owner_is_unknown_is_neither_removed_nor_left_behind(
    tmp_path: Path, content: bytes
) -> None:
    volumes = ProcessRuntime(tmp_path, ID).volumes
    (tmp_path / f"volumes/.slots/db.1.{ID}/data").mkdir(parents=True)
    (tmp_path / f"volumes/.slots/db.1.{ID}/slot.json").write_bytes(content)

    assert volumes.unused() == ()
    assert volumes.of_slot("0", "web", 1) == ()
    with pytest.raises(EngineRefused, match=r"slot\.json is damaged; restart the service"):
        volumes.of_slot("0", "db", 1)


@DAMAGE
def test_an_ended_replica_with_a_damaged_record_makes_room(
    tmp_path: Path, content: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    add_process(tmp_path, ID)
    for name in ("replica.json", "pid", "exit"):
        (tmp_path / "replicas/0-1" / name).write_bytes(content)

    assert ProcessRuntime(tmp_path, ID).list_replicas() == ()
    assert not (tmp_path / "replicas/0-1").exists()
    assert "replica.json is damaged" in caplog.text


@DAMAGE
def test_a_damaged_list_of_pulled_images_is_reported_and_set_aside(
    tmp_path: Path, content: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    (tmp_path / "images.json").write_bytes(content)

    assert ImageRecords(tmp_path / "images.json").pulled() == set()
    assert (tmp_path / "images.json.damaged").read_bytes() == content
    assert "images.json is damaged" in caplog.text


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_keys_and_tokens_that_an_editor_has_saved_are_not_damaged(tmp_path: Path, encoding: str) -> None:
    first = open_cipher(tmp_path / "key", tmp_path / "data").id
    (tmp_path / "key").write_text((tmp_path / "key").read_text(), encoding=encoding, newline="\r\n")
    (tmp_path / ".token").write_text("my-token\r\n", encoding=encoding)

    assert open_cipher(tmp_path / "key", tmp_path / "data").id == first
    assert stored_token(tmp_path, 8000)[0] == "my-token"
    add_key(tmp_path / "key")
    open_cipher(tmp_path / "key", tmp_path / "data").check(first, tmp_path)
