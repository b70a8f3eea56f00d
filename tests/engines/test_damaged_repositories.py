"""An unreadable index is rebuilt, and a backup from which restic has cut data is never taken for a whole one.

`repaired_repository.tar.gz` has four backups of the file `orders`. restic 0.14 has made the first and the last from a
local copy, and 0.18 the others without one. restic 0.18 has cut the last two with `repair snapshots --forget`, and has
then added a tag to all four.
"""

import json
import os
import re
import shutil
from pathlib import Path

import pytest
from msgspec.structs import replace
from restic_case import RESTIC, repository_in, restic, task
from restic_volume import Volume, describe_tree

from raftyard.actors.runtimes.interface import BackupControl, EngineRefused
from raftyard.actors.runtimes.processes.volume_backups import VolumeBackups
from raftyard.actors.runtimes.restic import cuts
from raftyard.actors.state.specs.backups import Keep

pytestmark = [pytest.mark.engines, pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")]


def empty_index(repository: Path) -> None:
    newest = max(repository.glob("index/*"), key=lambda file: file.stat().st_mtime_ns)
    newest.chmod(0o600)
    newest.write_bytes(b"")


def test_a_backup_rebuilds_an_unreadable_index_that_the_last_job_has_read(volume: Volume) -> None:
    first = volume.run("backup")[-1]
    empty_index(volume.to)

    made = volume.run("backup", release=7)[-1]

    assert not made.follows_repair, "no data was lost"
    assert volume.read_backup(first.id) == volume.read_backup(made.id) == describe_tree(volume.data)


def test_a_rebuilt_index_does_not_hide_a_loss(volume: Volume) -> None:
    (volume.data / "photo").write_bytes(os.urandom(100_000))
    volume.run("backup")
    (volume.data / "photo").unlink()
    max(volume.to.glob("data/*/*"), key=lambda pack: pack.stat().st_size).unlink()
    empty_index(volume.to)
    assert volume.run("backup")[-1].follows_repair


def test_a_restore_and_a_check_rebuild_an_unreadable_index(volume: Volume) -> None:
    empty_index(volume.to)
    volume.restore(accepts_loss=True)
    assert volume.contents() == {"orders": "a year of orders\n"}
    empty_index(volume.to)
    volume.run("check", snapshot=volume.run("list")[0].id)
    assert "raftyard:loss" not in restic(volume.to, "snapshots")


def test_whoever_cannot_rebuild_the_index_names_the_command(volume: Volume) -> None:
    id = volume.run("list")[0].id
    empty_index(volume.to)
    trial = replace(task("find", volume.to, snapshot=id), is_read_only=True)
    with pytest.raises(EngineRefused, match="a trial does not write there; run `restic rebuild-index`"):
        VolumeBackups(volume.folder / "paused").run(trial, volume.data, list)
    volume.instead("rebuild-index*", "echo 403 Forbidden >&2; exit 1")
    with pytest.raises(EngineRefused, match="cannot be read, and `restic rebuild-index` has failed: 403 Forbidden"):
        volume.run("backup")


@pytest.fixture
def repaired(volume: Volume) -> Volume:
    shutil.rmtree(volume.to)
    repository_in(volume.folder, "repaired_repository.tar.gz")
    return volume


def test_a_new_host_tells_cut_backups_from_retagged_ones(repaired: Volume) -> None:
    listed = repaired.run("list")
    shows_summaries = '"summary"' in restic(repaired.to, "snapshots", "--json")
    assert [backup.is_cut for backup in listed] == [False, False, shows_summaries, True]
    repaired.instead("ls*", "exit 1")
    assert repaired.run("list") == listed, "each is only examined once"
    repaired.run("restore", is_first=False, snapshot=listed[0].id, accepts_loss=True)
    assert repaired.contents()["orders"] == "whole 0"


def test_a_cut_backup_needs_consent_which_does_not_give_up_the_present_data(repaired: Volume) -> None:
    *_, cut = json.loads(restic(repaired.to, "snapshots", "--json"))
    control = BackupControl()
    for id in (cut["id"][:8], cut["original"][:8]):
        with pytest.raises(EngineRefused, match=f"^the backup {cut['id'][:8]} is damaged: .* add --accept-loss"):
            repaired.run("restore", is_first=False, snapshot=id, control=control)
    assert (repaired.contents(), control.corrected_list[-1].is_cut) == ({"orders": "present"}, True)

    replaced = repaired.run("restore", is_first=False, snapshot=cut["id"][:8], accepts_loss=True)[-1]

    assert repaired.contents()["orders"] == ""
    assert restic(repaired.to, "dump", replaced.id, f"{repaired.data}/orders") == "present"


def test_a_backup_that_cannot_be_examined_is_not_restored(repaired: Volume) -> None:
    repaired.instead("ls*", "echo the connection was lost >&2; exit 1")
    with pytest.raises(EngineRefused, match="the connection was lost"):
        repaired.run("find", snapshot=repaired.run("list")[-1].id)


def test_cut_backups_displace_no_whole_one_although_no_listing_has_examined_them(repaired: Volume, monkeypatch) -> None:
    monkeypatch.setattr(cuts, "MAX_EXAMINED", 0)
    _, whole, *_ = repaired.run("list")
    assert whole in repaired.run("backup", keep=Keep(last=3))


@pytest.mark.release("long-engine-tests")
def test_a_retagged_backup_is_whole_and_is_found_by_its_former_id(volume: Volume) -> None:
    os.link(volume.data / "orders", volume.data / "link")
    volume.settle()
    volume.run("backup", pause=True)
    (volume.data / "photo").write_text("beside placeholders")
    made = volume.run("backup", pause=True, release=7)[-1]
    [tag] = re.findall(r"contents=[\d:]+", restic(volume.to, "snapshots", "--json", made.id))
    assert tag == "contents=3:33"
    restic(volume.to, "tag", "--add", "checked")
    shutil.rmtree(volume.folder / "backup_trees")

    volume.run("check", snapshot=made.id)
    assert made in volume.run("restore", is_first=False, snapshot=made.id)
    kept = volume.run("backup", keep=Keep(last=1), kept_snapshots=(made.id,))

    assert [backup.release for backup in kept if backup.release] == [7]
    assert not any(backup.is_cut for backup in kept)
