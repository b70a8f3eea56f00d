"""Which backup is restored if nobody names one."""

import pytest
from protected_volumes import Protected

from raftyard.actors.leader.volumes.restore_choice import choose_backup
from raftyard.actors.requests import RestoreVolume
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.queries.volumes import VolumeQueries
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.tables.volume_backups import BackupRecord
from raftyard.actors.state.values.volume_backups import EMPTY, Snapshot

NOON_MS = 1_798_113_600_000
KINDS = {
    "complete": {},
    "lacking": {"lacks": ("/data/logs",)},
    "empty": {"history": EMPTY},
    "unpaused": {"is_unpaused": True},
}


@pytest.mark.parametrize(
    ("schedule", "by_hours", "chosen", "other"),
    [
        ("0 3 * * *", {33: "complete", 9: "complete"}, "9", None),
        ("0 3 * * *", {33: "complete", 9: "lacking"}, "33", "9"),
        ("0 3 * * *", {57: "complete", 9: "lacking"}, "9", "57"),
        ("0 3 * * *", {4: "complete", 3: "lacking", 2: "lacking", 1: "lacking"}, "1", "4"),
        ("", {47: "complete", 1: "lacking"}, "47", "1"),
        ("", {49: "complete", 1: "lacking"}, "1", "49"),
        ("0 3 * * *", {57: "lacking", 9: "empty"}, "57", "9"),
        ("0 3 * * *", {33: "empty", 9: "empty"}, "9", None),
        ("0 3 * * *", {57: "complete", 33: "complete", 9: "unpaused"}, "9", "33"),
        ("0 3 * * *", {33: "unpaused", 9: "unpaused"}, "9", None),
        ("0 3 * * *", {33: "unpaused", 9: "complete"}, "9", None),
    ],
)
def test_a_complete_backup_only_wins_while_it_is_recent(schedule, by_hours, chosen, other) -> None:
    made = [Snapshot(id=f"{age}", time_ms=NOON_MS - age * 3_600_000, **KINDS[kind]) for age, kind in by_hours.items()]
    record = BackupRecord(volume="data", handled_ms=0, snapshots=tuple(made))
    choice = choose_backup(record, VolumeBackup(volume="data", to="/srv", schedule=schedule), NOON_MS)
    assert (choice.id, choice.other and choice.other.id) == (chosen, other)


@pytest.mark.slow
@pytest.mark.parametrize("is_automatic", [False, True])
def test_the_first_of_nine_does_not_win(is_automatic: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(VolumeQueries, "replica_mounts", lambda *_: ())  # A leader with 0.9.0 sends none.
    with Protected() as yard:
        for engine in yard.engines.values():
            engine.images.with_volumes, engine.images.volume_path = ("postgres",), "/data/logs"
            engine.volumes.empty_paths = ("/data/logs",)
        yard.deploy(schedule="", on_loss={"restore_after": "2s"})
        yard.run(2)
        first = yard.back_up()
        yard.engines["node_1"].volumes.empty_paths = ()
        *_, last = [yard.back_up() for _ in range(8)]
        assert (yard.backups()["to_restore"], yard.backups()["other_choice"]) == (last["id"], first["id"])
        if is_automatic:
            yard.engines["node_1"].faults = EngineFaults(is_away=True)
        else:
            yard.ask(RestoreVolume(volume="shop_data"))
        yard.until(lambda: "restored_from" in yard.backups(), 30)
        assert yard.backups()["restored_from"] == last["id"]
