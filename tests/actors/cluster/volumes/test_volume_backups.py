"""Volumes are backed up on a schedule, and `status` says when that fails. Each node has an engine of its own."""

from typing import Any

import pytest
from protected_volumes import EVERY_S, Protected

from raftyard.actors.errors import Conflict, NotFound
from raftyard.actors.leader.volumes import backup_views
from raftyard.actors.messages import Author
from raftyard.actors.requests import (
    BackUpVolume,
    CancelBackupJob,
    DescribeHealth,
    DescribeService,
    DescribeVolume,
    RemoveStack,
    RestoreVolume,
    TransferRequest,
)
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume

pytestmark = pytest.mark.slow


def test_a_volume_is_backed_up_when_it_is_due() -> None:
    with Protected() as yard:
        yard.deploy()
        yard.until(lambda: len(yard.backups()["results"]) == 1, EVERY_S + 5)
        yard.run(EVERY_S)
        newest, oldest = yard.backups()["results"]
        assert (newest["node"], newest["time"] > oldest["time"]) == ("node_1", True)
        assert yard.problems() == []


def test_the_status_says_when_the_first_backup_is_due() -> None:
    with Protected() as yard:
        yard.deploy()
        yard.until(lambda: "The first backup of" in yard.ask(DescribeHealth())["details"], EVERY_S)
        assert "No volume" not in yard.ask(DescribeHealth())["details"]
        yard.until(lambda: yard.ask(DescribeHealth())["details"].endswith("1 volume has a backup."), EVERY_S + 5)


def test_another_leader_neither_repeats_nor_forgets_a_backup() -> None:
    with Protected() as yard:
        yard.deploy()
        yard.until(lambda: len(yard.backups()["results"]) == 1, EVERY_S + 5)
        before = yard.leader()
        yard.ask(TransferRequest(target=next(node for node in yard.engines if node != before)))
        yard.run(EVERY_S / 2)
        assert (yard.leader() != before, len(yard.backups()["results"])) == (True, 1)
        yard.run(EVERY_S / 2 + 1)
        assert len(yard.backups()["results"]) == 2


def test_a_failed_backup_is_a_problem_until_the_next_one_succeeds() -> None:
    with Protected() as yard:
        yard.deploy()
        yard.repositories.problem = "wrong password"
        yard.until(lambda: yard.problems() == ["The last backup of shop_data failed."], EVERY_S + 5)
        yard.repositories.problem = ""
        yard.until(lambda: yard.problems() == [], EVERY_S + 5)


def test_while_its_host_is_down_a_volume_gets_older_and_is_then_backed_up_once() -> None:
    with Protected() as yard:
        yard.deploy()
        yard.until(lambda: len(yard.backups()["results"]) == 1, EVERY_S + 5)
        yard.engines["node_1"].faults = EngineFaults(is_away=True)
        yard.run(3 * EVERY_S)
        assert any(sentence.startswith("The latest backup of shop_data is ") for sentence in yard.problems())
        yard.engines["node_1"].faults = EngineFaults()
        yard.until(lambda: len(yard.backups()["results"]) == 2, EVERY_S / 2)


def test_a_volume_can_be_backed_up_at_any_time() -> None:
    with Protected() as yard:
        with pytest.raises(NotFound, match="shop_data has no backups"):
            yard.backups()
        with pytest.raises(Conflict, match="shop_data has no backups"):
            yard.ask(BackUpVolume(volume="shop_data"))
        yard.deploy(schedule="")
        yard.run(2)
        yard.ask(BackUpVolume(volume="shop_data"))
        yard.until(lambda: len(yard.backups()["results"]) == 1, 5)
        assert yard.backups()["next_backup"] is None


def test_a_service_continues_with_the_backup_that_a_user_has_chosen() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        first = yard.back_up()
        yard.run(5)
        yard.repositories.takes_s["restore"] = 2
        yard.ask(RestoreVolume(volume="shop_data", snapshot=first["id"][:6]))
        waiting = yard.until(lambda: yard.ask(DescribeService(service="shop_db")).get("waiting"), 5)
        assert "restored on node_1" in waiting["summary"]
        yard.until(lambda: yard.where() == ["node_1"], 20)
        assert yard.backups()["restore_problem"] == ""


