"""What backups and restores do about the volumes that an image declares."""

import pytest
from protected_volumes import Protected

from raftyard.actors.requests import (
    ChangeStack,
    DescribeHealth,
    DescribePlan,
    RemoveStack,
    RemoveVolume,
    RestoreVolume,
    RollBackStack,
    UseVolume,
)
from raftyard.actors.runtimes.simulated.images import SimulatedRegistry
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.queries.volumes import VolumeQueries

pytestmark = pytest.mark.slow
PGDATA = "/var/lib/postgresql/data"


def declare(yard: Protected, path: str, *, is_empty: bool) -> None:
    for engine in yard.engines.values():
        engine.images.with_volumes, engine.images.volume_path = ("postgres",), path
        engine.volumes.empty_paths = (path,) if is_empty else ()


@pytest.mark.parametrize("is_declared", [True, False])
def test_an_anonymous_volume_below_the_volume_is_restored_with_it_on_another_host(is_declared: bool) -> None:
    backup = {"backup": {"to": "sftp:nas:/srv", "password": "secret"}, "on_loss": {"restore_after": "2s"}}
    db = {"image": "postgres", "volumes": ["data:/var/lib/postgresql", *([] if is_declared else [PGDATA])]}
    with Protected() as yard:
        if is_declared:
            declare(yard, PGDATA, is_empty=False)
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": db}, "volumes": {"data": {"x-raftyard": backup}}}))
        yard.run(5)
        assert yard.problems() == []
        [before] = [data.copy() for data in yard.engines["node_1"].volumes.anonymous.values()]
        assert "lacks" not in yard.back_up() and yard.problems() == []
        assert yard.ask(DescribeHealth())["details"] == "2 volumes have a backup."

        yard.engines["node_1"].faults = EngineFaults(is_away=True)
        yard.until(lambda: {*yard.where()} - {"node_1"}, 30)

        [after] = yard.engines[min({*yard.where()} - {"node_1"})].volumes.anonymous.values()
        assert before.written_ns and after.contains(before)


def test_a_backup_of_an_earlier_version_is_incomplete_and_displaces_no_complete_one(monkeypatch) -> None:
    warning = "The last backup of shop_data lacks /data/db, which is in an anonymous volume."
    with Protected() as yard:
        declare(yard, "/data/db", is_empty=False)
        yard.deploy(schedule="", keep={"last": 1})
        yard.run(2)
        complete = yard.back_up()

        monkeypatch.setattr(VolumeQueries, "replica_mounts", lambda *_: ())  # A leader with 0.9.0 sends none.
        yard.back_up()
        incomplete = yard.back_up()
        monkeypatch.undo()
        assert incomplete["lacks"] == ["/data/db"] and yard.problems() == [warning]
        assert [backup["id"] for backup in yard.backups()["results"]] == [incomplete["id"], complete["id"]]

        for named, restored in (("", complete), (incomplete["id"], incomplete)):
            yard.ask(RestoreVolume(volume="shop_data", snapshot=named))
            yard.until(lambda: not yard.backups()["under_way"], 20)
            assert (yard.backups()["restored_from"], yard.backups()["restore_problem"]) == (restored["id"], "")


def test_a_new_volume_is_only_a_danger_where_it_hides_that_of_the_image() -> None:
    with Protected() as yard:
        declare(yard, "/data/db", is_empty=False)
        yard.deploy(schedule="")
        for target, is_danger in (("/data/db", True), ("/dumps", False)):
            db = {"image": "postgres", "volumes": ["data:/data", f"new:{target}"]}
            document = {"services": {"db": db}, "volumes": {"data": {}, "new": {}}}
            dangers = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))["dangers"]
            assert any(danger["kind"] == "starts-empty" for danger in dangers) == is_danger


