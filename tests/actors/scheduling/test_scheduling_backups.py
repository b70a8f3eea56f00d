"""While a volume is being restored, or only exists as a backup, none of its replicas starts."""

import pytest
from msgspec.structs import replace
from scheduling_storm import SEED, Storm, in_peace
from scheduling_volumes import DB, VolumeStorm, deploy, found, nodes, on_hosts, run

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.recovery import keep_one_host
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.state.values.volume_backups import Snapshot

OLD, NEW = Snapshot(id="4bba301e", time_ms=1_000), Snapshot(id="4c0ffee1", time_ms=2_000)
BACKUP = {"x-raftyard": {"backup": {"to": "/srv", "password": "secret"}}}


def with_backups():
    """A database on n0, whose volume has two backups."""
    loop = on_hosts()
    deploy(loop, volumes=BACKUP, db=DB)
    assert loop.do(c.StartBackupJob(volume="shop_data", kind="backup")).ok
    assert end(loop, snapshots=(OLD, NEW)).ok
    return loop


def end(loop, **told):
    """The engine has done its job."""
    job = loop.state.volumes.backups()["shop_data"].job
    return loop.do(c.EndBackupJob(volume="shop_data", id=job.id, now_ms=3_000, **told))


def restore(loop, **options):
    """Ask for a restore, and let the engine find its backup."""
    outcome = loop.do(c.RestoreVolume(volume="shop_data", **options))
    if outcome.ok and loop.state.volumes.backups()["shop_data"].job.step == "before":
        assert end(loop).ok
    return outcome


def found_again(loop):
    """The cluster continues on a new host."""
    keep_one_host(loop.state, ())
    loop.state.restore(loop.state.snapshot())


def waits(loop):
    run(loop)
    pending = loop.state.pending_of("shop_db")
    return None if pending is None else pending.reason.partition("; ")[2]


@pytest.mark.slow
def test_replicas_wait_for_the_end_of_a_restore():
    loop = with_backups()
    assert restore(loop, node="n2").ok
    assert loop.state.volumes.backups()["shop_data"].job.snapshot == NEW.id
    assert waits(loop) == "its volume shop_data is being restored on n2"
    assert not loop.do(c.MoveVolume(name="shop_data", node="n1")).ok
    assert not loop.do(c.UseVolume(name="shop_data", node="n1")).ok
    loop.state.restore(loop.state.snapshot())
    assert waits(loop) == "its volume shop_data is being restored on n2"
    replaced = Snapshot(id="4d15ca4d", time_ms=2_500, is_replaced=True)
    assert end(loop, snapshots=(OLD, NEW, replaced)).ok
    assert loop.state.volumes.backups()["shop_data"].newest == NEW
    assert waits(loop) is None
    assert nodes(loop) == ["n2"]


@pytest.mark.slow
def test_after_a_failed_restore_replicas_return_to_their_data():
    loop = with_backups()
    assert restore(loop, node="n2", snapshot="4bb").ok
    assert end(loop, problem="wrong password").ok
    assert waits(loop) is None
    assert nodes(loop) == ["n0"]


def moved_to_a_lost_host():
    """No replica has run with the copy on n1 yet, so n0 still has the other one."""
    loop = with_backups()
    assert loop.do(c.MoveVolume(name="shop_data", node="n1")).ok
    for _ in range(3):
        run(loop)
        [move] = loop.state.volume_table().moving.under_way()
        done = {"id": move.id, "phase": move.phase, "round": move.round, "is_enough": True}
        assert loop.do(c.ContinueVolumeMove(**done)).ok
    loop.status("n1", "down")
    return loop


@pytest.mark.slow
@pytest.mark.parametrize(("node", "problem"), [("n0", "wrong password"), ("n2", "")])
def test_a_restore_never_deletes_what_a_move_has_left(node, problem):
    """It may be the newest data."""
    loop = moved_to_a_lost_host()
    assert restore(loop, node=node).ok
    assert end(loop, problem=problem).ok
    run(loop)
    assert [one for one in leftovers(loop) if not one.is_kept] == []


@pytest.mark.slow
def test_the_only_copy_that_can_be_reached_is_not_deleted_by_mistake():
    loop = moved_to_a_lost_host()
    assert loop.do(c.ForgetVolume(name="shop_data", node="n0")).code == "only-copy"
    loop.status("n1", "ready")
    assert loop.do(c.ForgetVolume(name="shop_data", node="n0")).ok


def leftovers(loop):
    return [*loop.state.volume_table().moving.leftovers.values()]