def test_after_a_failed_restore_a_service_continues_with_what_it_had(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backup_views, "SHOWN_MS", 12_000)
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.repositories.problem = "wrong password"
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.until(lambda: yard.backups()["restore_problem"] == "wrong password", 20)
        assert "shop_data could not be restored." in yard.problems()
        yard.until(lambda: yard.where() == ["node_1"], 10)
        yard.run(12)
        assert "shop_data could not be restored." not in yard.problems()


def test_the_error_of_a_restore_ends_with_the_next_backup_and_events_name_who_asked() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.repositories.problem = "the repository has disappeared"
        yard.ask(RestoreVolume(volume="shop_data", by=Author(name="ops")))
        yard.until(lambda: yard.backups()["restore_problem"], 20)
        yard.repositories.problem = ""

        yard.ask(BackUpVolume(volume="shop_data", by=Author(name="ci")))
        yard.until(lambda: not yard.backups()["under_way"], 5)
        assert yard.backups()["restore_problem"] == ""
        yard.ask(RestoreVolume(volume="shop_data", by=Author(name="ops")))
        yard.until(lambda: yard.events("volume-restored"), 20)

        kinds = "volume-restore-failed", "volume-backup", "volume-restored"
        assert [yard.events(kind)[-1].data["author"] for kind in kinds] == ["ops", "ci", "ops"]


def test_a_volume_can_be_restored_on_another_host() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.ask(RestoreVolume(volume="shop_data", node="node_2"))
        yard.until(lambda: yard.where() == ["node_2"], 20)
        assert yard.copies() == {"node_1": "other", "node_2": "current"}


def test_after_a_loss_a_service_continues_with_the_newest_backup_if_it_may() -> None:
    with Protected() as yard:
        yard.deploy(on_loss={"restore_after": "10s"})
        yard.until(lambda: len(yard.backups()["results"]) == 1, EVERY_S + 5)
        yard.engines["node_1"].faults = EngineFaults(is_away=True)
        [there] = yard.until(lambda: [node for node in yard.where() if node != "node_1"], 30)
        assert any("continues with a backup of shop_data" in sentence for sentence in yard.problems())
        yard.engines["node_1"].faults = EngineFaults()
        yard.until(lambda: yard.where() == [there], 10)
        yard.run(5)
        assert yard.where() == [there]
        assert any("There is other data on node_1" in sentence for sentence in yard.problems())


def test_a_host_that_is_lost_during_a_restore_is_no_different() -> None:
    with Protected() as yard:
        yard.deploy(on_loss={"restore_after": "10s"}, schedule="")
        yard.run(2)
        yard.back_up()
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.engines["node_1"].faults = EngineFaults(is_away=True)
        yard.until(lambda: [node for node in yard.where() if node != "node_1"], 40)


def test_another_repository_begins_without_backups() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.deploy(schedule="", to="sftp:other:/srv")
        yard.until(lambda: yard.backups()["results"] == [], 5)
        yard.back_up()
        assert yard.problems() == []


def test_the_newest_backup_is_checked() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.repositories.problem = "wrong password"
        yard.until(lambda: yard.problems(), 5)
        assert yard.problems() == ["The latest backup of shop_data failed its weekly check."]


def with_blog(yard: Protected, **shop: Any) -> None:
    """A second stack with the same repository, on another host."""
    yard.engines["node_2"].volumes.named["blog_data"] = SimulatedVolume()
    yard.run(11)
    yard.deploy(schedule="", **shop)
    yard.put(stack="blog", schedule="", to="sftp:nas:/srv/")
    yard.run(3)


def test_the_jobs_of_two_hosts_take_turns_at_a_repository() -> None:
    with Protected() as yard:
        with_blog(yard)
        yard.repositories.takes_s["backup"] = 5
        for volume in ("shop_data", "blog_data"):
            yard.ask(BackUpVolume(volume=volume))
        yard.ask(TransferRequest(target=next(node for node in yard.engines if node != yard.leader())))
        assert yard.backups("blog_data")["waits_for"] == "shop_data"
        yard.until(lambda: yard.backups()["results"], 8)
        yard.run(4)
        assert not yard.backups("blog_data")["results"]
        yard.until(lambda: yard.backups("blog_data")["results"], 5)


