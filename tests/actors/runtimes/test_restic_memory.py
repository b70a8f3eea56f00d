"""What a host remembers about restic: the trees of backups, and its own processes."""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

from msgspec.structs import replace

from raftyard.actors.runtimes.restic import output
from raftyard.actors.runtimes.restic.cuts import MAX_EXAMINED, Cuts
from raftyard.actors.runtimes.restic.lockers import Lockers, ResticLock
from raftyard.actors.runtimes.restic.output import Contents, Stored

MADE = Stored(id="0a" * 32, time="2026-12-24T03:30:00.123456789Z", tree="whole")
RETAGGED = replace(MADE, id="1b" * 32, original=MADE.id)
CUT = replace(RETAGGED, id="2c" * 32, tree="cut", tags=("repaired",))


def judge(folder: Path, *backups: Stored, present: Contents | None = None) -> list[bool]:
    """List which of these backups a new job takes for cut."""
    listed = [replace(backup) for backup in backups]
    Cuts(folder / "trees", lambda _: present).mark(listed)
    return [backup.is_cut for backup in listed]


def test_without_figures_the_tree_of_the_original_decides_even_after_that_is_gone(tmp_path: Path) -> None:
    assert judge(tmp_path, RETAGGED) == [False]
    assert judge(tmp_path, CUT, RETAGGED, MADE) == [True, False, False]
    assert judge(tmp_path) == []
    assert judge(tmp_path, replace(CUT, tree="cut again"), RETAGGED) == [True, False]


def test_the_figures_outweigh_a_tree_that_a_newer_restic_has_only_written_differently(tmp_path: Path) -> None:
    rewritten = replace(CUT, tags=("contents=2:100",))
    assert judge(tmp_path, rewritten, MADE, present=Contents(2, 100)) == [False, False]
    assert judge(tmp_path, replace(rewritten, tree="fewer files"), present=Contents(1, 100)) == [True]
    assert judge(tmp_path, replace(rewritten, tree="fewer bytes"), present=Contents(2, 99)) == [True]


def test_a_listing_of_a_copied_repository_examines_few_whole_backups(tmp_path: Path) -> None:
    backups = [replace(RETAGGED, time=f"{day:02}", summary=Contents(1, 100)) for day in range(30)]
    examined = []

    def count_contents(backup: Stored) -> Contents:
        examined.append(backup)
        return Contents(1, 100 if backup.time < "20" else 0)

    Cuts(tmp_path / "trees", count_contents).mark(backups)

    assert [backup.is_cut for backup in backups] == [False] * 20 + [True] * 10
    assert len(examined) == 10 + MAX_EXAMINED


def test_the_tag_that_restic_gives_a_cut_backup_does_not_call_it_complete() -> None:
    assert not replace(CUT, is_cut=True).as_backup().follows_repair


def test_a_voided_snapshot_does_not_become_a_backup_by_a_new_tag() -> None:
    retagged = {"id": RETAGGED.id, "time": MADE.time, "original": MADE.id}
    note = {"id": "3d" * 32, "time": MADE.time, "tags": [f"voids={MADE.id[:8]}", "unfinished"]}
    assert not output.read_snapshots(json.dumps([retagged, note])).backups


def test_after_a_crash_only_the_lock_of_our_own_process_is_recognized(tmp_path: Path) -> None:
    crashed = Lockers(tmp_path / "lockers")
    with crashed.running("/srv") as locker:
        crashed.record(locker, "debian", 4711)
        now = datetime.now(UTC)
        own = ResticLock(time=now.isoformat(timespec="milliseconds"), hostname="debian", pid=4711)
        assert (crashed.is_any_running("/srv"), crashed.list_ended("/srv")) == (True, [])

        restarted = Lockers(tmp_path / "lockers")
        [remembered] = restarted.list_ended("/srv")
        locker.has_unlocked = True

    others = [replace(own, hostname="nas"), replace(own, pid=4712)]
    others += [replace(own, time=(now + timedelta(minutes=minutes)).isoformat()) for minutes in (-5, 5)]
    assert remembered.has_made(own) and not any(map(remembered.has_made, others))
    assert not restarted.list_ended("/other")
    assert not [*tmp_path.iterdir()]
