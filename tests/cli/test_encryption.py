"""KEY_FILE: what the data directory and backups contain can only be read with a key that is stored elsewhere."""

import os
from base64 import b64encode, urlsafe_b64encode
from pathlib import Path

import pytest

from raftyard.actors.messages import ClusterSpec
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import Persist, Snapshot, StorageDone
from raftyard.actors.state.nodes.hosts import Hosts
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import ClusterFolder, DataFolder, HomeFile
from raftyard.cli.backups.files import CannotCopy, backup, restore
from raftyard.server.encryption_key import add_key, open_cipher
from raftyard.server.errors import KeyUnusable
from raftyard.server.plain_http import plain_http

SECRET = b"the password of the database"
DONE = StorageDone(term=1, index=3, sequence=1, incarnation=1)
LOG = Persist(
    hard_state=None,
    first_index=1,
    terms=(1, 1, 1),
    payloads=(b"", SECRET + b"!", b"x" * 5000 + SECRET),
    done=DONE,
)


def open_node(folder: ClusterFolder, initial: Restored | None = None) -> Restored:
    """What is stored, after a regular stop."""
    storage = folder.storage("0", "a", initial)
    restored = storage.load()
    if initial is not None:
        storage.start(0)
        storage.save(LOG)
        storage.save_snapshot(Snapshot(index=2, term=1, membership=restored.membership, data=SECRET * 20_000), 2)
    storage.close()
    return restored


def fill(data: Path, key_file: Path | None) -> None:
    """A cluster with one node, whose log and snapshot contain the secret."""
    folder = DataFolder(data, open_cipher(key_file, data)).cluster("0")
    home = HomeFile(spec=ClusterSpec(cluster="0", nodes=()), nodes=(), first=("a",), made=("a",))
    folder.write(home)
    open_node(folder, Restored.bootstrap(("a",)))


def contains_secret(folder: Path) -> bool:
    return any(SECRET in file.read_bytes() for file in folder.rglob("*") if file.is_file())


@pytest.fixture
def key_file(tmp_path: Path) -> Path:
    return tmp_path / "elsewhere/key"


def test_no_file_contains_what_the_log_and_snapshots_contain(tmp_path: Path, key_file: Path) -> None:
    data = tmp_path / "data"
    fill(data, key_file)

    assert not contains_secret(data)
    assert key_file.stat().st_mode & 0o777 == 0o600
    restored = open_node(DataFolder(data, open_cipher(key_file, data)).cluster("0"))
    assert restored.payloads == LOG.payloads[1:]
    assert restored.snapshot is not None
    assert restored.snapshot.data == SECRET * 20_000


@pytest.mark.slow
def test_existing_data_is_encrypted_at_the_next_start_and_again_with_a_new_key(tmp_path: Path, key_file: Path) -> None:
    data = tmp_path / "data"
    fill(data, None)
    assert contains_secret(data)
    plain = open_node(DataFolder(data).cluster("0"))

    assert open_node(DataFolder(data, open_cipher(key_file, data)).cluster("0")) == plain
    assert not contains_secret(data)

    former = key_file.read_text()
    add_key(key_file)
    assert open_node(DataFolder(data, open_cipher(key_file, data)).cluster("0")) == plain
    key_file.write_text(key_file.read_text().removesuffix(former))
    assert open_node(DataFolder(data, open_cipher(key_file, data)).cluster("0")) == plain


def test_without_its_key_nothing_starts_and_nothing_is_changed(tmp_path: Path, key_file: Path) -> None:
    data = tmp_path / "data"
    fill(data, key_file)
    lost = key_file.rename(tmp_path / "lost")

    with pytest.raises(KeyUnusable, match="is encrypted; set KEY_FILE"):
        open_cipher(None, data)
    with pytest.raises(KeyUnusable, match="put the file with the keys back"):
        open_cipher(key_file, data)
    add_key(key_file)
    with pytest.raises(KeyUnusable, match="add this key to the file"):
        open_cipher(key_file, data)
    with pytest.raises(StorageBroken, match="is encrypted; set KEY_FILE"):
        open_node(DataFolder(data).cluster("0"))
    assert open_node(DataFolder(data, open_cipher(lost, data)).cluster("0")).payloads == LOG.payloads[1:]


