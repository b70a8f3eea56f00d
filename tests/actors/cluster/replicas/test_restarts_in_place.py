"""In a stack that is like Compose's, a restart keeps the containers of services that stop first."""

import msgspec
import pytest
from engine_bench import replica as desired
from engine_yard import TwoEngines
from kept_shop import DB, LIKE

from raftyard.actors.replicas.engine.kept_containers import KeptContainers
from raftyard.actors.replicas.engine_messages import RunReplicas
from raftyard.actors.replicas.replica_table import ReplicaTable
from raftyard.actors.requests import ChangeStack, DescribeService, RestartService
from raftyard.actors.runtimes.containers.later_tasks import LaterTasks
from raftyard.actors.runtimes.interface import ObservedReplica
from raftyard.actors.state.values import commands

pytestmark = pytest.mark.slow

WORKER = {"image": "worker", "restart": "always", "deploy": {"update_config": {"monitor": "1s"}}}


class Shop(TwoEngines):
    def deploy(self, top=LIKE, **services):
        self.ask(ChangeStack(stack="shop", body={"services": services, "volumes": {"data": None}} | top))
        self.run(7)
        return self.list_tasks()

    def list_tasks(self):
        """Return the task of each container, all of which have to run."""
        seen = [(engine is self.own, replica) for engine in (self.engine, self.own) for replica in engine.seen()]
        assert {replica.state for _, replica in seen} == {"running"}
        return {(is_own, replica.id): replica.key.task for is_own, replica in seen}

    def restart(self, *names, **options):
        for name in names:
            self.ask(RestartService(service=f"shop_{name}", **options))
        self.run(16)
        for name in names:
            assert self.ask(DescribeService(service=f"shop_{name}"))["update"]["state"] == "completed"
        assert not self.engine.broken + self.own.broken
        return self.list_tasks()


@pytest.mark.parametrize("seed", [1, 2])
def test_every_container_runs_again_for_a_new_task(seed):
    with Shop(seed) as shop:
        follows = {"depends_on": {"db": {"condition": "service_started", "restart": True}}}
        before = shop.deploy(db=DB, worker=WORKER | follows | {"scale": 4})
        for names in (["db"], ["db", "db", "worker"]):
            after = shop.restart(*names)
            assert after.keys() == before.keys()
            assert min(after.values()) > max(before.values())
            before = after


@pytest.mark.parametrize("end", ["crash", "stop"])
def test_a_container_that_has_ended_is_started_again(end):
    with Shop() as shop:
        before = shop.deploy(app={"image": "app", "deploy": {"restart_policy": {"delay": "1h"}}})
        if end == "crash":
            shop.engine.kill(shop.system.now_ns)
        else:
            shop.engine.stop_container(shop.system.now_ns, shop.running_ids()[0])
        shop.run(3)
        assert shop.restart("app").keys() == before.keys()


@pytest.mark.parametrize(
    ("top", "keys", "recreate"), [({}, {}, False), (LIKE, {}, True), (LIKE, {"ports": ["8080:80"]}, False)]
)
def test_other_restarts_replace_the_container(top, keys, recreate):
    with Shop() as shop:
        before = shop.deploy(top, app=WORKER | keys)
        assert before.keys().isdisjoint(shop.restart("app", recreate=recreate))


@pytest.mark.parametrize(("end", "in_place"), [([], False), ([True], True)])
def test_stored_restarts_keep_their_meaning(end, in_place):
    assert msgspec.convert(["restart-service", "db", None, 0, *end], commands.RestartService).in_place == in_place


@pytest.mark.parametrize(("end", "version"), [("", "1"), (',"version":3', "3")])
def test_the_file_of_later_tasks_has_the_version_of_a_restarted_container(tmp_path, end, version):
    (tmp_path / "tasks.json").write_text('{"c1":{"task":9,"node":"node_0","since_ns":5' + end + "}}")
    row = {"Id": "c1", "Labels": {"raftyard.task": "2", "raftyard.version": "1"}}
    assert LaterTasks(tmp_path / "tasks.json").relabelled(row)["Labels"]["raftyard.version"] == version


def test_a_list_from_the_middle_of_a_resume_does_not_keep_the_container_from_its_next_stop():
    table, task = ReplicaTable(), desired(1)
    table.assignments["0", "node_0"] = RunReplicas(
        agent="", cluster="0", node="node_0", version=1, wanted=(), kept_slots=(("web", 1, 1),)
    )
    kept = KeptContainers(table, lambda: None, lambda _: False, lambda *_: None)
    fields = {"key": task.key, "kind": "container", "node": "node_0", "service": "web", "slot": 1, "version": 1}
    ended, running = [ObservedReplica(id="c1", state=state, digest="a", **fields) for state in ("ended", "running")]
    kept.note_resume("c1", task)
    kept.reassign((ended,), [task.key], has_compose_stacks=True)
    assert kept.reassign((running,), [], has_compose_stacks=True) == [running]