@pytest.mark.parametrize("successor", ["db", "renamed"])
def test_the_anonymous_volume_of_a_removed_service_is_only_in_danger_until_it_is_deleted(successor: str) -> None:
    def list_dangers() -> list[str]:
        document = {"services": {successor: {"image": "db"}}}
        plan = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
        return [danger["kind"] for danger in plan.get("dangers", [])]

    with Protected() as yard:
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "db", "volumes": ["/data"]}}}))
        yard.run(3)
        [node] = yard.where()
        yard.ask(RemoveStack(stack="shop"))
        yard.run(3)
        assert "starts-empty" in list_dangers()

        yard.ask(RemoveVolume(volume="shop_db.1:anonymous", node=node, accept_loss=True))
        yard.run(3)
        assert list_dangers() == []


@pytest.mark.parametrize("is_empty", [True, False])
def test_only_an_anonymous_volume_with_files_holds_up_a_restore_on_another_host(is_empty: bool) -> None:
    with Protected() as yard:
        declare(yard, "/database", is_empty=is_empty)
        yard.deploy(schedule="", on_loss={"restore_after": "2s"})
        yard.run(2)
        assert "lacks" not in yard.back_up() and yard.problems() == []
        yard.engines["node_1"].faults = EngineFaults(is_away=True)
        yard.until(lambda: "restored_from" in yard.backups(), 30)
        yard.run(5)
        assert any(node != "node_1" for node in yard.where()) == is_empty


def test_an_empty_anonymous_volume_also_follows_back_to_the_former_data() -> None:
    with Protected() as yard:
        declare(yard, "/config", is_empty=True)
        yard.deploy(schedule="")
        yard.run(2)
        yard.back_up()
        yard.ask(RestoreVolume(volume="shop_data", node="node_2"))
        yard.until(lambda: yard.where() == ["node_2"], 20)
        yard.engines["node_2"].faults = EngineFaults(is_away=True)
        yard.run(20)
        yard.ask(UseVolume(volume="shop_data", node="node_1"))
        yard.until(lambda: "node_1" in yard.where(), 10)


def test_the_status_names_the_mount_for_a_volume_that_a_new_image_does_not_declare() -> None:
    with Protected() as yard:
        for engine in yard.engines.values():
            engine.images.with_volumes, engine.images.volume_path = ("old",), "/uploads"
        left = ["The data of shop_db in /uploads is left behind: its new image no longer declares a volume there."]
        for image, mounts, problems in (("old", [], []), ("new", [], left), ("new", ["/uploads"], [])):
            yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": image, "volumes": mounts}}}))
            yard.run(3)
            assert yard.problems() == problems


@pytest.mark.parametrize("new_image", ["app", "other"])
def test_a_dropped_volume_is_reported_whatever_the_name_of_the_image_and_until_a_rollback(new_image: str) -> None:
    def deploy(image: str) -> None:
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": image}}}, pull=True))
        yard.run(8)

    with Protected() as yard:
        registry = SimulatedRegistry()
        first = registry.publish("app")
        for engine in yard.engines.values():
            engine.images.registry, engine.images.with_volumes = registry, (first,)
        deploy("app")
        registry.publish("app")
        deploy(new_image)
        [warning] = yard.problems()
        assert "is left behind" in warning

        yard.ask(RollBackStack(stack="shop"))
        yard.run(8)
        assert yard.problems() == []


@pytest.mark.parametrize("mode", ["replicated", "global"])
def test_a_dropped_volume_is_reported_until_it_is_deleted(mode: str) -> None:
    with Protected() as yard:
        for engine in yard.engines.values():
            engine.images.with_volumes = ("old",)
        for image in ("old", "new"):
            yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": image, "deploy": {"mode": mode}}}}))
            yard.run(30)
        [warning] = yard.problems()
        assert "is left behind" in warning

        if mode == "replicated":
            yard.ask(RemoveVolume(volume="shop_db.1:anonymous", node=yard.where()[0], accept_loss=True))
            yard.run(3)
            assert yard.problems() == []
