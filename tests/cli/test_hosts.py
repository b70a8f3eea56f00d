"""A host whose data belongs to a cluster that removed it, or to another one, is told what to do."""

from pathlib import Path

import pytest

pytest.importorskip("zmq", reason="pip install -e '.[test]'")

from yard_process import free_base

from raftyard.actors import Live
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.other_hosts.joining import Token, new_key, public_key
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.storage.folder import DataFolder
from raftyard.server.hosts import Join, JoinFailed, open_host
from raftyard.server.settings import Settings

pytestmark = pytest.mark.slow

ME, OTHER = "0000000a", "0000000b"


def start(folder: Path, *members: str, order: Join | None = None, keys: tuple[str, ...] = ()) -> None:
    """Start the host `ME` of a cluster with these members, and stop it again."""
    port, key = free_base(), new_key()
    records = tuple([HostRecord(id=id, address=f"127.0.0.1:{port + 5}", key=public_key(key)) for id in members])
    hosts_file.write(folder, HostsFile(id=ME, key=key, hosts=Hosts(all=records, founder=OTHER), keys=keys))
    with Live() as system:
        host = open_host(system, Settings(port=port), DataFolder(folder), order, print)
        assert host is not None
        host.close()


def test_a_removed_host_is_told_how_to_join_again(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    start(tmp_path, ME, OTHER)
    assert capsys.readouterr().out == ""
    start(tmp_path, OTHER)
    assert "belongs to a host that was removed from its cluster" in capsys.readouterr().out


def test_a_member_does_not_join_another_cluster(tmp_path: Path) -> None:
    token = Token(public_key(new_key()).encode(), "00" * 16)
    with pytest.raises(JoinFailed, match=r"belongs to another cluster with 127.*use an empty directory with --data"):
        start(tmp_path, ME, OTHER, order=Join("127.0.0.1:1", str(token)), keys=("another",))


@pytest.mark.parametrize("is_known", [True, False], ids=["known", "older file"])
def test_a_member_starts_with_the_token_of_a_host_that_has_left(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], is_known: bool
) -> None:
    key = public_key(new_key())
    order = Join("127.0.0.1:1", str(Token(key.encode(), "00" * 16)))
    start(tmp_path, ME, OTHER, order=order, keys=(key,) if is_known else ())
    assert "and continues there; to join another one" in capsys.readouterr().out
    found = hosts_file.read(tmp_path)
    assert found is not None and len(found.keys) == 1 + is_known, "the next start knows them, too"


def test_a_copy_of_a_running_host_is_refused_and_both_are_told(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    port, key = free_base(), new_key()
    own = HostRecord(id=ME, address=f"127.0.0.1:{port - 1}", key=public_key(key))
    for name in ("original", "copy"):
        (tmp_path / name).mkdir()
        hosts_file.write(tmp_path / name, HostsFile(id=ME, key=key, hosts=Hosts(all=(own,), founder=ME)))
    with Live() as system:
        original = open_host(system, Settings(port=port), DataFolder(tmp_path / "original"), None)
        assert original is not None
        moved = Settings(port=port + 4)
        with pytest.raises(JoinFailed, match=rf"is a copy of the data of the host at {own.address}, which is running"):
            open_host(system, moved, DataFolder(tmp_path / "copy"), None)
        original.close()
        assert caplog.text.count("another process with the identity of this one runs at") == 2
        host = open_host(system, moved, DataFolder(tmp_path / "copy"), None)
        assert host is not None, "a host may move"
        host.close()
