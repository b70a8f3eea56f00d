"""An engine carries out what the leader wants done with the data of volumes, and says how far it is."""

from collections.abc import Generator, Iterator
from typing import Any

import msgspec
import pytest
from engine_bench import Bench, replica, with_volume

from raftyard.actors.messages import VolumeJob, VolumeJobStatus
from raftyard.actors.replicas.desired_replicas import RuntimeOffer
from raftyard.actors.replicas.engine_messages import ReplicaStates, RunReplicas
from raftyard.actors.replicas.engine_replicas import EngineReplicas
from raftyard.actors.runtimes.interface import BackupTask, EngineAway
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.specs.containers import Healthcheck, Mount
from raftyard.actors.state.values.records import Assignments
from raftyard.actors.units import NS_PER_S

REMOVE = VolumeJob(id=7, kind="remove", volume="shop_data")
RESTORE = VolumeJob(id=9, kind="restore", volume="shop_data", backup=VolumeBackup(volume="data", to="/srv"))
DB = msgspec.structs.replace(replica(1, volumes=(Mount(type="volume", source="data", target="/data"),)), stack="shop")


@pytest.fixture
def bench() -> Iterator[Bench]:
    with with_volume() as made:
        yield made


def tell(bench: Bench, *jobs: VolumeJob, **more: object) -> None:
    bench.version += 1
    told = {"agent": "agent", "cluster": "0", "node": "node_0", "version": bench.version, "wanted": ()} | more
    bench.system.send("engine", RunReplicas(jobs=jobs, **told))


def test_a_copy_that_nobody_needs_is_removed(bench: Bench) -> None:
    tell(bench, REMOVE)
    assert bench.system.run_until(lambda: "shop_data" not in bench.engine.volumes.named, 5)
    bench.system.run(1)
    assert bench.said().jobs == (VolumeJobStatus(id=7, volume="shop_data", round=1, has_ended=True),)
    tell(bench)
    bench.system.run(1)
    assert bench.said().jobs == ()


def test_data_is_not_removed_while_a_replica_uses_it(bench: Bench) -> None:
    bench.engine.images.present["web@sha256:1"] = None
    tell(bench, REMOVE, wanted=(DB,))
    bench.system.run(20)
    assert "shop_data" in bench.engine.volumes.named
    assert bench.said().jobs == (
        VolumeJobStatus(id=7, volume="shop_data", round=1, has_ended=False, problem="a replica uses it"),
    )
    tell(bench, REMOVE)
    assert bench.system.run_until(lambda: "shop_data" not in bench.engine.volumes.named, 20)


