"""Whatever restic, its repository or other programs do, a backup is complete or fails, and a restore loses nothing.

The volume is a directory, as for processes, and restic is real. `instead` runs a few lines before some of its calls.
"""

import os
import re
import shutil
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

import pytest
from msgspec.structs import replace
from restic_case import RESTIC, repository_in, restic, task
from restic_volume import ACL, Volume, describe_tree
from waiting import until

from raftyard.actors.runtimes.interface import BackupControl, EngineConflict, EngineRefused
from raftyard.actors.runtimes.processes import background
from raftyard.actors.runtimes.processes.volume_backups import VolumeBackups
from raftyard.actors.runtimes.restic import commands, lockers, repository
from raftyard.actors.runtimes.restic.commands import Limit
from raftyard.actors.state.specs.backups import Keep

pytestmark = [pytest.mark.engines, pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")]

FAILS = "echo the connection was lost >&2; exit 1"
HANGS = 'touch "$HERE/hangs"; exec sleep 1000'


def lose_packs(volume: Volume, size: str) -> None:
    subprocess.run(["find", volume.to / "data", "-type", "f", "-size", size, "-delete"], check=True)


def damage_a_backup(volume: Volume) -> str:
    """Return the ID of a backup whose photo is neither in the repository nor in the volume any more."""
    (volume.data / "photo").write_bytes(os.urandom(100_000))
    id = volume.run("backup")[-1].id
    (volume.data / "photo").unlink()
    lose_packs(volume, "+50k")
    return id


# -- backups


def test_data_that_has_started_again_does_not_displace_the_earlier_backup(volume: Volume) -> None:
    keep = Keep(last=1)
    released, first = volume.run("backup", keep=keep)
    assert volume.run("backup", keep=keep)[0] == released
    volume.data.rename(volume.folder / "lost")
    volume.data.mkdir()
    volume.run("backup", keep=keep)
    (volume.data / "orders").write_text("none")
    kept = volume.run("backup", keep=keep)
    assert [one.history for one in kept[:3]] == ["", first.history, "empty"]
    assert (len(kept), volume.run("list")) == (4, kept)
    volume.run("restore", is_first=False, snapshot=kept[1].id)
    assert volume.contents() == {"orders": "present"}


def test_a_snapshot_with_unread_files_is_not_a_backup(volume: Volume) -> None:
    before = volume.run("list")
    volume.instead("backup\\ --host*", '$real "$@"; echo "error: read orders: input/output error" >&2; exit 3')
    with pytest.raises(EngineRefused, match="input/output error"):
        volume.run("backup")
    assert volume.run("list") == before
    assert before[0].id in restic(volume.to, "snapshots", "latest", "--host", "shop_data")
    volume.instead("backup\\ --host*", '$real "$@"; echo "error: lstat pid: no such file or directory" >&2; exit 3')
    assert len(volume.run("backup")) == len(restic(volume.to, "list", "snapshots", "-q").split()) == 2


def test_an_upload_that_was_pruned_has_failed_and_the_next_one_is_complete(volume: Volume) -> None:
    before = volume.run("list")
    prunes = 'for file in $(find "$HERE/backups/data" -type f -newer "$HERE/bin/restic" -size +50k); do rm $file; done'
    (volume.data / "large").write_bytes(os.urandom(100_000))
    volume.instead("backup\\ --host*", f'$real "$@"; {prunes}; exit 0')
    with pytest.raises(EngineRefused, match="^another program has pruned the repository"):
        volume.run("backup")
    assert volume.run("list") == before
    volume.as_usual()
    volume.run("check", snapshot=volume.run("backup")[-1].id)


@pytest.mark.parametrize("pause", [False, True])
def test_everything_is_uploaded_again_if_the_repository_has_lost_all_data(volume: Volume, pause: bool) -> None:
    (volume.data / "photo").write_bytes(os.urandom(100_000))
    volume.settle()
    assert not volume.run("backup", pause=pause)[-1].follows_repair
    lose_packs(volume, "+0")

    made = volume.run("backup", pause=pause)[-1]

    assert (made.follows_repair, made.no_copy_reason) == (True, "")
    assert volume.read_backup(made.id) == describe_tree(volume.data)


def test_a_loss_is_remembered_although_the_backup_that_repairs_it_fails(volume: Volume) -> None:
    damaged = damage_a_backup(volume)
    volume.instead("backup\\ --host*", FAILS)
    with pytest.raises(EngineRefused):
        volume.run("backup")
    volume.as_usual()
    control = BackupControl()

    assert volume.run("backup", release=7)[-1].follows_repair
    assert volume.run("backup", keep=Keep(last=2), kept_snapshots=(damaged,), control=control)[-1].follows_repair
    assert not control.cleanup_problem, "the loss is reported once"

    restic(volume.to, "forget", damaged)
    assert not volume.run("backup")[-1].follows_repair
    assert "raftyard:loss" not in restic(volume.to, "snapshots")


def test_a_loss_that_somebody_else_has_repaired_is_found_by_keep_and_by_the_check(volume: Volume) -> None:
    damaged = damage_a_backup(volume)
    restic(volume.to, "rebuild-index")
    volume.run("backup")
    control = BackupControl()

    made = volume.run("backup", keep=Keep(last=1), kept_snapshots=(damaged,), control=control)[-1]
    assert "`restic forget`" in control.cleanup_problem and "append-only" not in control.cleanup_problem

    volume.run("check", snapshot=made.id)
    assert volume.run("backup")[-1].follows_repair


def test_unfinished_snapshots_of_version_0_8_do_not_count_and_are_deleted(volume: Volume) -> None:
    """Those have the date on which they were made."""
    kept = volume.run("backup")[-1]
    for _ in range(2):
        restic(volume.to, "backup", "--host", "shop_data", "--tag", "unfinished", str(volume.data))

    listed = volume.run("backup", keep=Keep(last=2), pause=True)

    assert kept in listed
    assert len(restic(volume.to, "list", "snapshots", "-q").split()) == len(listed)


def test_a_cancelled_restic_leaves_no_lock(volume: Volume) -> None:
    """It does not remove one that it has only just taken. A killed one shows that reliably."""
    lock = 'until [ -n "$(ls "$HERE/backups/locks" | grep -v tmp)" ]; do :; done; kill -STOP $$; : >"$HERE/hangs"'
    volume.instead("prune*", f'({lock}) & mkfifo "$HERE/never"; exec $real backup --stdin <>"$HERE/never"')
    control = BackupControl()
    volume.run("backup")
    with ThreadPoolExecutor() as pool:
        pool.submit(volume.run, "backup", keep=Keep(last=1), control=control)
        until((volume.folder / "hangs").exists)
        control.is_cancelled = True
    assert not [*(volume.to / "locks").iterdir()]


def test_the_lock_of_a_machine_with_the_same_name_stays_until_it_is_stale(volume: Volume, monkeypatch) -> None:
    """Its process does not exist here, so `restic unlock` would remove it."""
    command = [RESTIC, "--repo", volume.to, "backup", "--stdin"]
    variables = os.environ | {"RESTIC_PASSWORD": "a secret"}
    with subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as other:
        locks = until(lambda: restic(volume.to, "list", "locks", "--no-lock", "-q").split())
        other.kill()
    volume.run("backup")
    assert len(volume.run("backup", keep=Keep(last=1))) == 3
    assert restic(volume.to, "list", "locks", "--no-lock", "-q").split() == locks
    monkeypatch.setattr(lockers, "STALE_MS", 0)
    assert len(volume.run("backup", keep=Keep(last=1))) == 2


@pytest.mark.release("long-engine-tests")
def test_two_first_backups_create_their_repository_once(volume: Volume) -> None:
    """They may belong to different clusters, whose leaders know nothing of each other."""
    to, backups = volume.folder / "new", VolumeBackups(volume.folder / "paused")
    tasks = task("backup", to), replace(task("store", to), name="raftyard:cluster", text="{}")
    with ThreadPoolExecutor() as pool:
        assert all(pool.map(lambda one: backups.run(one, volume.data, list), tasks))
    assert len([*(to / "keys").iterdir()]) == 1


def test_only_a_repository_that_has_answered_has_no_backups(volume: Volume, monkeypatch: pytest.MonkeyPatch) -> None:
    assert volume.run("list", to=volume.folder / "new") == ()
    with pytest.raises(EngineRefused, match="^the repository has disappeared"):
        volume.run("list", to=volume.folder / "unmounted", is_first=False)
    monkeypatch.setattr(repository, "OPENING", Limit(total_s=2, idle_s=2, stuck_s=2))  # Newer versions retry.
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(EngineRefused, match="connection refused"):
            volume.run("list", to=f"rest:http://127.0.0.1:{closed.getsockname()[1]}/")


def test_without_a_local_copy_the_last_changes_are_uploaded_during_the_pause(volume: Volume, sleeper) -> None:
    volume.forbid_copies()
    state = f"$(cut -d ' ' -f 3 /proc/{volume.groups[0]}/stat)"
    volume.instead("*", f'[ "$1" != backup ] && [ {state} != T ] || echo "$1 {state}" >>"$HERE/calls"')
    control = BackupControl()
    _, made = volume.run("backup", pause=True, control=control)
    assert (volume.folder / "calls").read_text().splitlines() == ["backup S", "backup T"]
    assert (control.pauses.begun, control.pauses.ended, sleeper() != "T") == (1, 1, True)
    assert len(restic(volume.to, "list", "snapshots", "-q").split()) == 2
    assert made.history
    assert made.no_copy_reason == "unshare: Operation not permitted"


def test_without_a_local_copy_the_pause_only_reads_what_has_changed(volume: Volume) -> None:
    volume.forbid_copies()
    volume.instead("backup\\ --host*", '$real "$@" | tee -a "$HERE/said"; exit')
    volume.run("backup", pause=True)
    (volume.data / "photo").write_text("new")
    volume.run("backup", pause=True)
    counts = re.findall(r"Files: +(\d+) new, +0 changed, +(\d+) unmodified", (volume.folder / "said").read_text())
    assert counts == [("1", "0"), ("0", "1"), ("1", "1"), ("0", "2")]


def test_an_upload_during_which_a_replica_has_started_is_not_a_backup(volume: Volume, sleeper) -> None:
    before, paused = volume.run("list"), volume.folder / "paused"
    volume.forbid_copies()
    backups = VolumeBackups(paused)
    with pytest.raises(EngineConflict, match="has started during the pause"):
        backups.run(task("backup", volume.to, pause=True), volume.data, lambda: volume.groups * paused.exists())
    assert volume.run("list") == before


def test_a_release_ends_its_pause_early_and_leaves_no_backup(volume: Volume, sleeper, monkeypatch) -> None:
    volume.forbid_copies()
    monkeypatch.setattr(commands, "PAUSED_FOR_RELEASE", commands.PAUSED._replace(ends_itself_s=0.5))
    volume.instead("backup*release=7*", f'trap "" INT; {HANGS}')
    with pytest.raises(
        EngineRefused, match="^it would have paused its services for more than 5 s, because it could not"
    ):
        volume.run("backup", pause=True, release=7)
    assert sleeper() != "T"
    assert len(volume.run("list")) == 1


def test_the_backup_of_a_release_stays_until_that_is_no_longer_listed(volume: Volume) -> None:
    keep = Keep(last=1)
    volume.run("backup", keep=keep)
    *_, ordinary, made = volume.run("backup", keep=keep, release=7)
    assert (ordinary.release, made.release) == (0, 7)
    kept = volume.run("backup", keep=keep, kept_snapshots=(made.id,))
    assert (made in kept, ordinary in kept) == (True, False)
    assert made not in volume.run("backup", keep=keep)


def test_a_pause_ends_if_the_copy_makes_no_progress(volume: Volume, sleeper, monkeypatch: pytest.MonkeyPatch) -> None:
    volume.forbid_copies()
    monkeypatch.setattr(commands, "PAUSED", Limit(total_s=100, idle_s=0.5, stuck_s=0.2))
    monkeypatch.setattr(commands, "_MEASURE_S", 0.1)
    volume.instead("backup*raftyard,*node*", HANGS)
    with pytest.raises(EngineRefused, match="^the upload during the pause made no progress for 0.5 s"):
        volume.run("backup", pause=True)
    assert sleeper() != "T"
    assert len(volume.run("list")) == 1


@pytest.mark.parametrize(("kind", "call"), [("backup", "backup*"), ("restore", "restore*"), ("check", "dump*")])
def test_a_job_that_hangs_says_so_and_can_be_cancelled(volume: Volume, kind, call, monkeypatch) -> None:
    monkeypatch.setitem(repository.Repository.script.__kwdefaults__, "limit", Limit(100, 100, stuck_s=0))
    monkeypatch.setitem(repository.Repository.upload.__kwdefaults__, "limit", Limit(100, 100, stuck_s=0))
    control, id = BackupControl(), volume.run("list")[0].id
    volume.instead(call, HANGS)
    with ThreadPoolExecutor() as pool:
        job = pool.submit(volume.run, kind, snapshot=id, control=control)
        until(lambda: (volume.folder / "hangs").exists() and "has made no progress" in control.stuck)
        control.is_cancelled = True
        with pytest.raises(EngineRefused, match="^it was cancelled$"):
            job.result()
    assert volume.contents() == {"orders": "present"}


def test_the_check_needs_no_room_and_notices_missing_data(volume: Volume) -> None:
    id = volume.run("list")[0].id
    volume.instead("restore*", FAILS)
    volume.run("check", snapshot=id)
    min((volume.to / "data").glob("*/*"), key=lambda pack: pack.stat().st_size).unlink()
    restic(volume.to, "rebuild-index")  # Otherwise, restic would retry for a long time.
    with pytest.raises(EngineRefused, match="not found"):
        volume.run("check", snapshot=id)


def test_the_check_notices_a_missing_directory(volume: Volume) -> None:
    (volume.data / "photos").mkdir()
    (volume.data / "photos/teapot").touch()
    earlier = {*volume.to.glob("data/*/*")}
    volume.run("backup")
    lost = {*volume.to.glob("data/*/*")} - earlier
    (volume.data / "orders").write_text("newer")
    id = volume.run("backup")[-1].id  # Only the directory with the photos is in the earlier files.
    for pack in lost:
        pack.unlink()
    restic(volume.to, "rebuild-index")
    with pytest.raises(EngineRefused, match="not found|panic"):  # restic 0.18 crashes.
        volume.run("check", snapshot=id)
    with pytest.raises(EngineRefused):
        volume.run("restore", is_first=False, snapshot=id, accepts_loss=True)
    assert (volume.data / "photos/teapot").exists()


# -- restores


def test_a_restore_reproduces_the_volume(volume: Volume) -> None:
    data = volume.data
    with (data / "image").open("wb") as file:
        file.truncate(64 << 20)
    (data / ".raftyard-notes").write_text("the user's")
    os.link(data / "orders", data / "link")
    os.chown(data, 1000, 1000)
    os.setxattr(data, "user.purpose", b"orders")
    os.setxattr(data, "system.posix_acl_default", ACL)

    def described():
        stats = {file.name: (file.stat(), os.listxattr(file)) for file in (data, *data.iterdir())}
        return {name: (s.st_mode, s.st_uid, s.st_nlink, s.st_mtime_ns, sorted(x)) for name, (s, x) in stats.items()}

    before, made = described(), volume.run("backup")[-1]
    shutil.rmtree(data)
    data.mkdir(mode=0o700)
    os.setxattr(data, "system.posix_acl_default", ACL)
    volume.run("restore", is_first=False, snapshot=made.id)
    assert described() == before
    if "--sparse" in restic(volume.to, "restore", "--help"):
        assert (data / "image").stat().st_blocks < 8_192


def test_a_restore_adds_no_acls_and_keeps_holes_beside_many_small_files(volume: Volume) -> None:
    data = volume.data
    with (data / "image").open("wb") as file:
        file.truncate(2 << 20)
    for number in range(600):
        (data / str(number)).write_text("x")
    made = volume.run("backup")[-1]
    for kind in ("access", "default"):
        os.setxattr(data, f"system.posix_acl_{kind}", ACL)
    volume.run("restore", is_first=False, snapshot=made.id)
    assert not [file.name for file in (data, *data.iterdir()) if os.listxattr(file)]
    assert "sparse" in restic(volume.to, "snapshots", made.id)
    if "--sparse" in restic(volume.to, "restore", "--help"):
        assert (data / "image").stat().st_blocks < 1_024


@pytest.mark.parametrize("call", ["stats*", "backup*", "restore*"])
def test_after_a_failure_the_data_is_unchanged_and_is_backed_up_the_next_time(volume: Volume, call: str) -> None:
    volume.instead(call, f'$real "$@" >/dev/null; {FAILS}')
    with pytest.raises(EngineRefused, match="the connection was lost"):
        volume.restore()
    assert volume.contents() == {"orders": "present"}
    volume.as_usual()
    (volume.data / "orders").write_text("newer")
    replaced = volume.restore()[-1]
    assert volume.contents() == {"orders": "a year of orders\n"}
    assert replaced.is_replaced and restic(volume.to, "dump", replaced.id, f"{volume.data}/orders") == "newer"


def test_a_backup_that_does_not_fit_changes_nothing(volume: Volume) -> None:
    volume.instead("-f*", "echo 0; exit", "stat")
    with pytest.raises(EngineRefused, match="^the backup needs 64 MiB, and the disk of node_1 has 0 MiB free$"):
        volume.restore()
    assert volume.contents() == {"orders": "present"}


def test_a_restore_that_has_begun_to_replace_data_is_continued_without_the_repository(volume: Volume) -> None:
    """Replicas would otherwise start with a part of it."""
    id = volume.run("list")[0].id
    volume.instead("*.raftyard-new*", "echo 'mv: disk error' >&2; exit 1", "mv")
    with pytest.raises(EngineConflict, match="disk error"):
        volume.restore()
    volume.as_usual()
    volume.instead("*", FAILS)
    volume.run("restore", is_first=False, snapshot=id, control=BackupControl(is_cancelled=True))
    assert volume.contents() == {"orders": "a year of orders\n"}


def test_a_restore_can_follow_one_whose_watchers_have_yet_to_end(volume: Volume, monkeypatch) -> None:
    before, after = background._LIFELINE.split(" || ")
    monkeypatch.setattr(background, "_LIFELINE", f"{before} && exec sleep 10 || {after}")
    volume.restore()
    volume.restore()
    assert volume.contents() == {"orders": "a year of orders\n"}


def test_two_restores_of_a_directory_exclude_each_other(volume: Volume) -> None:
    control = BackupControl()
    volume.instead("restore*", HANGS)
    with ThreadPoolExecutor() as pool:
        pool.submit(volume.restore, control=control)
        until((volume.folder / "hangs").exists)
        with pytest.raises(EngineConflict, match="an earlier start"):
            volume.restore()
        control.is_cancelled = True


@pytest.mark.parametrize("code", [0, 1])
def test_a_stored_backup_counts_although_nothing_can_be_deleted(volume: Volume, code: int) -> None:
    control = BackupControl()
    volume.run("backup")
    volume.instead("forget*", f"echo 403 Forbidden >&2; exit {code}")
    assert len(volume.run("backup", keep=Keep(last=1), control=control)) == 3
    assert control.cleanup_problem == "403 Forbidden. If the repository is append-only, remove `keep`"


@pytest.fixture
def small_disk(tmp_path: Path):
    disk = tmp_path / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2600k", "tmpfs", disk], check=True)
    yield disk
    subprocess.run(["umount", disk], check=True)


@pytest.mark.release("long-engine-tests")
def test_keep_makes_room_in_a_full_repository_and_a_restore_may_do_without(volume: Volume, small_disk: Path) -> None:
    volume.to, random = repository_in(small_disk), Random(0)

    def change_data() -> None:
        (volume.data / "orders").write_bytes(random.randbytes(1 << 20))

    for _ in range(2):
        change_data()
        before = volume.run("backup")
    change_data()
    with pytest.raises(EngineRefused, match="no space left.*add `keep`"):
        volume.run("backup")
    with pytest.raises(EngineRefused, match="could not be backed up first.*--accept-loss"):
        volume.restore()
    assert volume.restore(accepts_loss=True) == before
    assert (volume.data / "orders").stat().st_size < 100

    change_data()
    _, newest = volume.run("backup", keep=Keep(last=1))
    assert newest not in before
    volume.run("check", snapshot=newest.id)


def test_keep_spares_the_backups_that_another_cluster_makes_of_its_volume(volume: Volume) -> None:
    staging = volume.data
    volume.run("backup")
    volume.data = volume.folder / "production"  # It is created later, and so has another history.
    volume.data.mkdir()
    (volume.data / "orders").write_text("real")
    for _ in range(2):
        before = volume.run("backup")
    own, *foreign = [backup for backup in before if backup.history]

    volume.data = staging
    after = volume.run("backup", keep=Keep(last=1))

    assert {*foreign} <= {*after} and own not in after
