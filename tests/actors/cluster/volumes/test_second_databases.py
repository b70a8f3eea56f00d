"""No second database server starts on the files of another, however the user asks for it."""

import pytest
from engine_yard import EngineYard, TwoEngines

from raftyard.actors.errors import NotPermitted
from raftyard.actors.messages import Author
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribeHealth,
    DescribePlan,
    SubmitServiceCall,
    UpdateNodeRequest,
)
from raftyard.actors.state.specs.database_files import find_database_files

PGDATA = "/var/lib/postgresql/data"
DB = {"image": "postgres:15", "restart": "unless-stopped", "volumes": [f"data:{PGDATA}"]}
SHARED = {"x-raftyard": {"shared": True}}
NFS = {"driver_opts": {"type": "nfs", "o": "addr=192.0.2.1", "device": ":/db"}}


@pytest.mark.parametrize(
    ("image", "target", "keys", "location"),
    [
        ("postgres:15", f"{PGDATA}/", {}, "data"),
        ("ghcr.io/immich-app/postgres@sha256:" + "0" * 64, "/var/lib/postgresql", {}, "data/data"),
        ("postgres", "/db", {"env": {"PGDATA": "/db/one"}}, "data/one"),
        ("postgres", "/db", {"env": {"PGDATA": "/db/{{.Task.Slot}}"}}, None),
        ("postgres", "/var/lib/postgresql/archive", {}, None),
        ("postgres", PGDATA, {"command": ["sh", "-c", "pg_dump -U postgres"]}, ""),
        ("postgres", PGDATA, {"command": ["sh", "-c", "prepare && exec docker-entrypoint.sh postgres"]}, "data"),
        ("mariadb:11", "/db", {"command": ["--datadir=/db"]}, "data"),
        ("mongo", "/data/db", {}, "data"),
        ("redis", "/data", {"command": ["redis-server", "--appendonly", "yes"]}, "data"),
        ("redis", "/data", {"command": ["redis-sentinel", "/etc/sentinel.conf"]}, None),
        ("redis", "/data", {"command": ["sh", "-ec", "redis-server --appendonly yes"]}, "data"),
        ("valkey/valkey", "/data", {"command": ["tini", "--", "valkey-server"]}, "data"),
        ("bitnami/redis", "/bitnami/redis/data", {"command": ["/opt/bitnami/scripts/redis/run.sh"]}, "data"),
        ("shop-db", "/var/lib/mysql", {}, ""),
        ("shop-web", "/home", {}, None),
        ("wordpress", "/var/www/html", {}, None),
    ],
)
def test_databases_are_recognised_with_their_files(image, target, keys, location):
    spec = read_spec({"image": image, "volumes": [{"source": "data", "target": target}]} | keys, name="db")
    files = find_database_files(spec)
    assert (files and files.location) == location


def deploy(yard, volume=None, stack="shop", **services):
    document = {"services": services, "volumes": {"data": volume}, "x-raftyard": {"like_compose": True}}
    yard.ask(ChangeStack(stack=stack, body=document))
    yard.run(4)


def scale(yard, replicas):
    answer = yard.ask(ChangeService(service="shop_db", body={"replicas": replicas}, is_patch=True))
    yard.run(3)
    return [danger["kind"] for danger in answer.get("dangers", ())]