def test_a_key_in_the_data_directory_protects_nothing(tmp_path: Path) -> None:
    with pytest.raises(KeyUnusable, match="would include the key; move it"):
        open_cipher(tmp_path / "data/key", tmp_path / "data")


def test_a_new_key_is_written_where_a_link_points_and_belongs_to_the_former_owner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    drive, link = tmp_path / "drive", tmp_path / "key"
    add_key(drive)
    link.symlink_to(drive)
    former, owner = drive.read_text(), drive.stat()
    given = []
    monkeypatch.setattr(os, "geteuid", lambda: owner.st_uid + 1)
    monkeypatch.setattr(os, "fchown", lambda _, *user_and_group: given.append(user_and_group))

    add_key(link)
    assert link.is_symlink()
    assert drive.read_text().endswith(former)
    assert len(drive.read_text().split()) == 2
    assert given == [(owner.st_uid, owner.st_gid)]


def test_a_damaged_key_file_is_not_replaced(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("nonsense\n")
    with pytest.raises(KeyUnusable, match="key 1 is incomplete"):
        open_cipher(tmp_path / "key", tmp_path / "data")
    assert (tmp_path / "key").read_text() == "nonsense\n"


def test_the_identity_of_a_host_is_encrypted_too(tmp_path: Path, key_file: Path) -> None:
    cipher = open_cipher(key_file, tmp_path / "data")
    host = HostsFile(id="1", key=SECRET.decode(), hosts=Hosts(founder="1"))
    hosts_file.write(tmp_path, host, cipher)

    assert not contains_secret(tmp_path)
    assert hosts_file.read(tmp_path, cipher) == host
    with pytest.raises(StorageBroken, match="is encrypted; set KEY_FILE"):
        hosts_file.read(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("is_https_only", [True, False])
def test_a_restored_server_accepts_plain_http_only_if_the_former_one_did(tmp_path: Path, is_https_only: bool) -> None:
    data, file, new = tmp_path / "data", tmp_path / "monday.raftyard", tmp_path / "new"
    if is_https_only:
        data.mkdir()
        plain_http(None, DataFolder(data))
    fill(data, None)
    backup(data, file)
    restore(file, new)

    assert plain_http(None, DataFolder(new)).is_accepted is not is_https_only


@pytest.mark.slow
def test_a_backup_needs_the_key_with_which_it_was_made(tmp_path: Path, key_file: Path) -> None:
    data, file = tmp_path / "data", tmp_path / "monday.raftyard"
    fill(data, key_file)
    cipher = open_cipher(key_file, data)
    assert "cannot be restored without the key" in backup(data, file, cipher)

    with pytest.raises(CannotCopy, match="is encrypted; set KEY_FILE"):
        restore(file, tmp_path / "new")
    with pytest.raises(CannotCopy, match="add this key"):
        restore(file, tmp_path / "new", open_cipher(tmp_path / "another", tmp_path / "new"))
    add_key(key_file)
    restore(file, tmp_path / "new", open_cipher(key_file, tmp_path / "new"))
    assert not contains_secret(tmp_path / "new")
    restored = open_node(DataFolder(tmp_path / "new", open_cipher(key_file, tmp_path / "new")).cluster("0"))
    assert restored.payloads == LOG.payloads[1:]


def test_a_key_in_the_standard_alphabet_of_base64_is_the_same_key(tmp_path):
    key_file, data = tmp_path / "key", tmp_path / "data"
    ids = set()
    for encode in (b64encode, urlsafe_b64encode):
        key_file.write_bytes(encode(b"\xfb\xff" * 32))
        ids.add(open_cipher(key_file, data).id)
    assert len(ids) == 1


def test_no_key_is_added_to_a_damaged_file(tmp_path):
    key_file = tmp_path / "key"
    key_file.write_text("short\n")
    with pytest.raises(KeyUnusable, match="key 1 is incomplete"):
        add_key(key_file)
    assert key_file.read_text() == "short\n"
