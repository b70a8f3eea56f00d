"""Replicas, restores and moves wait for a directory that must exist, instead of creating it."""

from collections.abc import Iterator
from typing import Any

import pytest
from volume_machines import Machines

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    BackUpVolume,
    ChangeStack,
    DescribeHealth,
    DescribeStack,
    DescribeVolume,
    DescribeVolumeBackups,
    MoveVolume,
    RestoreVolume,
)

pytestmark = pytest.mark.slow
DB = "/mnt/disk/db"
PLAIN = f"{DB}:/data"
BOUND = "data:/data"
REQUIRED = {"type": "bind", "source": DB, "target": "/data", "bind": {"create_host_path": False}}
BACKUP = {"to": "sftp:backup@10.0.0.9:/backups", "password": "secret"}


def deploy(yard: Machines, *mounts: Any, like_compose: bool = False, **ours: Any) -> None:
    db = {"image": "postgres", "restart": "always", "volumes": [*mounts]}
    db["deploy"] = {"placement": {"constraints": ["node.id != node_0"]}}
    data = {"driver_opts": {"type": "none", "o": "bind", "device": DB}, "x-raftyard": ours}
    body = {"services": {"db": db}, "volumes": {"data": data}, "x-raftyard": {"like_compose": like_compose}}
    yard.ask(ChangeStack(stack="shop", body=body))


def start(yard: Machines, mount: Any, **settings: Any) -> str:
    deploy(yard, mount, **settings)
    yard.until(lambda: len(yard.where()) == 1, 30)
    yard.run(15)
    return yard.where()[0]


def reboot_without_disk(yard: Machines, node: str) -> None:
    yard.engines[node].volumes.unmounted = (DB,)
    yard.engines[node].restart(yard.system.now_ns, 1, loses_replicas=True)
    yard.run(30)


def problems(yard: Machines) -> list[Any]:
    return yard.ask(DescribeHealth())["problems"]


def containers(yard: Machines, node: str) -> list[tuple[str, str]]:
    return [(replica.id, replica.state) for replica in yard.engines[node].seen()]


def back_up(yard: Machines) -> None:
    yard.ask(BackUpVolume(volume=DB))
    yard.until(lambda: yard.ask(DescribeVolumeBackups(volume=DB))["results"], 30)
    yard.run(2)


@pytest.fixture
def yard() -> Iterator[Machines]:
    with Machines() as made:
        for engine in made.engines.values():
            engine.volumes.repositories = made.engines["node_0"].volumes.repositories
        yield made


@pytest.mark.parametrize("like_compose", [False, True], ids=["new container", "kept container"])
@pytest.mark.parametrize("mount", [BOUND, REQUIRED], ids=["o=bind", "create_host_path"])
def test_a_service_waits_for_its_disk_and_says_why(yard: Machines, mount: Any, like_compose: bool) -> None:
    home = start(yard, mount, like_compose=like_compose)

    reboot_without_disk(yard, home)

    assert yard.where() == []
    assert [problem["sentence"] for problem in problems(yard)] == [
        f"shop_db cannot start: {DB} does not exist on {home}."
    ]
    yard.engines[home].volumes.unmounted = ()
    yard.until(lambda: yard.where() == [home] and not problems(yard), 15)


def test_requiring_a_directory_replaces_no_container_and_protects_the_one_that_runs(yard: Machines) -> None:
    """This is the first deployment after an upgrade from 0.9, which stored such a volume as a plain mount."""
    home = start(yard, PLAIN, like_compose=True)
    before = containers(yard, home)

    start(yard, BOUND, like_compose=True)

    assert containers(yard, home) == before
    assert yard.ask(DescribeStack(stack="shop"))["services"][0]["spec"]["volumes"][0]["options"] == "volume"
    reboot_without_disk(yard, home)
    assert [problem["kind"] for problem in problems(yard)] == ["path-missing"]


def test_a_waiting_replica_starts_once_its_directory_may_be_created(yard: Machines) -> None:
    home = start(yard, REQUIRED)
    reboot_without_disk(yard, home)

    deploy(yard, PLAIN)

    yard.until(lambda: yard.where() == [home], 10)


def test_no_replica_stops_for_a_version_whose_directory_is_missing(yard: Machines) -> None:
    home = start(yard, BOUND)
    before = containers(yard, home)
    yard.engines[home].volumes.unmounted = ("/mnt/other",)
    other = REQUIRED | {"source": "/mnt/other", "target": "/other", "read_only": True}

    deploy(yard, BOUND, other)
    yard.run(30)

    assert containers(yard, home) == before
    assert f"/mnt/other does not exist on {home}, so mount its disk" in problems(yard)[0]["reason"]
    yard.engines[home].volumes.unmounted = ()
    deploy(yard, BOUND, other)
    yard.until(lambda: containers(yard, home) != before and yard.where() == [home] and not problems(yard), 60)


def test_a_directory_with_backups_is_not_restored_in_place_of_its_disk(yard: Machines) -> None:
    home = start(yard, BOUND, backup=BACKUP)
    back_up(yard)
    data = yard.engines[home].volumes.named[DB].copy()
    reboot_without_disk(yard, home)
    assert "If its disk is not mounted, mount it" in problems(yard)[0]["reason"]
    assert problems(yard)[0]["command"] == f"raftyard volume inspect {DB}"

    yard.ask(RestoreVolume(volume=DB))
    yard.run(10)

    assert yard.where() == []
    assert f"{DB} does not exist" in str(yard.ask(DescribeVolume(volume=DB)))
    yard.engines[home].volumes.unmounted = ()
    yard.until(lambda: yard.where() == [home], 60)
    assert yard.engines[home].volumes.named[DB].contains(data)
    assert "restore-failed" not in [problem["kind"] for problem in problems(yard)]


def test_the_status_shows_a_missing_disk_while_its_service_still_runs(yard: Machines) -> None:
    home = start(yard, BOUND, backup=BACKUP)
    back_up(yard)
    yard.engines[home].volumes.unmounted = (DB,)
    yard.run(15)

    assert (yard.where(), [problem["kind"] for problem in problems(yard)]) == ([home], ["volume-unmounted"])
    with pytest.raises(Conflict, match="is missing or empty; mount its disk"):
        yard.ask(BackUpVolume(volume=DB))
    yard.engines[home].volumes.unmounted = ()
    yard.until(lambda: not problems(yard), 30)


def test_the_status_suggests_mounting_the_disk_even_if_the_repository_is_away(yard: Machines) -> None:
    home = start(yard, BOUND, backup=BACKUP)
    back_up(yard)
    yard.engines[home].volumes.repositories.problem = "connection refused"

    reboot_without_disk(yard, home)

    assert "If its disk is not mounted, mount it" in problems(yard)[0]["reason"]


def test_a_directory_only_moves_to_a_host_that_has_it(yard: Machines) -> None:
    home = start(yard, BOUND)
    [other] = {"node_1", "node_2"} - {home}
    yard.engines[other].volumes.unmounted = (DB,)

    yard.ask(MoveVolume(volume=DB, node=other))
    yard.until(lambda: yard.ask(DescribeVolume(volume=DB))["move"]["state"] == "failed", 30)

    assert "mount its disk, or create" in yard.ask(DescribeVolume(volume=DB))["move"]["problem"]
    assert (yard.where(), DB in yard.engines[other].volumes.named) == ([home], False)
    yard.engines[other].volumes.unmounted = ()
    yard.run(15)
    yard.ask(MoveVolume(volume=DB, node=other))
    yard.until(lambda: yard.where() == [other], 60)
