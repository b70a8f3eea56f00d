"""A volume that has backups and no data waits for a restore, or for a decision. Each node has an engine of its own."""

import pytest
from protected_volumes import Protected

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    BackUpVolume,
    ChangeStack,
    DescribeHealth,
    DescribePlan,
    RemoveStack,
    RemoveVolume,
    RestoreVolume,
    UseVolume,
)

pytestmark = pytest.mark.slow

MISSING = "1 replica of shop_db cannot start: the volume shop_data has backups, but no data."


def lose_disk(yard: Protected, node: str = "node_1", volume: str = "shop_data"):
    """The engine no longer has its containers and volumes. Returns what it had."""
    engine = yard.engines[node]
    while engine.lose(yard.system.now_ns):
        pass
    return engine.volumes.named.pop(volume)


def with_backup(yard: Protected, **settings):
    yard.deploy(keep={"daily": 7}, **settings)
    yard.run(2)
    return yard.back_up()


def has_no_data(yard: Protected) -> bool:
    return not any(engine.volumes.named for engine in yard.engines.values())


def test_a_service_does_not_start_empty_and_no_backup_is_made_of_nothing() -> None:
    with Protected() as yard:
        good = with_backup(yard, schedule="*/10 * * * * *")
        lost = lose_disk(yard)
        yard.run(25)
        assert (yard.where(), has_no_data(yard), yard.problems()) == ([], True, [MISSING])
        assert [one["id"] for one in yard.backups()["results"]] == [good["id"]]
        with pytest.raises(Conflict, match="shop_data has no data, and waits for `raftyard volume restore shop_data`"):
            yard.ask(BackUpVolume(volume="shop_data"))
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.until(lambda: yard.where() == ["node_1"], 20)
        assert lost.written_ns.keys() < yard.engines["node_1"].volumes.named["shop_data"].written_ns.keys()


@pytest.mark.parametrize("is_noticed", [True, False])
def test_after_a_failed_restore_the_service_still_waits(is_noticed: bool) -> None:
    with Protected() as yard:
        with_backup(yard, schedule="")
        lose_disk(yard)
        yard.until(lambda: not is_noticed or yard.problems() == [MISSING], 20)
        yard.repositories.problem = "the connection was lost"
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.run(20)
        assert (yard.where(), has_no_data(yard), MISSING in yard.problems()) == ([], True, True)


def test_a_user_can_start_empty_and_the_earlier_backup_stays() -> None:
    with Protected() as yard:
        good = with_backup(yard, schedule="")
        lose_disk(yard)
        yard.until(lambda: yard.problems() == [MISSING], 20)
        yard.ask(UseVolume(volume="shop_data", node="node_2"))
        yard.until(lambda: yard.where() == ["node_2"], 20)
        yard.put(schedule="", keep={"last": 1})  # Periods would spare all these backups anyway.
        yard.back_up()
        newest = yard.back_up()
        listed = [(one["id"], "ends_history" in one) for one in yard.backups()["results"]]
        assert listed == [(newest["id"], False), (good["id"], True)]


def test_data_that_returns_is_used() -> None:
    with Protected() as yard:
        with_backup(yard, schedule="")
        unmounted = lose_disk(yard)
        yard.until(lambda: yard.problems() == [MISSING], 20)
        yard.engines["node_1"].volumes.named["shop_data"] = unmounted
        yard.until(lambda: yard.where() == ["node_1"] and not yard.problems(), 20)


def test_with_on_loss_missing_data_is_restored() -> None:
    with Protected() as yard:
        with_backup(yard, schedule="", on_loss={"restore_after": "5s"})
        lost = lose_disk(yard)
        yard.until(lambda: yard.where() == ["node_1"], 30)
        assert lost.written_ns.keys() < yard.engines["node_1"].volumes.named["shop_data"].written_ns.keys()


def test_a_volume_that_was_deleted_is_not_created_again_while_it_has_backups() -> None:
    with Protected() as yard:
        with_backup(yard, schedule="")
        yard.ask(RemoveStack(stack="shop"))
        yard.until(lambda: not yard.engines["node_1"].seen(), 20)
        yard.run(2)
        yard.ask(RemoveVolume(volume="shop_data", node="node_1", accept_loss=True))
        yard.put(schedule="")
        yard.until(lambda: yard.problems() == [MISSING], 20)
        yard.ask(RestoreVolume(volume="shop_data"))
        yard.until(yard.where, 20)


def test_a_new_cluster_finds_the_backups_of_a_stack_before_it_starts() -> None:
    with Protected() as former:
        with_backup(former, schedule="")
    with Protected(has_data=False) as yard:
        yard.repositories.backups = former.repositories.backups
        yard.put(schedule="")
        yard.until(lambda: yard.problems() == [MISSING], 10)
        assert has_no_data(yard)


def test_a_plan_assumes_that_a_new_volume_has_no_backups() -> None:
    with Protected(has_data=False) as yard:
        volumes = {"data": {"x-raftyard": {"backup": {"to": "/srv", "password": "secret"}}}}
        body = {"services": {"db": {"image": "postgres", "volumes": ["data:/data"]}}, "volumes": volumes}
        summary = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": body}}))["summary"]
        assert (summary["starts"], summary["waits"]) == (1, 0)


def test_a_new_volume_waits_until_its_repository_has_answered() -> None:
    with Protected(has_data=False) as yard:
        yard.repositories.problem = "the connection was refused"
        yard.put(schedule="")
        yard.run(5)
        [problem] = yard.ask(DescribeHealth())["problems"]
        assert (problem["kind"], has_no_data(yard)) == ("volume-unread", True)
        assert problem["reason"].startswith("The last attempt has failed: the connection was refused.")
        with pytest.raises(Conflict, match="not known yet: they cannot be read: the connection was refused"):
            yard.ask(RestoreVolume(volume="shop_data"))
        yard.repositories.problem = ""
        yard.until(lambda: yard.where() and not yard.problems(), 15)


def test_a_directory_that_has_backups_is_not_created_again() -> None:
    with Protected(has_data=False) as yard:
        settings = {"backup": {"to": "/mnt/backups", "password": "secret"}}
        mount = {"type": "bind", "source": "/srv/db", "target": "/data", "x-raftyard": settings}
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "postgres", "volumes": [mount]}}}))
        [node] = yard.until(yard.where, 20)
        yard.run(12)
        yard.ask(BackUpVolume(volume="/srv/db"))
        yard.run(3)
        lost = lose_disk(yard, node, "/srv/db")
        yard.until(lambda: yard.problems() == [MISSING.replace("shop_data", "/srv/db")], 20)
        assert has_no_data(yard)
        yard.ask(RestoreVolume(volume="/srv/db"))
        yard.until(lambda: yard.where() == [node], 20)
        assert lost.written_ns.keys() < yard.engines[node].volumes.named["/srv/db"].written_ns.keys()
