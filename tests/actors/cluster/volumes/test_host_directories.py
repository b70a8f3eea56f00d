"""A writable directory of a host keeps its replicas there, like a volume. Each node has a simulated engine."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from upgraded_cluster import UpgradedHosts, running
from volume_machines import Machines

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    BackUpVolume,
    CancelVolumeMove,
    ChangeStack,
    DescribeHealth,
    DescribeVolume,
    DescribeVolumeBackups,
    DescribeVolumes,
    MoveVolume,
    RemoveVolume,
    RestoreVolume,
    UpdateNodeRequest,
    UseVolume,
)
from raftyard.actors.runtimes.interface import ReplicaKey
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume

pytestmark = pytest.mark.slow
DB = "/srv/db"


def stack(*mounts: Any, top: Any = None, **service: Any) -> ChangeStack:
    db = {"image": "postgres", "restart": "always", "volumes": list(mounts or [f"{DB}:/data"])} | service
    return ChangeStack(stack="shop", body={"services": {"db": db}, "volumes": top or {}})


def long_form(**ours: Any) -> dict[str, Any]:
    return {"type": "bind", "source": DB, "target": "/data", "x-raftyard": ours}


def fill(yard: Machines, node: str, writer: str = "compose", name: str = DB) -> SimulatedVolume:
    """Another program has written data there."""
    data = yard.engines[node].volumes.named[name] = SimulatedVolume(written_ns={ReplicaKey(writer, "0", 0): 0})
    return data


def start(yard: Machines, request: ChangeStack) -> str:
    """The node on which the only replica runs."""
    yard.ask(request)
    yard.until(lambda: len(yard.where()) == 1, 20)
    yard.run(2)
    return yard.where()[0]


def copies(yard: Machines, name: str = DB) -> dict[str, str]:
    return {node: one["data"] for one in yard.ask(DescribeVolume(volume=name))["copies"] for node in one["nodes"]}


def move_problem(yard: Machines, name: str = DB) -> str:
    yard.until(lambda: yard.ask(DescribeVolume(volume=name))["move"]["state"] == "failed", 30)
    return str(yard.ask(DescribeVolume(volume=name))["move"]["problem"])


@pytest.fixture
def yard() -> Iterator[Machines]:
    with Machines() as made:
        yield made


@pytest.fixture
def database(yard: Machines) -> Machines:
    """It runs on node_1."""
    fill(yard, "node_1")
    assert start(yard, stack()) == "node_1"
    return yard


BOUND = {"data": {"driver_opts": {"type": "none", "o": "bind", "device": f"{DB}/"}}}


@pytest.mark.parametrize("request_", [stack(), stack("data:/data", top=BOUND)], ids=["directory", "o=bind"])
def test_a_database_stays_on_a_drained_node(yard: Machines, request_: ChangeStack) -> None:
    home = start(yard, request_)
    yard.ask(UpdateNodeRequest(node=home, body={"availability": "drain"}))
    yard.run(20)
    assert yard.where() == [home]
    [volume] = yard.ask(DescribeVolumes())["results"]
    assert (volume["name"], volume["services"]) == (DB, ["shop_db"])


def test_a_database_waits_for_its_host(database: Machines) -> None:
    database.engines["node_1"].restart(database.system.now_ns, 120, loses_replicas=True)
    database.run(100)
    assert database.where() == []
    assert "volume-away" in [one["kind"] for one in database.ask(DescribeHealth())["problems"]]
    database.until(lambda: database.where() == ["node_1"], 60)


@pytest.mark.parametrize(
    "mount",
    [f"{DB}:/data:ro", long_form(anywhere=True), "/var/run/docker.sock:/s", "/etc/localtime:/t", "/dev/dri:/dri"],
    ids=["read-only", "anywhere", "socket", "time zone", "devices"],
)
def test_other_mounts_keep_no_replica_on_its_host(yard: Machines, mount: Any) -> None:
    home = start(yard, stack(mount))
    yard.ask(UpdateNodeRequest(node=home, body={"availability": "drain"}))
    yard.until(lambda: yard.where() and home not in yard.where(), 20)
    assert yard.ask(DescribeVolumes())["results"] == []


def test_a_global_service_has_a_directory_on_each_host(yard: Machines) -> None:
    yard.ask(stack(deploy={"mode": "global"}))
    yard.until(lambda: len(yard.where()) == 3, 20)
    assert yard.ask(DescribeVolumes())["results"] == []


@pytest.mark.parametrize(("is_shared", "most"), [(False, 1), (True, 2)])
def test_start_first_gives_a_directory_one_writer_unless_it_is_shared(
    yard: Machines, is_shared: bool, most: int
) -> None:
    settings = {"deploy": {"update_config": {"order": "start-first"}}}
    start(yard, stack(long_form(shared=is_shared), **settings))
    yard.ask(stack(long_form(shared=is_shared), environment={"VERSION": "2"}, **settings))
    counts = []
    yard.until(lambda: counts.append(len(yard.where())) or yard.now > 30, 60)
    assert (max(counts), counts[-1]) == (most, 1)


@pytest.mark.parametrize("node", ["node_0", "node_1", "node_2"])
def test_the_first_replica_starts_where_the_directory_has_data(yard: Machines, node: str) -> None:
    fill(yard, node)
    assert start(yard, stack()) == node


def test_a_user_chooses_between_directories_with_different_data(yard: Machines) -> None:
    fill(yard, "node_0", "one")
    fill(yard, "node_2", "other")
    yard.ask(stack())
    yard.run(10)
    [problem] = yard.ask(DescribeHealth())["problems"]
    assert (yard.where(), problem["command"]) == ([], f"raftyard volume use {DB} NODE")
    assert "anywhere: true" in problem["reason"]
    yard.ask(UseVolume(volume=DB, node="node_2"))
    yard.until(lambda: yard.where() == ["node_2"], 20)


def test_hosts_that_see_the_same_network_drive_need_no_choice(yard: Machines) -> None:
    yard.engines["node_2"].volumes.named[DB] = fill(yard, "node_1")
    home = start(yard, stack())
    assert home != "node_0"
    assert (copies(yard), yard.ask(DescribeHealth())["problems"]) == ({home: "current"}, [])


def test_services_with_a_directory_and_a_part_of_it_run_on_one_host(yard: Machines) -> None:
    services = {name: {"image": "web", "volumes": [f"{path}:/data"]} for name, path in (("a", DB), ("b", f"{DB}/b"))}
    yard.ask(ChangeStack(stack="shop", body={"services": services}))
    yard.until(lambda: len(yard.where()) == 2, 20)
    [home] = set(yard.where())
    with pytest.raises(Conflict, match="shares files with the directory /srv/db/b"):
        yard.ask(MoveVolume(volume=DB, node=next(node for node in yard.engines if node != home)))


def test_a_directory_moves_with_its_service_and_its_old_files_stay(database: Machines) -> None:
    database.ask(UpdateNodeRequest(node="node_0", body={"availability": "pause"}))
    database.ask(UpdateNodeRequest(node="node_1", body={"availability": "drain", "drain": {"move_volumes": True}}))
    database.until(lambda: database.where() == ["node_2"], 60)
    database.run(20)
    old = database.engines["node_1"].volumes.named[DB]
    assert database.engines["node_2"].volumes.named[DB].contains(old)
    assert copies(database) == {"node_2": "current", "node_1": "old"}
    database.ask(RemoveVolume(volume=DB, node="node_1"))
    assert copies(database) == {"node_2": "current"}
    assert database.engines["node_1"].volumes.named[DB] is old


def test_the_incomplete_copy_of_a_directory_is_deleted(database: Machines) -> None:
    database.ask(MoveVolume(volume=DB, node="node_2"))
    database.until(lambda: DB in database.engines["node_2"].volumes.named, 10)
    database.ask(CancelVolumeMove(volume=DB))
    database.until(lambda: DB not in database.engines["node_2"].volumes.named, 10)


@pytest.mark.parametrize(("mount", "name"), [(DB, DB), ("data", "shop_data")])
def test_a_failed_move_leaves_what_the_target_had(yard: Machines, mount: str, name: str) -> None:
    """The volume is so new that the leader does not know it yet."""
    fill(yard, "node_1", name=name)
    yard.run(15)
    start(yard, stack(f"{mount}:/data", top={"data": None}))
    other = fill(yard, "node_2", "other", name).copy()
    yard.ask(MoveVolume(volume=name, node="node_2"))
    assert "already has" in move_problem(yard, name)
    yard.run(20)
    assert (yard.engines["node_2"].volumes.named.get(name), yard.where()) == (other, ["node_1"])


def test_a_directory_is_backed_up_and_restored_on_another_host(yard: Machines) -> None:
    for engine in yard.engines.values():
        engine.volumes.repositories = yard.engines["node_0"].volumes.repositories
    before = fill(yard, "node_1").copy()
    start(yard, stack(long_form(backup={"to": "sftp:backup@10.0.0.9:/backups", "password": "secret"})))
    yard.run(5)
    yard.ask(BackUpVolume(volume=DB))
    yard.until(lambda: yard.ask(DescribeVolumeBackups(volume=DB))["results"], 30)
    yard.run(2)
    yard.ask(RestoreVolume(volume=DB, node="node_2"))
    yard.until(lambda: yard.where() == ["node_2"], 30)
    assert yard.engines["node_2"].volumes.named[DB].contains(before)


def test_after_an_upgrade_a_running_database_stays_where_it_is(tmp_path: Path) -> None:
    with UpgradedHosts("rules_8_directory", tmp_path) as hosts:
        hosts.until(lambda: hosts.ask("a", DescribeVolumes())["results"])
        hosts.until(lambda: len(running(hosts)) == 1)
        [home] = running(hosts)
        assert home == "a", "it ran there before the upgrade"
        hosts.ask("a", UpdateNodeRequest(node="node_0", body={"availability": "drain"}))
        hosts.run(20)
        assert running(hosts) == [home]
