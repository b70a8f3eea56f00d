"""No second database server starts on the files of another, however the user asks for it."""

import pytest
from engine_yard import EngineYard, TwoEngines

from raftyard.actors.errors import Conflict, NotPermitted
from raftyard.actors.messages import Author
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    CreateTemporaryService,
    DescribeHealth,
    DescribePlan,
    OpenChannel,
    RemoveService,
    RestartService,
    StartService,
    StopService,
    SubmitServiceCall,
    UpdateNodeRequest,
)
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.specs.databases.commands import runs_server, split_command
from raftyard.actors.state.specs.databases.files import find_database_files
from raftyard.actors.state.specs.databases.images import POSTGRES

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
        ("redis", "/data", {"command": ["/etc/redis.conf"]}, ""),
        ("supabase/postgres", PGDATA, {"command": ["postgres", "-D", "/etc/postgresql"]}, "data"),
        ("postgres", "/db", {"command": ["postgres", "-D", "/settings"], "env": {"PGDATA": "/db/one"}}, "data/one"),
        ("postgres", "/db", {"command": ["postgres", "-c", "data_directory=/db/one", "-D", "/db"]}, "data/one"),
        ("postgres", "/config", {"command": ["postgres", "-D", "/config"]}, "data"),
        ("postgres", PGDATA, {"env": {"PGDATA": "/elsewhere"}}, None),
        ("postgres:19", "/var/lib/postgresql/19/docker", {}, "data"),
        ("postgres:23", "/var/lib/postgresql/23", {}, "data/docker"),
        ("mcr.microsoft.com/mssql/server:2022-latest", "/var/opt/mssql", {}, "data/data"),
        ("example.com/shop/server", "/var/opt/mssql", {}, None),
        ("bitnami/elasticsearch", "/bitnami/elasticsearch/data", {}, "data"),
        ("bitnami/clickhouse", "/bitnami/clickhouse", {}, "data/data"),
        ("shop-db", "/db", {"command": ["mysqld", "--datadir=/db"]}, "data"),
        ("shop-db", "/var/lib/mysql", {}, ""),
        ("shop-web", "/home", {}, None),
        ("wordpress", "/var/www/html", {}, None),
    ],
)
def test_databases_are_recognised_with_their_files(image, target, keys, location):
    spec = read_spec({"image": image, "volumes": [{"source": "data", "target": target}]} | keys, name="db")
    files = find_database_files(spec)
    assert (files and files.location) == location


def test_a_writable_folder_of_settings_is_not_taken_for_the_files():
    volumes = [{"source": "settings", "target": "/etc/postgresql"}, {"source": "data", "target": PGDATA}]
    spec = read_spec({"image": "postgres", "command": ["postgres", "-D", "/etc/postgresql"], "volumes": volumes})
    assert find_database_files(spec).location == "data"


@pytest.mark.parametrize(
    ("command", "is_server"),
    [
        ("-c fsync=off", True),
        ("gosu postgres postgres", True),
        ("su postgres -c 'pg_ctl start'", True),
        ("sh -c 'echo vacuum | postgres --single'", True),
        ("timeout -s INT 60 postgres", True),
        ("env TZ=UTC nice -n 5 postgres", True),
        ("sh -c 'PGPORT=5433 postgres'", True),
        ("sudo -u postgres pg_ctl start", True),
        ("sudo -iu postgres", False),
        ("sudo -u postgres psql postgres", False),
        ("env PGUSER=postgres timeout 60 pg_dump -c postgres", False),
        ("sh -c 'PGPASSWORD= psql postgres'", False),
        ("postgres --version", False),
        ("--help", False),
        ("pg_ctl status", False),
        ("pg_dump -U postgres -c postgres", False),
        ("gosu postgres psql postgres", False),
        ("/backup.sh postgres", False),
        ("bash", False),
    ],
)
def test_servers_are_told_from_clients(command, is_server):
    assert runs_server(POSTGRES, split_command([command])) == is_server


@pytest.mark.parametrize(
    ("image", "command", "env", "is_server"),
    [
        ("postgres:15", "docker-entrypoint.sh -c fsync=off", {}, True),
        ("old-db", "docker-entrypoint.sh postgres", {}, True),
        ("old-db", "docker-entrypoint.sh -c fsync=off", {"PGDATA": "/x/one"}, True),
        ("bitnami/postgresql", "/opt/bitnami/entrypoint.sh /opt/bitnami/run.sh", {}, True),
        ("postgres:15", "docker-entrypoint.sh postgres", {"PGDATA": "/db/two"}, False),
        ("postgres:15", "docker-entrypoint.sh pg_basebackup -U postgres", {}, False),
        ("archiver", "/entrypoint.sh", {"PGDATA": "/db/one"}, False),
        ("redis", "docker-entrypoint.sh redis-server", {}, False),
    ],
)
def test_servers_are_recognised_in_the_containers_of_others(image, command, env, is_server):
    spec = read_spec({"image": "postgres", "env": {"PGDATA": "/db/one"}, "volumes": [{"source": "d", "target": "/db"}]})
    assert find_database_files(spec).is_served_by_container(image, command.split(), env) == is_server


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


