"""Removed services keep their definition and anonymous volumes for seven days, and a stack can be rolled back."""

import pytest
from engine_yard import EngineYard

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict, NotPermitted, StaleVersion, UnknownStack
from raftyard.actors.messages import Author
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.state.services import removals

pytestmark = pytest.mark.slow

WEB = {"image": "web", "restart": "always"}
DB = {"image": "db", "restart": "always", "volumes": ["/data"]}


@pytest.fixture
def yard(monkeypatch):
    monkeypatch.setattr(cleanup, "PRUNE_S", 2.0)
    monkeypatch.setattr(removals, "KEPT_MS", 30_000)
    with EngineYard(nodes=1) as yard:
        yield yard
        yard.state().check()


def deploy(yard, **services):
    yard.ask(r.ChangeStack(stack="shop", body={"services": services, "volumes": {"data": None}}))
    yard.run(6)


def roll_back(yard, **options):
    yard.ask(r.RollBackStack(stack="shop", confirm=True, **options))
    yard.run(6)


def running(yard):
    return sorted(f"{replica.service}.{replica.slot}" for replica in yard.engine.seen() if replica.state == "running")


def writers_so_far(yard):
    """Count the replicas that have written to each anonymous volume."""
    return sorted(len(volume.written_ns) for volume in yard.engine.volumes.anonymous.values())


def kept(yard):
    return [volume["name"] for volume in yard.ask(r.DescribeVolumes())["results"] if "kept_for_s" in volume]


@pytest.mark.parametrize("mode", ["replicated", "global"])
def test_the_right_file_brings_back_what_the_wrong_one_removed(yard, mode):
    database = DB | {"deploy": {"mode": mode}}
    deploy(yard, db=database)
    deploy(yard, blog=WEB)
    assert kept(yard) == ["shop_db.1:anonymous"]
    yard.kill_program()
    yard.start_program()
    deploy(yard, db=database)
    assert kept(yard) == []
    yard.run(35)
    assert writers_so_far(yard) == [2]


@pytest.mark.parametrize("is_deleted", [False, True])
def test_the_anonymous_volume_of_a_database_stays_until_the_user_deletes_it(yard, is_deleted):
    postgres = DB | {"image": "postgres:17", "volumes": ["/var/lib/postgresql/data"]}
    deploy(yard, db=postgres, cache=DB)
    deploy(yard, blog=WEB)
    yard.run(65)
    [volume] = yard.ask(r.DescribeVolumes())["results"]
    assert (volume["removed_service"], "kept_for_s" in volume, writers_so_far(yard)) == ("shop_db", False, [1])
    if is_deleted:
        yard.ask(r.RemoveVolume(volume=volume["name"], node=volume["copies"][0]["nodes"][0], accept_loss=True))
        yard.run(35)
        assert (writers_so_far(yard), yard.state().volumes.data_number("shop_db")) == ([], None)
    else:
        deploy(yard, db=postgres)
        assert writers_so_far(yard) == [2]


def test_a_rollback_undoes_the_last_deployment_that_changed_anything_and_then_itself(yard):
    deploy(yard, db=DB, web=WEB)
    with pytest.raises(Conflict, match="no previous deployment"):
        roll_back(yard)
    for _ in range(2):
        deploy(yard, blog=WEB, web=WEB | {"image": "other"})
    preview = yard.ask(r.DescribeStackRollback(stack="shop"))
    assert (preview["restored"], preview["changed"], preview["removed"]) == (["shop_db"], ["shop_web"], ["shop_blog"])
    with pytest.raises(StaleVersion):
        roll_back(yard, version=preview["version"] - 1)
    roll_back(yard, version=preview["version"])
    assert (running(yard), writers_so_far(yard)) == (["shop_db.1", "shop_web.1"], [2])
    assert yard.state().service("shop_web").spec.image == "web"
    roll_back(yard)
    assert running(yard) == ["shop_blog.1", "shop_web.1"]


def test_a_rollback_returns_to_the_image_that_a_tag_meant_before(yard):
    def image():
        return yard.ask(r.DescribeTasks(service="shop_web"))["results"][0]["image"]

    for build in ("sha256:1", "sha256:2"):
        yard.engine.images.names["web"] = build
        yard.engine.images.present[build] = None
        deploy(yard, web=WEB)
        assert image() == build
    roll_back(yard)
    assert image() == "sha256:1"


def test_replicas_that_a_deployment_took_away_return_with_their_data(yard):
    deploy(yard, db=DB | {"deploy": {"replicas": 3}})
    deploy(yard, db=DB | {"deploy": {"replicas": 1}}, web=WEB)
    assert len(kept(yard)) == 2
    roll_back(yard)
    yard.run(35)
    assert writers_so_far(yard) == [1, 2, 2]


