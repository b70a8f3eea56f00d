"""hosts.json: what a host knows of itself and the others when it starts."""

import shutil
from pathlib import Path

import pytest

from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.storage.base import StorageBroken, StorageDamaged

RECORDED = Path(__file__).parent / "recorded_hosts_1.json"


def test_a_recorded_file_of_format_1_is_read_whole(tmp_path: Path) -> None:
    shutil.copy(RECORDED, tmp_path / "hosts.json")
    found = hosts_file.read(tmp_path)
    assert found is not None
    assert (found.id, found.key, found.begun, found.has_left) == ("0a0a0a0a", "p" * 40, ("0",), False)
    assert [(host.id, host.address) for host in found.hosts.all] == [
        ("0a0a0a0a", "10.0.0.1:7999"),
        ("0b0b0b0b", "10.0.0.2:7999"),
    ]
    assert (found.hosts.founder, found.hosts.secret) == ("0a0a0a0a", "ab" * 16)
    assert [(spec.name, spec.host_id) for spec in found.elsewhere["0"]] == [("node_1", "0b0b0b0b")]
    hosts_file.write(tmp_path, found)
    assert hosts_file.read(tmp_path) == found


def test_a_changed_file_is_damage_and_a_newer_format_is_named(tmp_path: Path) -> None:
    assert hosts_file.read(tmp_path) is None
    file, text = tmp_path / "hosts.json", RECORDED.read_text()
    file.write_text(text.replace("10.0.0.2", "10.0.0.3"))
    with pytest.raises(StorageDamaged, match="its checksum is wrong; remove this host from the cluster"):
        hosts_file.read(tmp_path)
    file.write_text(text.replace('"format":1', '"format":3'))
    with pytest.raises(StorageBroken, match="has format 3, and this version of Raftyard reads format 2"):
        hosts_file.read(tmp_path)