def test_a_late_report_does_not_delete_what_is_being_restored():
    loop = on_hosts()
    document = {"services": {"db": DB}, "volumes": {"data": BACKUP}}
    loop.do(c.PutStack(name="shop", services=read_stack("shop", document).services))
    loop.settle()
    assert loop.do(c.StartBackupJob(volume="shop_data", kind="list", node="n0")).ok
    assert end(loop, snapshots=(OLD,)).ok
    [(node, task)] = loop.tasks("shop_db").values()
    for state in (TaskState.STARTING, TaskState.RUNNING):
        loop.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, state)])))
        restore(loop, node="n2")
    assert [(one.engine, one.is_kept) for one in leftovers(loop)] == [("c", True)]


def test_a_refused_restore_changes_nothing():
    loop = with_backups()
    assert restore(loop, node="n2").ok
    loop.status("n2", "down")
    assert restore(loop, node="n2").code == "unreachable"
    assert [one.is_kept for one in leftovers(loop)] == [True]


def test_the_advised_restore_avoids_a_node_with_an_old_copy():
    loop = with_backups()
    found(loop, "n1", "shop_data")
    loop.status("n0", "down")
    run(loop)
    advised = loop.state.volumes.data_problem("shop_db").restore_to
    assert restore(loop, node="n1").code == "other-copy"
    assert restore(loop, node=advised).ok


def test_nothing_is_restored_where_an_old_copy_is_being_deleted():
    loop = with_backups()
    assert restore(loop, node="n2").ok
    assert end(loop, problem="the disk is full").ok
    assert restore(loop, node="n2").code == "removing"
    loop.status("n0", "down")
    assert loop.state.volumes.target_after_loss("shop_data") == "n1"


@pytest.mark.parametrize(
    ("wanted", "why"),
    [({"snapshot": "4"}, "no-backup"), ({"snapshot": "5"}, "no-backup"), ({"volume": "other"}, "no-backup")],
)
def test_only_a_certain_backup_is_restored(wanted, why):
    assert with_backups().do(c.RestoreVolume(**({"volume": "shop_data"} | wanted))).code == why


@pytest.mark.slow
def test_a_restored_cluster_does_not_start_services_without_their_data():
    loop = with_backups()
    found_again(loop)
    assert waits(loop) == "its volume shop_data is on a host that has left"
    assert loop.do(c.StartBackupJob(volume="shop_data", kind="list", node="n0")).ok
    assert end(loop, snapshots=(OLD, NEW)).ok
    assert restore(loop, node="n0").ok
    assert end(loop).ok
    assert waits(loop) is None


def test_data_that_a_new_host_still_has_is_only_used_if_a_user_says_so():
    loop = with_backups()
    found_again(loop)
    loop.state.volume_table().record_found_volumes("", ("shop_data",))
    assert waits(loop) == "its volume shop_data is on a host that has left"
    assert loop.do(c.UseVolume(name="shop_data", node="n0")).ok
    assert waits(loop) is None


class AllBackedUp(Storm):
    """All volumes have settings for backups."""

    def do(self, command):
        if isinstance(command, c.PutService):
            names = [mount.source for mount in command.spec.volumes if mount.source]
            backups = tuple([VolumeBackup(volume=name, to="/srv") for name in names])
            command = replace(command, spec=replace(command.spec, backups=backups))
        return super().do(command)


class BackupStorm(VolumeStorm, AllBackedUp):
    """Volumes are backed up and restored all the time, and any of this can fail."""

    def work(self):
        super().work()
        for one in self.state.volumes.backed_up():
            has_any = one.volume in self.state.volumes.backups()
            if not has_any or self.rng.random() < 0.2:
                self.do(c.StartBackupJob(volume=one.volume, kind="backup"))
            if has_any and self.rng.random() < 0.5:
                self.do(c.RestoreVolume(volume=one.volume, node=self.rng.choice(["", self.somebody()])))
        for record in tuple(self.state.volumes.backups().values()):
            # Engines begin to restore once no replica uses the volume.
            is_ready = record.job is not None and (
                not record.job.holds_replicas or self.state.volumes.can_restore(record.volume)
            )
            if is_ready and self.rng.random() < 0.7:
                id, problem = record.job.id, self.rng.choice(["", "", "broken"])
                made = (*(record.snapshots or ()), Snapshot(id=str(id), time_ms=id))
                self.do(c.EndBackupJob(volume=record.volume, id=id, now_ms=0, problem=problem, snapshots=made))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + 5))
def test_whatever_is_restored_replicas_start_with_the_newest_data(seed):
    storm = BackupStorm(seed)
    storm.rage(60)
    in_peace(storm)
    assert storm.state.digest() == storm.other.digest()
