"""What the next container of a service gets from the previous one, on Docker and on Podman."""

import msgspec
import pytest
from engine_case import HOME, output, wanted
from waiting import until

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines


def replica(task: int, script: str, slot: int = 1, number: int = 7) -> DesiredReplica:
    """A replica with a volume that its image declares (/data), and one that its spec does."""
    made = wanted(task, "sh", "-c", script, kind="container", image="redis:7", volumes=(Mount(target="/own"),))
    return msgspec.structs.replace(made, key=ReplicaKey(HOME, "0", task), slot=slot, number=number)


def told(containers: DockerRuntime, one: DesiredReplica) -> list[str]:
    id = containers.create(one)
    lines = output(containers, id)
    containers.remove(id)
    return lines


def test_the_next_replica_in_a_slot_has_the_data_of_the_previous_one(containers: DockerRuntime):
    assert told(containers, replica(1, "echo a > /data/a; echo b > /own/b")) == []
    assert told(containers, replica(2, "cat /data/a /own/b")) == ["a", "b"]
    assert told(containers, replica(3, "ls /data /own | grep '^[ab]$'", slot=2)) == []
    assert told(containers, replica(4, "ls /data /own | grep '^[ab]$'", number=8)) == []
    unused = containers.volumes.unused()
    assert sorted({(one.service, one.number, one.slot) for one in unused}) == [
        ("shop_web", 7, 1),
        ("shop_web", 7, 2),
        ("shop_web", 8, 1),
    ]
    running = containers.create(replica(5, "sleep 1000"))
    assert {(one.number, one.slot) for one in containers.volumes.unused()} == {(7, 2), (8, 1)}
    containers.volumes.remove_unused(tuple([one.name for one in unused]))  # Those in use stay.
    assert containers.volumes.unused() == ()
    containers.kill(running)
    containers.remove(running)
    assert told(containers, replica(6, "cat /data/a")) == ["a"]


def test_a_container_that_is_started_again_belongs_to_the_next_task_and_has_its_files(containers: DockerRuntime):
    first = replica(1, "echo run >> /etc/runs; wc -l < /etc/runs")
    id = containers.create(first)
    assert output(containers, id) == ["1"]
    assert not containers.was_stopped(id)
    containers.resume(id, msgspec.structs.replace(first, key=ReplicaKey(HOME, "0", 2)))
    assert output(containers, id) == ["2"]
    assert [(one.id, one.key.task) for one in containers.list_replicas()] == [(id, 2)]


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_docker_stop_is_told_from_a_reload_and_from_a_kill(containers: DockerRuntime):
    stopped, killed = (containers.create(replica(slot, "sleep 1000", slot=slot)) for slot in (1, 2))
    with containers._api.client() as client:
        client.kill(killed, "SIGHUP")
        client.kill(stopped, "SIGTERM")  # The first process of a container ignores both.
        assert (containers.is_stopping(stopped), containers.is_stopping(killed)) == (True, False)
        for id in (stopped, killed):
            client.kill(id)
            output(containers, id)
    assert (containers.was_stopped(stopped), containers.was_stopped(killed)) == (True, False)


def test_a_volume_that_exists_with_other_options_is_reported(containers: DockerRuntime):
    def outdated(task: int, **options: str) -> tuple[str, ...]:
        mount = Mount(target="/files", source="files", driver_opts=options)
        id = containers.create(wanted(task, kind="container", image="busybox:1", volumes=(mount,)))
        [found] = [one.outdated_volumes for one in containers.list_replicas() if one.id == id]
        containers.kill(id)
        containers.remove(id)
        return found

    assert outdated(1, type="tmpfs", device="tmpfs", o="nodev") == ()
    assert outdated(2, type="tmpfs", device="tmpfs", o="nodev") == ()
    assert outdated(3, type="tmpfs", device="tmpfs", o="noexec") == ("shop_files",)
    assert outdated(4) == ("shop_files",)


def test_a_new_container_gets_the_name_that_its_service_gives_it_if_that_is_free(containers: DockerRuntime):
    def create(task: int, slot: int = 1) -> str:
        made = wanted(task, kind="container", image="busybox:1", container_name="photos_db")
        return containers.create(msgspec.structs.replace(made, slot=slot))

    def named() -> str:
        with containers._api.client() as client:
            return str(client.inspect_container("photos_db")["Id"])

    first = create(1)
    assert named() == first
    second = create(2)  # Updates may start the next replica before the previous one ends.
    assert named() == first
    containers.rename(first, "replaced_photos_db")
    containers.rename(second, "photos_db")
    other = create(3, slot=2)
    assert named() == second
    assert len(containers.list_replicas()) == 3
    for id in (first, second):
        containers.kill(id)
    containers.rename(second, "ended_photos_db")
    third = create(4)
    assert named() == third
    for id in (first, second, other, third):
        containers.kill(id)
        containers.remove(id)


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_a_store_is_told_from_a_worker_by_its_sockets(containers: DockerRuntime):
    store, worker = containers.create(replica(1, "redis-server")), containers.create(replica(2, "sleep 1000", slot=2))
    until(lambda: containers.find_listening((store, worker)) == {store: True, worker: False})