def problems(yard):
    return [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"] if problem["severity"] != "notice"]


@pytest.mark.slow
@pytest.mark.parametrize("volume", [None, SHARED, NFS])
def test_a_second_replica_waits_and_scaling_back_keeps_the_first(volume):
    with TwoEngines() as yard:
        deploy(yard, volume, db=DB)
        assert (scale(yard, 3), problems(yard)) == (["second-writer"], ["second-database"])
        assert (scale(yard, 1), problems(yard)) == ([], [])
        assert len(yard.engine.starts) + len(yard.own.starts) == 1


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_scaling_back_keeps_the_replica_that_imports(seed):
    with EngineYard(seed, nodes=1) as yard:
        yard.engine.start_times_s = {"shop_db": 3_600}
        deploy(yard, db=DB | {"scale": 3, "healthcheck": {"test": "true"}})
        scale(yard, 1)
        assert len(yard.engine.starts) == len(yard.running_ids()) == 1


@pytest.mark.slow
def test_a_drain_does_not_wait_for_a_successor_that_may_not_start():
    with EngineYard(nodes=2) as yard:
        deploy(yard, NFS | SHARED, db=DB | {"deploy": {"update_config": {"order": "start-first"}}})
        assert yard.there() == ["shop_db on node_0"]
        yard.ask(UpdateNodeRequest(node="node_0", body={"availability": "drain"}))
        yard.run(20)
        assert yard.there() == ["shop_db on node_1"]


@pytest.mark.slow
def test_a_second_service_only_starts_if_it_is_no_server():
    with EngineYard(nodes=1) as yard:
        volume = SHARED | {"name": "common"}
        deploy(yard, volume, db=DB)
        deploy(yard, volume, db=DB, twin=DB, dump=DB | {"command": "sleep 1d"})
        deploy(yard, volume, stack="staging", db=DB)
        assert yard.there() == ["shop_db on node_0", "shop_dump on node_0"]
        assert problems(yard) == ["second-database"] * 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "volume", "dangers"),
    [
        ({"image": "web", "volumes": ["data:/uploads"]}, None, ["second-writer"]),
        ({"image": "web", "volumes": ["data:/uploads"]}, SHARED, []),
        (DB, {"name": "data-{{.Task.Slot}}"}, []),
    ],
)
def test_shared_uploads_and_volumes_per_replica_scale(service, volume, dangers):
    with EngineYard(nodes=1) as yard:
        deploy(yard, volume, db=service)
        assert (scale(yard, 2), scale(yard, 3), len(yard.running_ids()), problems(yard)) == (dangers, [], 3, [])


@pytest.mark.slow
def test_a_container_that_docker_has_started_is_not_its_own_rival():
    with EngineYard(nodes=1) as yard:
        deploy(yard, db=DB)
        [id] = yard.running_ids()
        for command in (yard.engine.stop_container, yard.engine.start_container):
            command(yard.system.now_ns, id)
            yard.run(4)
        assert (yard.running_ids(), problems(yard)) == ([id], [])


@pytest.mark.slow
def test_service_calls_and_the_token_of_the_stack_learn_of_the_danger():
    def plan(body, **options):
        return [danger["kind"] for danger in yard.ask(DescribePlan(body=body, **options))["dangers"]]

    with EngineYard(nodes=1) as yard:
        deploy(yard, db=DB)
        scaling = {"service": {"name": "shop_db", "patch": {"replicas": 2}}}
        call = {"container": {"name": "shop_db"}, "replicas": 2}
        assert plan({"call": call}) == ["second-writer"]
        assert plan(scaling, by=Author(name="ci", stacks=("shop",), reads_all=False)) == ["second-writer"]
        with pytest.raises(NotPermitted):
            plan(scaling, by=Author(name="ci", stacks=("blog",), reads_all=False))
        stored = yard.ask(SubmitServiceCall(body=call))
        assert (stored["status"], stored["stored"]) == ("spreading pending", True)
        assert [danger["kind"] for danger in stored["dangers"]] == ["second-writer"]
        executed = yard.ask(SubmitServiceCall(body=call, wait_s=5))
        assert [danger["kind"] for danger in executed.get("dangers", ())] == ["second-writer"]


@pytest.mark.slow
def test_a_database_in_a_shared_volume_is_updated_without_a_canary():
    with EngineYard(nodes=1) as yard:
        for image in ("postgres:15.1", "postgres:15.2"):
            deploy(yard, SHARED, db=DB | {"image": image, "ports": ["5432:5432"]})
        assert ([replica.version for replica in yard.engine.seen()], problems(yard)) == ([2], [])
