"""A backup from which restic has cut lost data is marked, is not chosen, and is only restored with consent."""

import pytest
from msgspec.structs import replace
from protected_volumes import Protected

from raftyard.actors.errors import Conflict
from raftyard.actors.leader.volumes.backups import _fit_to_rules
from raftyard.actors.messages import VolumeJobStatus
from raftyard.actors.requests import RestoreVolume
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.values.commands import OLDEST_RULES, RULES, rules_for
from raftyard.actors.state.values.volume_backups import Snapshot

pytestmark = pytest.mark.slow


def cut(yard: Protected, id: str) -> None:
    """Damage a backup behind the cluster's back."""
    for place, known in yard.repositories.backups.items():
        changed = {replace(backup, is_cut=True) if backup.id == id else backup: data for backup, data in known.items()}
        yard.repositories.backups[place] = changed


def restore(yard: Protected, **options) -> dict:
    yard.ask(RestoreVolume(volume="shop_data", **options))
    yard.until(lambda: yard.backups()["under_way"] != "restore", 20)
    return yard.backups()


def test_a_cut_backup_is_refused_marked_and_skipped() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        whole, newest = yard.back_up()["id"], yard.back_up()["id"]
        cut(yard, newest)

        shown = restore(yard)
        assert shown["restore_problem"].startswith(f"the backup {newest} is damaged")
        assert [backup.get("is_damaged") for backup in shown["results"]] == [True, None]
        assert (shown["to_restore"], shown["other_choice"]) == (whole, newest)
        assert any(problem.startswith("The latest backup of shop_data is damaged") for problem in yard.problems())
        with pytest.raises(Conflict, match=f"the backup {newest} is damaged"):
            restore(yard, snapshot=newest)

        shown = restore(yard, snapshot=newest, accept_loss=True)
        assert (shown["restore_problem"], shown["restored_from"]) == ("", newest)


@pytest.mark.parametrize("has_whole", [True, False])
def test_a_lost_volume_is_never_restored_from_a_cut_backup(has_whole: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftyard.actors.leader.volumes.backups.RESTORE_AGAIN_MS", 3_000)
    with Protected() as yard:
        yard.deploy(schedule="", on_loss={"restore_after": "5s"})
        older, newest = yard.back_up()["id"], yard.back_up()["id"]
        cut(yard, newest)
        if not has_whole:
            cut(yard, older)

        yard.engines["node_1"].faults = EngineFaults(is_away=True)

        yard.until(lambda: "add --accept-loss" in yard.backups()["restore_problem"], 120)
        yard.run(10)
        others = [node for node in yard.where() if node != "node_1"]
        assert (yard.backups().get("restored_from") == older, bool(others)) == (has_whole, has_whole)


def test_a_job_ends_although_a_host_cannot_record_that_a_backup_is_cut() -> None:
    snapshots = (Snapshot(id="0a", time_ms=0, is_cut=True),)
    status = VolumeJobStatus(id=1, volume="shop_data", round=0, has_ended=True, snapshots=snapshots)
    assert rules_for(_fit_to_rules(status, OLDEST_RULES).snapshots) == 0
    assert _fit_to_rules(status, RULES) == status