def test_a_command_that_hangs_before_a_backup_blocks_nothing_and_can_be_cancelled() -> None:
    with Protected() as yard:
        with_blog(yard, before="pg_dump")
        yard.back_up()
        yard.repositories.takes_s["prepare"] = 1_000
        for volume in ("shop_data", "blog_data"):
            yard.ask(BackUpVolume(volume=volume))
        yard.until(lambda: yard.backups("blog_data")["results"], 5)
        yard.until(lambda: yard.problems() == ["The backup of shop_data is stuck."], 65)
        yard.ask(CancelBackupJob(volume="shop_data"))
        yard.until(lambda: yard.backups()["problem"] == "it was cancelled", 5)
        with pytest.raises(Conflict, match="neither being backed up nor restored"):
            yard.ask(CancelBackupJob(volume="shop_data"))


def test_a_restore_ends_a_backup_and_can_be_cancelled_itself() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        first = yard.back_up()
        yard.repositories.takes_s = {"backup": 1_000, "restore": 1_000}
        yard.ask(BackUpVolume(volume="shop_data"))
        yard.run(2)
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.run(5)
        assert (yard.where(), yard.backups()["restored_from"]) == ([], first["id"])
        yard.ask(CancelBackupJob(volume="shop_data"))
        yard.until(lambda: yard.where() == ["node_1"], 10)
        assert (yard.backups()["restore_problem"], len(yard.backups()["results"])) == ("it was cancelled", 1)


def test_a_restore_only_discards_the_present_data_on_request_and_backups_outlast_their_stack() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        for accept_loss, count in ((True, 1), (False, 2)):
            yard.ask(RestoreVolume(volume="shop_data", accept_loss=accept_loss))
            yard.until(lambda: not yard.backups()["under_way"], 20)
            assert len(yard.backups()["results"]) == count

        yard.ask(RemoveStack(stack="shop"))
        former = yard.ask(DescribeVolume(volume="shop_data"))["former_backups"]
        assert (former["count"], former["to"], former["next_backup"]) == (2, "sftp:nas:/srv", None)
        assert len(yard.backups()["results"]) == 2
        with pytest.raises(Conflict, match="deploy its stack"):
            yard.ask(RestoreVolume(volume="shop_data"))


@pytest.mark.parametrize("has_data", [False, True])
def test_the_error_of_earlier_settings_ends_with_them(has_data: bool) -> None:
    with Protected(has_data=False) as yard:
        if has_data:
            yard.put(schedule="")
            yard.until(yard.where, 10)
        yard.repositories.problem = "wrong password"
        yard.put(schedule="", password="mistyped")
        yard.until(lambda: "rong password" in str(yard.ask(DescribeHealth())))
        yard.repositories.problem = ""
        yard.put(schedule="")
        assert "rong password" not in str([yard.ask(DescribeHealth()), yard.backups()])


def test_a_failed_check_is_repeated_after_the_next_backup() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.repositories.takes_s["check"] = 2
        yard.back_up()
        yard.until(lambda: yard.backups()["under_way"] == "check")
        yard.repositories.problem = "a pack is damaged"
        yard.until(yard.problems)
        yard.repositories.problem = ""
        yard.back_up()
        yard.until(lambda: not yard.problems())


def test_a_backup_that_waits_for_its_turn_keeps_the_repository_with_which_it_was_requested() -> None:
    """Otherwise, the failure with a mistyped password would be recorded as one with the right password."""
    with Protected() as yard:
        with_blog(yard)
        yard.repositories.takes_s["backup"] = 5
        for volume in ("shop_data", "blog_data"):
            yard.ask(BackUpVolume(volume=volume))
        yard.run(1)
        yard.put(stack="blog", schedule="", to="sftp:mistyped:/srv")
        yard.run(15)
        yard.put(stack="blog", schedule="", to="sftp:nas:/srv/")
        yard.run(5)
        assert len(yard.backups("blog_data")["results"]) == 1
