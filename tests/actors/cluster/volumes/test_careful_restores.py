"""A restore stops nothing before it has found its backup, and what it has undone does not come back."""

from collections.abc import Iterator
from typing import Any

import pytest
from protected_volumes import Protected

from raftyard.actors.leader.volumes import backups
from raftyard.actors.requests import BackUpVolume, CancelBackupJob, RestoreVolume

pytestmark = pytest.mark.slow


@pytest.fixture
def yard() -> Iterator[Protected]:
    with Protected() as yard:
        yard.deploy(schedule="", keep={"last": 2}, before="dump")
        yard.run(2)
        yield yard


def restore(yard: Protected, id: str = "") -> Any:
    yard.ask(RestoreVolume(volume="shop_data", snapshot=id))
    yard.until(lambda: yard.backups()["under_way"] != "restore", 30)
    return yard.backups()


def list_ids(yard: Protected) -> list[str]:
    return [backup["id"] for backup in yard.backups()["results"] if not backup["is_replaced"]]


@pytest.mark.parametrize("fault", ["no answer", "no backup", "cancelled"])
def test_a_restore_that_cannot_begin_stops_nothing(yard: Protected, fault: str) -> None:
    id, starts = yard.back_up()["id"], len(yard.engines["node_1"].starts)
    yard.repositories.takes_s["find"] = 5
    yard.ask(RestoreVolume(volume="shop_data"))
    if fault == "no answer":
        yard.repositories.problem = problem = "the connection was lost"
    elif fault == "no backup":
        yard.repositories.backups.clear()
        problem = f"the repository has no backup {id} of shop_data"
    else:
        yard.ask(CancelBackupJob(volume="shop_data"))
        problem = "it was cancelled"

    yard.until(lambda: yard.backups()["restore_problem"] == problem, 10)

    yard.run(3)
    assert (yard.where(), len(yard.engines["node_1"].starts)) == (["node_1"], starts)


def test_after_going_back_the_latest_backup_is_the_restored_data_and_none_is_deleted(yard: Protected) -> None:
    good, damaged = yard.back_up()["id"], yard.back_up()["id"]
    yard.repositories.takes_s["prepare"] = 1_000  # `before` would overwrite a restored dump.

    restore(yard, good)

    yard.until(lambda: len(list_ids(yard)) == 3, 20)
    extra = yard.backups()["to_restore"]
    assert list_ids(yard) == [extra, damaged, good]
    yard.repositories.takes_s.clear()
    newest = yard.back_up()["id"]
    assert list_ids(yard) == [newest, extra, damaged]


def test_until_that_backup_exists_the_restored_one_takes_its_place(yard: Protected) -> None:
    good, damaged = yard.back_up()["id"], yard.back_up()["id"]
    yard.repositories.takes_s["backup"] = 1_000
    shown = restore(yard, good)
    assert (shown["to_restore"], shown["other_choice"]) == (good, damaged)

    assert restore(yard)["restored_from"] == good
    assert restore(yard, damaged)["to_restore"] == damaged


def test_restoring_the_latest_backup_makes_no_other(yard: Protected) -> None:
    id = yard.back_up()["id"]
    restore(yard)
    yard.run(10)
    assert list_ids(yard) == [id]


def test_that_backup_fails_no_restore_and_is_repeated(yard: Protected, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backups, "AGAIN_MS", 10_000)
    good, _ = yard.back_up()["id"], yard.back_up()
    restore(yard, good)
    yard.repositories.problem = "the connection was lost"
    yard.until(lambda: yard.backups()["problem"], 20)
    assert (yard.backups()["restore_problem"], yard.where()) == ("", ["node_1"])

    yard.repositories.problem = ""
    yard.until(lambda: len(list_ids(yard)) == 3, 15)


def test_that_backup_makes_way_for_a_user(yard: Protected) -> None:
    good, _ = yard.back_up()["id"], yard.back_up()
    yard.repositories.takes_s["backup"] = 1_000
    restore(yard, good)
    yard.until(lambda: yard.backups()["under_way"] == "backup", 20)
    yard.run(2)
    yard.repositories.takes_s.clear()

    yard.ask(BackUpVolume(volume="shop_data"))

    yard.until(lambda: not yard.backups()["under_way"], 10)
    yard.run(5)
    assert (len(list_ids(yard)), good in list_ids(yard), yard.backups()["problem"]) == (2, False, "")
