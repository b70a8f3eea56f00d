"""Which backups are kept, and what restic's messages mean."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from raftyard.actors.runtimes.restic import losses, output, retention
from raftyard.actors.runtimes.restic.commands import Result
from raftyard.actors.state.specs.backups import Keep, VolumeBackup
from raftyard.actors.state.values.volume_backups import Snapshot

NOW = datetime(2026, 12, 24, 12, tzinfo=UTC)


def made(hours_ago: int, **more) -> Snapshot:
    return Snapshot(id=str(hours_ago), time_ms=round((NOW - timedelta(hours=hours_ago)).timestamp() * 1_000), **more)


def kept_hours(snapshots: list[Snapshot], keep: Keep) -> list[int]:
    return [int(one.id) for one in retention.kept(snapshots, keep)]


@pytest.mark.parametrize(
    ("keep", "hours"),
    [
        (Keep(last=2), [6, 0]),
        (Keep(hourly=2, daily=3), [42, 18, 6, 0]),
        (Keep(weekly=2), [90, 0]),
        (Keep(monthly=2, yearly=5), [570, 0]),
        (Keep(last=1_000), [*range(600, -1, -6)]),
        (Keep(), [*range(600, -1, -6)]),
    ],
)
def test_the_last_backup_of_each_period_is_kept(keep: Keep, hours: list[int]) -> None:
    assert kept_hours([made(hours) for hours in range(600, -1, -6)], keep) == hours


def test_a_cut_backup_displaces_neither_a_complete_nor_an_incomplete_one() -> None:
    snapshots = [made(4), made(3), made(2, lacks=("/data/db",)), made(1, is_cut=True), made(0, is_cut=True)]
    assert kept_hours(snapshots, Keep(last=1)) == [3, 2, 0]


def test_the_last_backup_with_a_pause_stays_beside_newer_ones_without() -> None:
    snapshots = [made(4), made(3), *[made(hours, is_unpaused=True) for hours in (2, 1, 0)]]
    assert kept_hours(snapshots, Keep(last=2)) == [3, 1, 0]


@pytest.mark.parametrize(
    ("histories", "foreign"),
    [("a a", []), ("a a b b", []), ("b empty b", []), ("a b a", [0, 2]), ("z a a b a b", [1, 2, 4])],
)
def test_a_history_that_continues_beside_the_own_one_is_foreign(histories: str, foreign: list[int]) -> None:
    snapshots = [Snapshot(id=str(at), time_ms=at, history=history) for at, history in enumerate(histories.split())]
    assert sorted(map(int, retention.select_foreign_ids(snapshots, "b"))) == foreign


def test_the_last_backup_of_each_history_and_replaced_data_are_always_kept() -> None:
    snapshots = [made(9), made(8), made(7, history="a"), made(6, history="a", is_replaced=True)]
    snapshots += [made(hours, history="b") for hours in (3, 2, 1)]
    assert kept_hours(snapshots, Keep(daily=7)) == [8, 7, 6, 1]


@pytest.mark.parametrize(
    ("keep", "hours"),
    [(Keep(daily=1), [47, 2, 1, 0]), (Keep(last=1, weekly=1), [47, 2, 1, 0]), (Keep(last=2), [1, 0])],
)
def test_periods_spare_the_last_48_hours_and_last_alone_is_exact(keep: Keep, hours: list[int]) -> None:
    snapshots = [made(hours) for hours in (49, 47, 2, 1, 0)]
    staying = retention.kept(snapshots, keep) + retention.select_recent(snapshots, keep, made(0).time_ms)
    assert [int(one.id) for one in snapshots if one in staying] == hours


@pytest.mark.slow
def test_years_of_hourly_backups_are_listed_back_to_the_first_month() -> None:
    listed = retention.kept([made(hours) for hours in range(50_000, -1, -1)], retention.LISTED)
    assert len(listed) < 700 and int(listed[0].id) > 49_000


@pytest.mark.parametrize(
    ("why", "is_absent"),
    [
        ("stat /srv/config: no such file or directory", True),
        ("Lstat: file does not exist", True),
        ("stat /srv/file/config: not a directory", True),
        ("Stat: The specified key does not exist.", True),
        ("<config/> does not exist", True),
        ('Head "http://nas:404/notfound/config": dial tcp 10.0.0.9:404: connect: connection refused', False),
        ('Head "https://nas/config": dial tcp: lookup nas: no such host', False),
        ("Stat: Access Denied.", False),
        ("Stat: The specified bucket does not exist", True),
        ("Stat: The AWS Access Key Id you provided does not exist in our records.", False),
        ("Stat: The Access Key Id you provided does not exist in our records.", False),
        ("Stat: The specified account was not found.", False),
        ("Stat: tenant not found (404)", False),
        ("unexpected HTTP response (401): 401 Unauthorized", False),
    ],
)
def test_a_storage_that_was_not_reached_has_not_said_that_it_has_no_repository(why: str, is_absent: bool) -> None:
    errors = f"Fatal: unable to open config file: {why}\nIs there a repository at the following location?\n/srv\n"
    assert output.has_no_repository(Result(1, "", errors)) == is_absent


def test_the_tags_of_a_repository_say_which_snapshots_are_backups() -> None:
    """This is a stored format."""
    tags = {
        "0a": ["raftyard", "node=node_1", "mib=812"],
        "1b": ["unfinished"],
        "2c": ["raftyard", "node=node_1", "mib=813", "history=1798312772.281"],
        "3d": ["voids=2c2c2c2c", "unfinished"],
        "4e": ["raftyard", "replaced", "node=node_2", "mib=1", "history=i4711"],
    }
    shown = [{"id": id * 32, "time": f"2026-12-24T0{id[0]}:30:00.123456789+01:00", "tags": tags[id]} for id in tags]
    listing = output.read_snapshots(json.dumps(shown))
    assert [one.as_backup() for one in listing.backups] == [
        Snapshot(id="0a0a0a0a", time_ms=1798068600123, node="node_1", size_mib=812),
        Snapshot(id="4e4e4e4e", time_ms=1798083000123, node="node_2", size_mib=1, is_replaced=True, history="i4711"),
    ]
    assert [one.id[:2] for one in listing.worthless] == ["1b", "2c", "3d"]


def test_the_tags_of_a_backup_say_how_and_why_it_was_made() -> None:
    """This is a stored format."""
    tags = ["raftyard", "no-copy=no%20room%2C%20sorry", "repaired", "after-restore"]
    [stored] = output.read_snapshots(json.dumps([{"id": "0a" * 32, "time": NOW.isoformat(), "tags": tags}])).backups
    backup = stored.as_backup()
    assert (backup.no_copy_reason, backup.follows_repair, backup.follows_restore) == ("no room, sorry", True, True)


def test_a_directory_is_found_by_its_path_and_by_its_place_in_the_project() -> None:
    """This is a stored format."""
    stored = {
        "0a": ("/old/uploads", ["raftyard"]),
        "1b": ("/old/uploads", ["raftyard", "project=shop/my%20uploads", "unsaved"]),
        "2c": ("/old/uploads", ["raftyard", "project=blog/my%20uploads"]),
        "3d": ("/new/uploads", ["raftyard"]),
        "4e": ("shop_data", ["raftyard"]),
    }
    shown = [
        {"id": id * 32, "time": f"2026-12-24T0{id[0]}:30:00+01:00", "hostname": host, "tags": tags}
        for id, (host, tags) in stored.items()
    ]
    listing = output.read_snapshots(json.dumps(shown), "/new/uploads", "shop/my uploads")
    found = [(one.id[:2], one.as_backup().is_unsaved) for one in listing.backups]
    assert found == [("0a", False), ("1b", True), ("3d", False)]


def test_a_long_error_contains_no_part_of_a_password() -> None:
    settings = VolumeBackup(volume="data", to="/srv", password="correct horse", env={"KEY": "battery staple"})
    for length in range(270, 300):
        said = output.reason_of(f"{'x' * length} correct horse rest:https://me:battery@nas battery staple", settings)
        assert "cor" not in said and "bat" not in said


def test_an_error_about_the_keys_directory_of_a_repository_is_shown_completely() -> None:
    settings = VolumeBackup(volume="data", to="/srv/file", password="correct horse")
    error = "mkdir /srv/file/keys: not a directory"
    assert output.reason_of(f"Fatal: {error}\n", settings) == error


@pytest.mark.parametrize(
    "form",
    [
        "%s\nmain.runPrune\n\tgithub.com/restic/restic/cmd_prune.go:35\nruntime.goexit\n\truntime/asm_amd64.s:1700\n",
        '{"message_type":"exit_error","code":1,"message":"%s"}\n',
    ],
    ids=["stack trace", "JSON"],
)
def test_an_error_about_lost_data_is_shown_as_plain_text(form: str) -> None:
    settings = VolumeBackup(volume="data", to="/srv", password="correct horse")
    error = "id e4096f84 not found in repository"
    assert output.reason_of(form % error, settings) == error


def test_a_crash_is_shown_without_its_stack_trace() -> None:
    settings = VolumeBackup(volume="data", to="/srv", password="correct horse")
    error = "panic: runtime error: slice bounds out of range [16:5]"
    trace = "goroutine 1 [running]:\nmain.main()\n\tgithub.com/restic/restic/cmd/restic/main.go:98 +0x32\n"
    assert output.reason_of(f"{error}\n\n{trace}", settings) == error


def test_the_unfinished_snapshots_and_the_marks_of_losses_of_version_0_9_are_read():
    unfinished, mark = [
        {"time": "2000-01-01T00:00:00Z", "paths": ["/stdin"], "hostname": host, "tags": [tag], "id": id * 8}
        for host, tag, id in (("shop_data", "unfinished", "668b3695"), ("raftyard:loss", "raftyard", "b5d1ac6d"))
    ]

    listing = output.read_snapshots(json.dumps([unfinished, mark]))

    assert [stored.id for stored in listing.worthless] == [unfinished["id"]]
    assert [stored.id for stored in listing.backups] == [mark["id"]]
    assert mark["hostname"] == losses.MARKS