SERVER = ("docker-entrypoint.sh", "postgres")


def run(yard, *command):
    """Do what `raftyard run db` does, and return the temporary service."""
    name = yard.ask(CreateTemporaryService(service="shop_db"))["name"]
    yard.run(2)
    [task] = [replica.key.task for replica in yard.engine.seen() if replica.service == name]
    yard.ask(OpenChannel(task=task, command=command, entrypoint=True))
    return name


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "volume"), [("postgres", None), ("postgres", {"name": "data-{{.Task.Slot}}"}), ("own-db", SHARED)]
)
def test_run_starts_clients_but_no_second_server(image, volume):
    with EngineYard(nodes=1) as yard:
        yard.engine.images.commands["own-db"] = SERVER
        deploy(yard, volume, db=DB | {"image": image})
        run(yard, "pg_dump", "-U", "postgres")
        for command in ((), ("-c", "fsync=off"), ("postgres", "--single")):
            with pytest.raises(Conflict, match="second database server .* which shop_db has open"):
                run(yard, *command)


@pytest.mark.slow
def test_run_starts_the_only_server_and_the_service_waits_for_it():
    with EngineYard(nodes=1) as yard:
        deploy(yard, db=DB)
        yard.ask(StopService(service="shop_db"))
        yard.run(2)
        temporary = run(yard)
        yard.ask(StartService(service="shop_db"))
        yard.run(3)
        assert (yard.there(), problems(yard)) == ([f"{temporary} on node_0"], ["second-database"])
        yard.ask(RemoveService(service=temporary))
        yard.run(14)  # The command gets its grace period.
        assert (yard.there(), problems(yard)) == (["shop_db on node_0"], [])


@pytest.mark.slow
@pytest.mark.parametrize("image", ["postgres", "own-db"])
def test_an_external_volume_takes_other_containers_but_no_second_server(image):
    with EngineYard(nodes=1) as yard:
        volumes = yard.engine.volumes
        yard.engine.images.commands["own-db"] = SERVER
        volumes.named["old_data"] = SimulatedVolume()
        volumes.outsiders = {"old-db-1": ("old_data",), "archiver": ("old_data",)}
        volumes.outsider_commands = {"old-db-1": SERVER, "archiver": ("sleep", "1d")}
        deploy(yard, {"external": True, "name": "old_data"}, db=DB | {"image": image})
        [problem] = [problem for problem in yard.ask(DescribeHealth())["problems"] if problem["severity"] == "error"]
        assert not yard.there() and "`docker stop old-db-1`" in problem["reason"]

        del volumes.outsiders["old-db-1"]
        yard.run(22)
        assert (yard.there(), problems(yard)) == (["shop_db on node_0"], [])

        volumes.outsiders["old-db-1"] = ("old_data",)
        yard.run(30)
        assert problems(yard) == ["second-writer"]


@pytest.mark.slow
def test_images_that_were_built_from_a_database_are_known_by_their_commands():
    with EngineYard(nodes=1) as yard:
        yard.engine.images.commands = {"own-db": SERVER, "own-twin": SERVER, "own-archiver": ("archive",)}
        deploy(yard, **{name: DB | {"image": f"own-{name}"} for name in ("db", "twin", "archiver")})
        assert len(yard.there()) == 2 and "shop_archiver on node_0" in yard.there()
        assert problems(yard) == ["second-database"]


@pytest.mark.slow
@pytest.mark.parametrize("restart", ["no", "on-failure"])
def test_a_database_that_shuts_down_is_a_problem_until_it_is_deployed_or_restarted(restart):
    services = {"db": DB | {"restart": restart}, "seed": {"image": "own-seed", "volumes": [f"/seed:{PGDATA}"]}}
    with EngineYard(nodes=1) as yard:
        deploy(yard, **services)
        for repair in (lambda: deploy(yard, **services), lambda: yard.ask(RestartService(service="shop_db"))):
            yard.engine.kill(yard.system.now_ns, 2, "", exit_code=0)
            yard.run(3)
            assert (yard.there(), problems(yard)) == ([], ["database-ended"])
            repair()
            yard.run(3)
            assert (yard.there(), problems(yard)) == (["shop_db on node_0"], [])