@pytest.mark.parametrize("name", ["shop_db", "single"])
def test_scaling_down_keeps_anonymous_volumes_until_their_time_is_over(yard, name):
    def scale(replicas):
        yard.ask(r.ChangeService(service=name, body={"replicas": replicas}, is_patch=True))
        yard.run(6)

    if name == "single":
        yard.serve(name, volumes=[{"target": "/data"}])
    else:
        deploy(yard, db=DB)
    scale(3)
    volumes = dict(yard.engine.volumes.anonymous)
    scale(1)
    assert len(kept(yard)) == 2
    scale(2)
    assert (len(kept(yard)), yard.engine.volumes.anonymous) == (1, volumes)
    yard.run(30)
    assert (kept(yard), writers_so_far(yard)) == ([], [1, 2])


def test_a_removed_stack_can_return_until_its_time_is_over(yard):
    deploy(yard, db=DB)
    yard.run(40)  # Meanwhile, the log does not learn what time it is.
    yard.ask(r.RemoveStack(stack="shop"))
    yard.run(25)
    roll_back(yard)
    assert writers_so_far(yard) == [2]
    yard.ask(r.RemoveStack(stack="shop"))
    yard.run(38)
    assert writers_so_far(yard) == kept(yard) == []
    with pytest.raises(UnknownStack):
        roll_back(yard)


def test_a_kept_volume_can_be_freed_and_jobs_leave_none(yard):
    deploy(yard, db=DB, job={"image": "job", "volumes": ["/data"], "deploy": {"mode": "replicated-job"}})
    assert writers_so_far(yard) == [1, 1]
    yard.ask(r.RemoveService(service="shop_job"))  # A deployment would wait for its end.
    deploy(yard, web=WEB)
    [volume] = kept(yard)
    yard.ask(r.RemoveVolume(volume=volume, node="node_0", accept_loss=True))
    assert writers_so_far(yard) == kept(yard) == []
    deploy(yard, db=DB)
    assert writers_so_far(yard) == [1]


def test_a_single_service_returns_unless_another_has_taken_over_its_volume(yard):
    named = DB | {"volumes": ["data:/data"]}
    deploy(yard, db=DB, redis=named)
    deploy(yard, queue=named)
    with pytest.raises(Conflict, match="shop_queue has taken over shop_data"):
        yard.ask(r.RollBackService(service="shop_redis"))
    assert yard.ask(r.RollBackService(service="shop_db"))["stack"] == "shop"
    yard.run(3)
    assert (running(yard), writers_so_far(yard)) == (["shop_db.1", "shop_queue.1"], [2])


def test_a_service_stays_when_its_profile_is_forgotten(yard):
    deploy(yard, web=WEB, queue=WEB, old=WEB)
    text = "services:\n  web: {image: web, restart: always}\n  queue: {image: web, profiles: [jobs]}\n"
    plan = yard.ask(r.DescribePlan(body={"stack": {"name": "shop", "document": text}}))
    assert plan["summary"]["stops"] == 1
    yard.ask(r.ChangeStack(stack="shop", body=text))
    yard.run(3)
    assert running(yard) == ["shop_queue.1", "shop_web.1"]


def test_a_token_only_rolls_back_to_what_it_could_deploy(yard):
    token = Author(name="ci", stacks=("shop",))
    deploy(yard, web=WEB | {"privileged": True})
    deploy(yard, web=WEB)
    with pytest.raises(NotPermitted):
        roll_back(yard, by=token)
    deploy(yard, blog=WEB)
    with pytest.raises(NotPermitted):
        roll_back(yard, by=Author(name="other", stacks=("blog",)))
    roll_back(yard, by=token)
    assert running(yard) == ["shop_web.1"]


def test_a_rollback_keeps_a_guard_that_was_added_meanwhile(yard):
    deploy(yard, web=WEB | {"x-raftyard": {"domains": [{"name": "shop.test"}]}})
    deploy(yard, site=WEB | {"x-raftyard": {"domains": [{"name": "shop.test", "allow": ["10.0.0.0/8"]}]}})
    roll_back(yard)
    assert yard.state().service("shop_web").spec.domains[0].allow == ("10.0.0.0/8",)


@pytest.mark.parametrize(
    ("service", "volume"),
    [(DB | {"volumes": ["data:/data"]}, "shop_data"), (WEB | {"image": "redis"}, "shop_db.1:anonymous")],
)
def test_a_service_whose_volume_was_pruned_waits_until_it_may_start_empty(yard, service, volume):
    yard.engine.images.with_volumes = ("redis",)
    deploy(yard, db=service)
    for _ in range(2):
        deploy(yard, db=service | {"deploy": {"replicas": 0}})
        yard.engine.volumes.named.clear()
        yard.engine.volumes.anonymous.clear()
        deploy(yard, db=service | {"deploy": {"replicas": 1}})
        assert running(yard) == []
        assert f"{volume} had data" in yard.ask(r.DescribeHealth())["problems"][0]["sentence"]
        assert yard.ask(r.DescribeVolume(volume=volume))["where"] == "missing"
        yard.ask(r.UseVolume(volume=volume, node="node_0"))
        yard.run(3)
        assert running(yard) == ["shop_db.1"]
