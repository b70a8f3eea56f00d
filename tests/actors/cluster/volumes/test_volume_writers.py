"""No replica starts on data to which somebody unexpected writes, and declared sharing keeps working."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, DescribeHealth, RemoveStack, RollBackService, RollBackStack
from raftyard.actors.runtimes.interface import DataMount, VolumeWriter
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.runtimes.volume_writers import select_writers

SLOW_TO_STOP = EngineFaults(ignored_signals=1.0)


def deploy(yard, stack="shop", volume=None, **mounts):
    services = {
        name: {"image": "db", "restart": "always", "stop_grace_period": "2s", "volumes": [mount] if mount else []}
        for name, mount in mounts.items()
    }
    yard.ask(ChangeStack(stack=stack, body={"services": services, "volumes": {"data": volume}}))


def running(yard):
    return sorted(replica.service for replica in yard.engine.seen() if replica.state == "running")


def watch_writers(yard, volume, seconds=5):
    """Return the largest number of replicas that write to the volume at once."""
    most = 0
    for _ in range(seconds * 20):
        yard.run(0.05)
        yard.engine.advance(yard.system.now_ns)
        if volume in yard.engine.volumes.named:
            most = max(most, [*yard.engine.volumes.named[volume].written_ns.values()].count(yard.system.now_ns))
    return most


@pytest.mark.slow
@pytest.mark.parametrize(("source", "volume"), [("data", "shop_data"), ("/srv/db", "/srv/db")])
def test_a_renamed_service_starts_after_the_old_one_has_ended(source, volume):
    with EngineYard(faults=SLOW_TO_STOP, nodes=3) as yard:
        deploy(yard, redis=f"{source}:/data")
        yard.until_running(1)
        deploy(yard, queue=f"{source}:/data")
        assert watch_writers(yard, volume) == 1
        assert running(yard) == ["shop_queue"]


@pytest.mark.slow
def test_a_volume_that_was_handed_over_is_not_shared_by_a_rollback_but_by_a_deployment():
    with EngineYard(faults=SLOW_TO_STOP, nodes=3) as yard:
        deploy(yard, old="data:/data", new="")
        yard.until_running(2)
        deploy(yard, old="", new="data:/data")
        assert watch_writers(yard, "shop_data") == 1
        yard.ask(RollBackService(service="shop_old", confirm=True))
        assert watch_writers(yard, "shop_data") == 1
        yard.ask(RemoveStack(stack="shop"))
        yard.ask(RollBackStack(stack="shop", confirm=True))
        assert watch_writers(yard, "shop_data") == 1
        deploy(yard, old="data:/data", new="data:/data")
        assert watch_writers(yard, "shop_data") == 2


@pytest.mark.slow
def test_a_replica_waits_for_a_container_of_compose_and_names_it():
    with EngineYard(nodes=1) as yard:
        yard.engine.volumes.outsiders["shop-db-1"] = ("shop_data",)
        deploy(yard, db="data:/data", reader="data:/data:ro")
        yard.run(3)
        assert running(yard) == ["shop_reader"]
        problem = yard.ask(DescribeHealth())["problems"][0]
        assert problem["sentence"] == "shop_db cannot start: the container shop-db-1 writes to shop_data."
        assert "`docker stop shop-db-1`" in problem["reason"]
        yard.engine.volumes.outsiders.clear()
        yard.until_running(2)


@pytest.mark.slow
def test_of_two_stacks_that_start_at_once_on_a_directory_one_waits():
    with EngineYard(nodes=1) as yard:
        deploy(yard, db="/srv/db:/data")
        deploy(yard, "copy", db="/srv/db:/data")
        assert watch_writers(yard, "/srv/db") == 1
        [first] = running(yard)
        yard.ask(RemoveStack(stack=first.removesuffix("_db")))
        yard.until(lambda: running(yard) not in ([], [first]))


@pytest.mark.slow
@pytest.mark.parametrize("declared", [{"external": True}, {"x-raftyard": {"shared": True}}])
def test_declared_sharing_works_whoever_starts_first(declared):
    with EngineYard(nodes=1) as yard:
        deploy(yard, web="data:/data", worker="data:/data")
        yard.until_running(2)
        deploy(yard, "tools", {"name": "shop_data"} | declared, cleaner="data:/data")
        yard.until_running(3)
        yard.engine.lose(yard.system.now_ns, [yard.engine.seen()[0].key.task])
        yard.until_running(3)


@pytest.mark.parametrize(
    ("theirs", "is_same_data"),
    [
        ("/srv/pg/data:/backup", True),
        ("/srv/pg:/var/lib/postgresql", True),
        ("/srv/pg/data/base:/var/lib/postgresql/data/base/", True),
        ("/srv/pg/data2:/var/lib/postgresql/data", False),
        ("/srv/pg:/app", False),
        ("/srv:/srv", False),
        ("/:/host", False),
        ("/run/docker.sock:/run/docker.sock", False),
    ],
)
def test_a_parent_directory_only_counts_if_the_data_has_the_same_path(theirs, is_same_data):
    other = VolumeWriter(name="other", mounts=(DataMount(*theirs.split(":")),))
    assert bool(select_writers([DataMount("/srv/pg/data", "/var/lib/postgresql/data")], [other])) == is_same_data
