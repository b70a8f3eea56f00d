"""A release waits for a backup of the data that it may change, and fails without it."""

import math
from collections.abc import Iterator
from typing import Any

import pytest
from copied_shop import copied_shop
from database_hosts import BACKUP, DatabaseHosts
from engine_yard import EngineYard

from raftyard.actors.leader.volumes import backups
from raftyard.actors.messages import Author
from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.requests import (
    BackUpVolume,
    ChangeService,
    ChangeStack,
    DescribeHealth,
    DescribeReleases,
    DescribeRollout,
    DescribeStackRollback,
    DescribeVolumeBackups,
    RestartService,
    RestoreVolume,
    RollBackStack,
    UseVolume,
)
from raftyard.actors.rollouts.waiting import poll_rollout
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.machine import ClusterState

SLOW_S = 8


def job(image: str, exit_code: int = 0) -> dict[str, Any]:
    ending = {"simulate": {"run_s": 0.2, "exit_code": exit_code}}
    return {"image": image, "restart": "no", "depends_on": ["db"], "x-raftyard": ending}


def document(*, backup: Any = None, **changed: Any) -> dict[str, Any]:
    web = {"image": "web:1", "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    db = {"image": "db:1", "volumes": ["data:/data"]}
    services = {"db": db, "migrate": job("migrate:1"), "web": web, "static": {"image": "static:1"}}
    for name in services | changed:
        services[name] = {"restart": "always"} | services.get(name, {}) | changed.get(name, {})
    volumes = {"data": {"x-raftyard": {"backup": BACKUP | (backup or {})}}}
    return {"services": services, "volumes": volumes, "x-raftyard": {"like_compose": True}}


class Shop(EngineYard):
    def deploy(self, within_s: float | None = None, by: Author = Author(), **changed: Any) -> None:  # noqa: B008
        self.ask(ChangeStack(stack="shop", body=document(**changed), backup_within_s=within_s, by=by))

    def release(self, **changed: Any) -> Any:
        self.deploy(**changed)
        return self.finish()

    def verdict(self) -> Any:
        return self.ask(DescribeRollout(stack="shop"))

    def finish(self, within_s: float = 40) -> Any:
        return self.until(lambda: (verdict := self.verdict())["is_final"] and verdict, within_s, step_s=0.25)

    def images(self) -> list[str]:
        running = [one.wanted for one in self.engine._replicas.values() if one.state == "running"]
        return sorted(one.spec.image for one in running)

    def backups(self) -> list[Any]:
        return self.ask(DescribeVolumeBackups(volume="shop_data"))["results"]

    def back_up(self) -> None:
        self.ask(BackUpVolume(volume="shop_data"))
        self.until(lambda: not self.ask(DescribeVolumeBackups(volume="shop_data"))["under_way"])

    def slow_down(self, kind: str = "backup", seconds: float = SLOW_S, stuck_after_s: float = math.inf) -> None:
        self.engine.volumes.repositories.takes_s[kind] = seconds
        self.engine.volumes.repositories.stuck_after_s = stuck_after_s

    def await_verdict(self, timeout_s: float) -> Any:
        """Wait as `up` does, and return the last verdict."""
        return [*poll_rollout(lambda _: self.verdict(), lambda: self.now, lambda _: self.run(1), timeout_s)][-1]


OLD = ["db:1", "static:1", "web:1"]
NEW = ["db:1", "static:1", "web:2"]


@pytest.fixture
def shop() -> Iterator[Shop]:
    with Shop(nodes=1) as shop:
        shop.engine.volumes.repositories.epoch_ns = shop.system.wall_ns
        assert shop.release()["state"] == "succeeded"
        assert shop.backups() == []
        yield shop


@pytest.mark.parametrize(
    "changed",
    [
        {"migrate": job("migrate:2")},
        {"migrate": {"command": "other"}},
        {"web": {"image": "web:2"}},
        {"db": {"image": "db:2"}},
        {"worker": {"image": "worker:1", "depends_on": ["db"]}},
        {"static": {"pre_start": [{"command": "migrate"}]}},
    ],
    ids=["job", "job's command", "dependent", "owner", "new service", "step"],
)
def test_nothing_new_starts_before_the_backup_has_ended(shop: Shop, changed: Any) -> None:
    shop.slow_down()
    starts = len(shop.engine.starts)
    shop.deploy(**changed, by=Author(name="ci", stacks=("shop",)))
    shop.run(SLOW_S - 1)
    assert (len(shop.engine.starts), shop.images()) == (starts, OLD)
    running = {"volume": "shop_data", "release": 2, "state": "running", "is_progressing": True}
    assert shop.verdict()["backups"] == [running]
    verdict = shop.finish()
    [made] = shop.backups()
    assert (verdict["state"], verdict["backups"][0]["id"], made["release"]) == ("succeeded", made["id"], 2)
    assert len(shop.engine.starts) > starts


@pytest.mark.parametrize(
    "changed",
    [
        {"web": {"environment": ["A=1"]}},
        {"static": {"image": "static:2"}},
        {"web": {"deploy": {"replicas": 3}}},
        {"migrate": job("migrate:2"), "within_s": 0},
        {"migrate": job("migrate:2"), "backup": {"before_release": False}},
    ],
    ids=["variable", "unrelated image", "scaling", "skipped", "turned off"],
)
def test_other_changes_make_no_backup(shop: Shop, changed: Any) -> None:
    verdict = shop.release(**changed)
    assert (verdict["state"], verdict.get("backups"), shop.backups()) == ("succeeded", None, [])


def test_a_job_that_runs_again_waits_too(shop: Shop) -> None:
    shop.slow_down()
    starts = len(shop.engine.starts)
    shop.ask(ChangeStack(stack="shop", body=document() | {FINDINGS: {"named": ["migrate"]}}))
    shop.run(SLOW_S - 1)
    assert len(shop.engine.starts) == starts
    assert (shop.finish()["backups"][0]["state"], len(shop.engine.starts)) == ("made", starts + 1)


def test_a_newer_image_with_the_same_tag_waits_too(shop: Shop) -> None:
    shop.slow_down()
    shop.engine.images.registry.publish("web:1")
    starts = len(shop.engine.starts)
    shop.ask(ChangeStack(stack="shop", body=document(), pull=True))
    shop.run(SLOW_S - 1)
    assert len(shop.engine.starts) == starts
    assert shop.finish()["backups"][0]["state"] == "made"


def test_a_single_service_waits_but_its_restart_and_rollback_do_not(shop: Shop) -> None:
    shop.ask(ChangeService(service="shop_web", body={"image": "web:2"}, is_patch=True))
    assert shop.finish()["backups"][0]["state"] == "made"
    for request in RestartService(service="shop_db"), RollBackStack(stack="shop"):
        shop.ask(request)
        assert shop.finish()["state"] == "succeeded"
    assert (len(shop.backups()), shop.images()) == (1, OLD)


@pytest.mark.parametrize("slow", ["prepare", "backup"])
def test_a_backup_or_its_dump_is_cancelled_after_the_time_that_the_request_allows(shop: Shop, slow: str) -> None:
    shop.slow_down(slow, 1_000)
    shop.deploy(10, web={"image": "web:2"}, backup={"before": "dump"})
    shop.run(9)
    assert shop.images() == OLD
    verdict = shop.finish(3)
    assert (verdict["state"], shop.images()) == ("failed", OLD)
    [warning] = [problem for problem in verdict["problems"] if problem["kind"] == "release-backup-failed"]
    assert warning["reason"] == "The backup failed: it did not end within 10 s."
    shop.run(2)
    shown = shop.ask(DescribeVolumeBackups(volume="shop_data"))
    assert (shown["under_way"], shown["problem"], shown["results"]) == ("", "", [])


def test_a_long_backup_fails_no_release(shop: Shop) -> None:
    shop.slow_down(seconds=140)
    shop.deploy(migrate=job("migrate:2"), web={"image": "web:2"}, worker={"image": "worker:1"})
    for _ in range(13):
        shop.run(10)
        assert shop.verdict()["state"] == "in-progress"
        assert [one for one in shop.ask(DescribeHealth())["problems"] if one["severity"] == "error"] == []
    assert shop.finish()["state"] == "succeeded"


@pytest.mark.slow
@pytest.mark.parametrize("is_queued", [False, True])
def test_a_backup_that_makes_progress_does_not_use_up_the_time_of_its_caller(shop: Shop, is_queued: bool) -> None:
    shop.slow_down(seconds=70)
    if is_queued:
        shop.ask(BackUpVolume(volume="shop_data"))
    shop.deploy(web={"image": "web:2"})
    assert (shop.await_verdict(30)["state"], shop.images()) == ("succeeded", NEW)


@pytest.mark.slow
@pytest.mark.parametrize("is_queued", [False, True])
def test_a_backup_that_is_stuck_fails_the_release(shop: Shop, is_queued: bool) -> None:
    shop.slow_down(seconds=1_000, stuck_after_s=60)
    if is_queued:
        shop.ask(BackUpVolume(volume="shop_data"))
    shop.deploy(web={"image": "web:2"})
    verdict = shop.await_verdict(30)
    assert (verdict["state"], shop.images()) == ("failed", OLD)
    assert verdict["backups"][0]["problem"] == "it got stuck at shop_data: it has made no progress"


@pytest.mark.slow
def test_a_dump_that_seems_stuck_uses_up_the_time_of_its_caller_but_may_still_end(shop: Shop) -> None:
    shop.slow_down("prepare", 80, stuck_after_s=55)
    shop.deploy(web={"image": "web:2"}, backup={"before": "dump"})
    assert (shop.await_verdict(10)["state"], shop.images()) == ("in-progress", OLD)
    assert shop.finish()["state"] == "succeeded"


@pytest.mark.slow
def test_a_backup_on_a_host_whose_engine_is_away_fails_the_release(shop: Shop) -> None:
    shop.slow_down(seconds=1_000)
    shop.deploy(web={"image": "web:2"})
    shop.run(2)
    shop.engine.faults = EngineFaults(is_away=True)
    shop.until(lambda: not shop.state().backup_waits, 120, step_s=1)
    state = shop.state()
    assert state.begin_halt_search().find_cause(state.service_table().known("shop_web")).kind == "no-backup"


@pytest.mark.slow
def test_a_release_waits_for_a_restore_and_then_backs_up_its_result(shop: Shop) -> None:
    shop.back_up()
    shop.slow_down("restore")
    shop.ask(RestoreVolume(volume="shop_data"))
    verdict = shop.release(web={"image": "web:2"})
    assert (verdict["state"], verdict["backups"][0]["state"]) == ("succeeded", "made")


@pytest.mark.slow
def test_the_repair_of_a_database_that_cannot_run_its_dump_is_backed_up_without_it(shop: Shop) -> None:
    crashing = {"image": "db:2", "x-raftyard": {"simulate": {"run_s": 0.01, "exit_code": 1}}}
    shop.release(db=crashing, backup={"before": "dump"})
    shop.until(lambda: not shop.state().running_count("shop_db"))
    shop.slow_down("prepare", 1_000)
    verdict = shop.release(db={"image": "db:3"}, backup={"before": "dump"})
    assert (verdict["state"], verdict["backups"][0]["state"]) == ("succeeded", "made")


@pytest.mark.slow
@pytest.mark.parametrize("had_failed", [False, True])
def test_only_an_ordinary_backup_is_repeated_after_a_failure(shop: Shop, had_failed: bool, monkeypatch) -> None:
    """Its pause has no limit."""
    monkeypatch.setattr(backups, "AGAIN_MS", 20_000)
    shop.engine.volumes.repositories.problem = "connection refused"
    if had_failed:
        shop.back_up()
    shop.release(web={"image": "web:2"})
    shop.engine.volumes.repositories.problem = ""
    shop.run(25)
    assert len(shop.backups()) == had_failed


@pytest.mark.parametrize("is_rollback", [True, False])
def test_a_rollback_or_a_deployment_without_a_backup_ends_the_wait(shop: Shop, is_rollback: bool) -> None:
    shop.slow_down(seconds=1_000)
    shop.deploy(web={"image": "web:2"})
    shop.run(2)
    if is_rollback:
        shop.ask(RollBackStack(stack="shop"))
    else:
        shop.deploy(0, web={"image": "web:2"})
    assert shop.finish(20)["state"] == "succeeded"
    assert not shop.ask(DescribeVolumeBackups(volume="shop_data"))["under_way"]
    assert shop.images()[-1] == ("web:1" if is_rollback else "web:2")


def test_a_release_that_overtakes_another_shares_its_backup(shop: Shop) -> None:
    shop.slow_down()
    shop.deploy(web={"image": "web:2"})
    shop.run(2)
    assert shop.release(web={"image": "web:3"})["state"] == "succeeded"
    [made], releases = shop.backups(), shop.ask(DescribeReleases(stack="shop"))["results"]
    assert [release["backups"][0]["id"] for release in releases[:2]] == [made["id"]] * 2


def test_the_wait_outlasts_the_server(shop: Shop) -> None:
    shop.slow_down(seconds=20)
    shop.deploy(web={"image": "web:2"})
    shop.run(1)
    copy = ClusterState()
    copy.restore(shop.state().snapshot())
    assert copy.backup_waits == shop.state().backup_waits != {}
    shop.kill_program()
    shop.start_program()
    shop.run(5)
    assert shop.images() == OLD
    assert shop.finish()["backups"][0]["state"] == "made"


def test_a_lost_replica_returns_with_its_old_image_meanwhile(shop: Shop) -> None:
    shop.slow_down(seconds=30)
    shop.deploy(web={"image": "web:2"})
    shop.run(1)
    shop.engine.kill(shop.system.now_ns, count=3)
    shop.until(lambda: shop.images() != OLD)
    shop.until(lambda: shop.images() == OLD, 20)
    assert shop.verdict()["backups"][0]["state"] == "running"


def test_a_backup_that_is_under_way_does_not_count_because_it_lacks_later_writes(shop: Shop) -> None:
    shop.slow_down(seconds=3)
    shop.ask(BackUpVolume(volume="shop_data"))
    shop.release(web={"image": "web:2"})
    assert [backup.get("release") for backup in shop.backups()] == [2, None]


def test_failures_name_the_backup_from_before_the_first_of_them(shop: Shop) -> None:
    shop.release(web={"image": "web:2"})
    first = shop.release(migrate=job("migrate:2", 1), web={"image": "web:3"})
    second = shop.release(migrate=job("migrate:3", 1), web={"image": "web:3"})
    wanted = f"raftyard volume restore shop_data {first['backups'][0]['id']}"
    for answer in first, second, shop.ask(DescribeStackRollback(stack="shop")):
        assert [(one["release"], one["command"]) for one in answer["undoing_backups"]] == [(3, wanted)]
    assert shop.ask(DescribeStackRollback(stack="shop", to_release=1))["undoing_backups"][0]["release"] == 2

    shop.ask(RollBackStack(stack="shop"))
    shop.finish()
    assert "restored_from" not in shop.ask(DescribeVolumeBackups(volume="shop_data"))
    shop.ask(RestoreVolume(volume="shop_data", snapshot=first["backups"][0]["id"]))
    shop.run(10)
    later = shop.release(migrate=job("migrate:4", 1), web={"image": "web:4"})
    for answer in later, shop.ask(DescribeStackRollback(stack="shop")):
        assert [one["release"] for one in answer["undoing_backups"]] == [6]


@pytest.mark.slow
@pytest.mark.parametrize("keep", [{"last": 1}, {}])
def test_they_stay_while_their_releases_are_listed_and_displace_no_others(shop: Shop, keep: Any) -> None:
    for number in range(2, 14):
        shop.release(web={"image": f"web:{number}"}, backup={"keep": keep})
        if number == 2:
            shop.back_up()
    assert len(shop.backups()) == 13
    shop.back_up()
    listed = [backup.get("release") for backup in shop.backups()]
    assert listed == [None, *range(13, 3, -1), *([] if keep else [None] * 3)]


@pytest.mark.slow
def test_a_database_with_standbys_keeps_its_primary() -> None:
    with DatabaseHosts() as hosts:
        backup, web = {"pause": True}, {"image": "web:1", "depends_on": ["db"]}
        primary, epoch = hosts.protect(backup=backup, more={"web": web}), hosts.database().group.epoch
        hosts.repositories.takes_s["backup"] = 6
        hosts.deploy(backup=backup, more={"web": web | {"image": "web:2"}})
        hosts.soon(lambda: not hosts.state().backup_waits)
        assert [backup.state for backup in hosts.state().newest_release("shop").backups] == ["made"]
        assert (hosts.until_complete(), hosts.database().group.epoch) == (primary, epoch)


@pytest.mark.slow
def test_a_stack_with_copies_stays_on_its_host() -> None:
    data = {"backup": BACKUP | {"pause": True}}
    with copied_shop(data=data) as shop:
        source = shop.source
        shop.engine(source).volumes.repositories.takes_s["backup"] = 6
        shop.deploy(data=data, db={"image": "db:2", "volumes": ["data:/data"]})
        shop.until(lambda: not shop.state.backup_waits)
        assert [backup.state for backup in shop.state.newest_release("shop").backups] == ["made"]
        shop.sim.wait(15)
        assert (shop.source, shop.is_running(), shop.is_protected()) == (source, True, True)


@pytest.mark.slow
def test_a_database_is_backed_up_before_it_gets_other_options(shop: Shop) -> None:
    shop.release(db={"image": "redis:7"})
    verdict = shop.release(db={"image": "redis:7", "command": "redis-server --appendonly yes"})
    assert [backup["release"] for backup in verdict["backups"]] == [3]


@pytest.mark.slow
def test_undoing_a_second_failure_names_the_backup_from_before_the_first(shop: Shop) -> None:
    shop.release(migrate=job("migrate:2", 1))
    deployed = shop.ask(ChangeStack(stack="shop", body=document(migrate=job("migrate:3", 1))))
    assert shop.finish()["state"] == "failed"
    plan = shop.ask(DescribeStackRollback(stack="shop", undo=deployed["log_index"]))
    assert [backup["release"] for backup in plan["undoing_backups"]] == [2]


# -- failed backups

MIGRATION = {"migrate": job("migrate:2"), "web": {"image": "web:2"}}


def fail_backup(shop: Shop, **changed: Any) -> Any:
    """Deploy while the repository is unreachable, and check that nothing starts."""
    shop.engine.volumes.repositories.problem = "connection refused"
    starts = len(shop.engine.starts)
    verdict = shop.release(**changed)
    shop.run(5)
    assert (verdict["state"], len(shop.engine.starts), shop.images()) == ("failed", starts, OLD)
    return verdict


@pytest.mark.slow
@pytest.mark.parametrize(
    "changed",
    [
        MIGRATION,
        {"db": {"image": "db:2"}},
        {"worker": {"image": "worker:1", "depends_on": ["db"]}},
        {"static": {"pre_start": [{"command": "migrate"}]}},
    ],
    ids=["job", "owner", "new service", "step"],
)
def test_without_its_backup_a_release_and_its_retry_fail(shop: Shop, changed: Any) -> None:
    for _ in range(2):
        verdict = fail_backup(shop, **changed)
        assert "waits for the backup before the release, which has failed" in verdict["message"]
        assert "--no-backup" in verdict["message"]
        [warning] = [problem for problem in verdict["problems"] if problem["kind"] == "release-backup-failed"]
        assert warning["sentence"] == "Release 2 cannot begin without a backup of shop_data."
        assert (warning["reason"], verdict.get("undoing_backups")) == ("The backup failed: connection refused.", None)
    assert shop.ask(DescribeReleases(stack="shop"))["results"][0]["outcome"] == "failed"
    assert "version-held" in [problem["kind"] for problem in shop.ask(DescribeHealth())["problems"]]

    shop.engine.volumes.repositories.problem = ""
    verdict = shop.release(**changed)

    assert (verdict["state"], verdict["backups"][0]["state"]) == ("succeeded", "made")
    assert shop.ask(DescribeReleases(stack="shop"))["results"][0]["outcome"] == "worked"


@pytest.mark.slow
def test_another_change_a_restart_of_the_server_or_a_crash_does_not_start_it(shop: Shop) -> None:
    outcomes = {service["name"]: service["outcome"] for service in fail_backup(shop, **MIGRATION)["services"]}
    assert outcomes["shop_web"] == "still runs release 1"
    fail_backup(shop, **MIGRATION, static={"environment": ["A=1"]})
    shop.kill_program()
    shop.start_program()
    shop.engine.kill(shop.system.now_ns, count=3)
    shop.run(20)
    assert shop.images() == OLD


@pytest.mark.slow
@pytest.mark.parametrize("way", ["rollback", "no backup", "turned off"])
def test_there_are_ways_out_without_the_backup(shop: Shop, way: str) -> None:
    fail_backup(shop, **MIGRATION)
    if way == "rollback":
        shop.ask(RollBackStack(stack="shop"))
    elif way == "no backup":
        shop.deploy(0, **MIGRATION)
    else:
        shop.deploy(**MIGRATION | {"backup": {"before_release": False}})
    assert shop.finish()["state"] == "succeeded"
    assert shop.images() == (OLD if way == "rollback" else NEW)


@pytest.mark.slow
def test_a_required_backup_may_pause_for_longer_but_has_its_time_limit(shop: Shop) -> None:
    shop.slow_down(seconds=20)
    shop.deploy(10, **MIGRATION | {"backup": {"before_release": "required", "pause": True}})
    shop.run(8)
    assert "paused-for-backup" in [problem["kind"] for problem in shop.ask(DescribeHealth())["problems"]]
    assert (shop.finish()["state"], shop.images()) == ("failed", OLD)


@pytest.mark.slow
def test_scaling_does_not_retry_a_release_that_lacks_its_backup(shop: Shop) -> None:
    fail_backup(shop, web={"image": "web:2"})
    shop.engine.volumes.repositories.problem = ""
    shop.ask(ChangeService(service="shop_web", body={"replicas": 2}, is_patch=True))
    shop.run(15)
    assert (shop.images(), shop.backups()) == ([*OLD, "web:1"], [])


@pytest.mark.slow
def test_retrying_one_service_after_the_other_keeps_the_backup_from_before_the_migration(shop: Shop) -> None:
    fail_backup(shop, **MIGRATION)
    shop.engine.volumes.repositories.problem = ""
    shop.ask(ChangeService(service="shop_migrate", body={"image": "migrate:2"}, is_patch=True))
    shop.run(10)
    [before_migration] = shop.backups()

    verdict = shop.release(**MIGRATION)

    assert (verdict["state"], verdict["backups"][0]["id"]) == ("succeeded", before_migration["id"])


@pytest.mark.slow
@pytest.mark.parametrize("first", [{"backup": {"before_release": False}}, {"within_s": 0}], ids=["off", "skipped"])
def test_a_migration_that_has_failed_without_a_backup_needs_one_to_run_again(shop: Shop, first: Any) -> None:
    broken = {"migrate": job("migrate:2", exit_code=1)}
    shop.engine.volumes.repositories.problem = "connection refused"
    shop.release(**broken | first)
    for _ in range(2):
        assert "waits for the backup before the release" in fail_backup(shop, **broken)["message"]
    shop.engine.volumes.repositories.problem = ""
    starts = len(shop.engine.starts)

    for _ in range(2):
        assert "exit code 1" in shop.release(**broken)["message"]

    assert (len(shop.engine.starts), len(shop.backups())) == (starts + 2, 1)


# -- missing data

DISK = "/mnt/disk/db"


def deploy_on_disk(shop: Shop, **changed: Any) -> Any:
    body = document(**changed)
    body["services"]["migrate"]["volumes"] = ["data:/data"]
    body["volumes"]["data"]["driver_opts"] = {"type": "none", "o": "bind", "device": DISK}
    shop.ask(ChangeStack(stack="shop", body=body))
    return shop.finish(90)


def has_migrated(shop: Shop) -> bool:
    return any(one.wanted.spec.image == "migrate:2" for one in shop.engine._replicas.values())


@pytest.mark.slow
@pytest.mark.parametrize("has_backup", [True, False])
@pytest.mark.parametrize("host", ["rebooted", "running", "unaware"])
def test_a_migration_does_not_run_without_its_backup_when_the_disk_returns(host: str, has_backup: bool) -> None:
    with Shop(nodes=1) as shop:
        deploy_on_disk(shop)
        if has_backup:
            shop.ask(BackUpVolume(volume=DISK))
        shop.run(15)
        shop.engine.volumes.unmounted = (DISK,)
        if host == "rebooted":
            shop.engine.restart(shop.system.now_ns, 1, loses_replicas=True)
        if host != "unaware":
            shop.run(15)

        deploy_on_disk(shop, **MIGRATION)
        shop.run(60)
        shop.engine.volumes.unmounted = ()
        shop.run(30)

        verdict = shop.verdict()
        assert (verdict["state"], has_migrated(shop), "db:1" in shop.images()) == ("failed", False, True)
        assert "--no-backup" in str(verdict["problems"])
        verdict = deploy_on_disk(shop, **MIGRATION)
        assert (verdict["state"], verdict["backups"][0]["state"], has_migrated(shop)) == ("succeeded", "made", True)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["restore", "use", "no backup"])
def test_there_are_ways_on_after_the_data_is_lost(shop: Shop, way: str) -> None:
    shop.back_up()
    while shop.engine.lose(shop.system.now_ns):
        pass
    del shop.engine.volumes.named["shop_data"]
    shop.run(15)
    changed = MIGRATION | {"db": {"image": "db:2"}}
    verdict = shop.release(**changed)
    assert "its data is missing; restore it, or start empty with" in verdict["backups"][0]["problem"]

    if way == "no backup":
        shop.deploy(0, **changed)
    shop.ask(UseVolume(volume="shop_data", node="node_0") if way == "use" else RestoreVolume(volume="shop_data"))
    if way != "no backup":
        shop.run(3)
        shop.deploy(**changed)

    shop.until(lambda: shop.images() == ["db:2", "static:1", "web:2"], 90, step_s=1)