def test_data_is_not_regarded_as_removed_while_the_engine_does_not_answer(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    del bench.engine.volumes.named["shop_data"]
    tell(bench)
    bench.system.run(2)
    bench.engine.volumes.named["shop_data"] = SimulatedVolume()
    with monkeypatch.context() as patch:
        patch.setattr(bench.engine.volumes, "list_named", away)
        tell(bench, REMOVE)
        bench.system.run(3)
        assert not bench.said().jobs[0].has_ended
    assert bench.system.run_until(lambda: "shop_data" not in bench.engine.volumes.named, 20)


def test_what_cannot_be_deleted_is_not_regarded_as_removed(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    """It may be half of a database."""
    monkeypatch.setattr(bench.engine.volumes, "remove", lambda _: (step for step in ()))
    tell(bench, REMOVE)
    bench.system.run(3)
    [status] = bench.said().jobs
    assert (status.has_ended, status.problem) == (False, "some of its files cannot be deleted")


def away() -> Iterator[Step]:
    yield Step(kind="list")
    raise EngineAway("it restarts")


def restore_slowly(bench: Bench, monkeypatch: pytest.MonkeyPatch, *jobs: VolumeJob) -> list[int]:
    """Begin to restore a volume, or with these jobs. Each takes 10 s. Returns how many run at any time."""
    counts, back_up = [0], bench.engine.volumes.back_up

    def slow(task: BackupTask) -> Generator[Step, Any, Any]:
        counts.append(counts[-1] + 1)
        until_ns = bench.system.now_ns + 10 * NS_PER_S
        while bench.system.now_ns < until_ns:
            yield Step(kind="list")
        counts.append(counts[-1] - 1)
        return (yield from back_up(msgspec.structs.replace(task, kind="list")))

    monkeypatch.setattr(bench.engine.volumes, "back_up", slow)
    bench.engine.images.present["web@sha256:1"] = None
    tell(bench, *(jobs or (RESTORE,)))
    assert bench.system.run_until(lambda: counts[-1] == 1, 5)
    return counts


def test_a_replica_waits_for_a_restore_that_nobody_wants_any_more(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    counts = restore_slowly(bench, monkeypatch)
    tell(bench, wanted=(DB,))
    bench.system.run(5)
    assert (counts[-1], bench.there()) == (1, {})
    assert bench.system.run_until(lambda: bench.there() == {1: "running"}, 10)
    assert counts[-1] == 0


def test_a_restore_whose_job_changes_is_carried_out_once(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    counts = restore_slowly(bench, monkeypatch)
    tell(bench, msgspec.structs.replace(RESTORE, node="node_7"))
    assert bench.system.run_until(lambda: bench.said().jobs[0].has_ended, 30)
    assert counts == [0, 1, 0]


def test_data_is_not_removed_while_it_is_backed_up(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    counts = restore_slowly(bench, monkeypatch)
    tell(bench, REMOVE)
    assert bench.system.run_until(lambda: "shop_data" not in bench.engine.volumes.named, 30)
    assert counts[-1] == 0


def test_only_one_volume_at_a_time_is_backed_up_to_a_repository(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    bench.engine.volumes.named["shop_files"] = SimulatedVolume()
    backups = [
        msgspec.structs.replace(RESTORE, id=id, kind="backup", volume=volume)
        for id, volume in enumerate(("shop_data", "shop_files"))
    ]
    counts = restore_slowly(bench, monkeypatch, *backups)
    assert bench.system.run_until(lambda: all(one.has_ended for one in bench.said().jobs), 40)
    assert counts == [0, 1, 0, 1, 0]


def test_a_replica_does_not_create_a_volume_that_has_just_disappeared(bench: Bench) -> None:
    bench.engine.images.present["web@sha256:1"] = None
    expect = VolumeJob(id=0, kind="expect", volume="shop_data")
    tell(bench, expect)
    bench.system.run(2)
    data = bench.engine.volumes.named.pop("shop_data")
    tell(bench, expect, wanted=(DB,))
    bench.system.run(5)
    assert (bench.there(), bench.engine.volumes.named, bench.said().jobs) == ({}, {}, ())
    bench.engine.volumes.named["shop_data"] = data
    assert bench.system.run_until(lambda: bench.there() == {1: "running"}, 15)


def test_checks_that_fail_while_a_backup_pauses_a_replica_do_not_count(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    problem, steps = [""], bench.engine.steps

    def back_up(task: BackupTask) -> Iterator[Step]:
        task.control.pauses.begun, problem[0] = 1, "it is paused"
        while problem[0] == "it is paused":
            yield Step(kind="list")
        task.control.pauses.ended = 1

    def call(method: str, arguments: tuple[Any, ...]) -> Generator[Step, Any, Any]:
        result = yield from steps(method, arguments)
        return problem[0] if method == "is_healthy" else result

    monkeypatch.setattr(bench.engine.volumes, "back_up", back_up)
    monkeypatch.setattr(bench.engine, "steps", call)
    bench.engine.images.present["web@sha256:1"] = None
    check = Healthcheck(test=("CMD", "true"), interval_s=0.5, retries=2)
    db = msgspec.structs.replace(DB, spec=msgspec.structs.replace(DB.spec, healthcheck=check))
    tell(bench, wanted=(db,))
    bench.until({1: "RUNNING"})
    tell(bench, msgspec.structs.replace(RESTORE, kind="backup"), wanted=(db,))
    bench.system.run(8)
    assert problem == ["it is paused"]
    bench.until({1: "RUNNING"})
    problem[0] = "it has crashed"
    bench.until({1: "FAILED"}, within_s=5)


def test_a_host_refuses_a_job_that_only_a_later_release_knows(bench: Bench) -> None:
    tell(bench, VolumeJob(id=8, kind="admire", volume="shop_data"))
    bench.system.run(2)
    [status] = bench.said().jobs
    assert status.has_ended
    assert status.problem == "this version of Raftyard cannot admire volumes; update the host"


def test_a_job_goes_to_the_engine_that_has_the_volume() -> None:
    hosted = EngineReplicas("agent", RuntimeOffer(kinds=("container", "process")))
    hosted.take_jobs((REMOVE,))
    hosted.assign(Assignments(node="node_0", version=1), ())
    assert [message.jobs for _, message in hosted.run_requests()] == [(REMOVE,), ()]
    restore = msgspec.structs.replace(RESTORE, runtime="process")
    hosted.take_jobs((restore,))
    assert [message.jobs for _, message in hosted.run_requests()] == [(), (restore,)]
    hosted.take_jobs((REMOVE,))
    hosted.answered(ReplicaStates(kind="process", version=1, states=(), volumes=("shop_data",)))
    assert [message.jobs for _, message in hosted.run_requests()] == [(), (REMOVE,)]
