"""What a deployment adds to the settings of backups, and which gaps in backups the status reports."""

from typing import Any

import msgspec
import pytest
from protected_volumes import Protected

from raftyard.actors.errors import InvalidRequest, NotPermitted
from raftyard.actors.frontdoor.services import backup_settings
from raftyard.actors.messages import Author
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.requests import (
    BackUpVolume,
    ChangeStack,
    DescribeHealth,
    DescribeService,
    DescribeStackDocument,
    ListReplicas,
)
from raftyard.actors.state.specs.databases.backups import find_redis_to_save, holds_database, is_data_path

CI = Author(name="ci", stacks=("shop",))
KEYS = {"password": "secret", "environment": {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}}
NO_KEYS = {"password": "", "environment": {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}}
PGDATA = "/var/lib/postgresql/data"
DUMPS = {"source": "dumps", "target": "/dumps"}


def shop(target: str = PGDATA, others: Any = None, **backup: Any) -> dict[str, Any]:
    settings = {"to": "s3:https://s3.example.com/shop"} | KEYS | backup
    services = {"db": {"image": "postgres", "volumes": [f"data:{target}"]}} | (others or {})
    return {"services": services, "volumes": {"data": {"x-raftyard": {"backup": settings}}}}


def deploy(yard: Protected, body: Any, **more: Any) -> Any:
    return yard.ask(ChangeStack(stack="shop", body=body, **more))


def stored(yard: Protected) -> Any:
    return yard.ask(DescribeService(service="shop_db"))["spec"]["backups"][0]


@pytest.mark.parametrize(
    ("spec", "source", "holds"),
    [
        ({"image": "postgres:17", "volumes": [{"source": "data", "target": PGDATA}]}, "data", True),
        ({"image": "postgres:17", "standbys": 2, "volumes": [{"source": "data", "target": PGDATA}]}, "data", True),
        ({"image": "postgres", "volumes": [{"source": "data", "target": PGDATA}, DUMPS]}, "dumps", False),
        ({"image": "postgres", "command": ["pg_dump"], "volumes": [DUMPS]}, "dumps", False),
        ({"image": "lscr.io/linuxserver/mariadb", "volumes": [{"source": "data", "target": "/config"}]}, "data", True),
        ({"image": "shop-db", "volumes": [{"source": "data", "target": PGDATA, "shared": True}]}, "data", True),
        ({"image": "redis", "volumes": [{"source": "d{{.Task.Slot}}", "target": "/data"}]}, "d{{.Task.Slot}}", True),
        ({"image": "mysql", "volumes": [{"type": "bind", "source": "/s/db", "target": "/var/lib/mysql"}]}, "/s", True),
        ({"image": "nginx", "volumes": [{"source": "data", "target": "/data"}]}, "data", False),
    ],
)
def test_the_volume_of_a_database_is_recognised(spec: Any, source: str, holds: bool) -> None:
    assert holds_database(source, [read_spec(spec)]) == holds


@pytest.mark.parametrize(
    ("command", "server"),
    [
        ([], ("db", "6379", "")),
        (["redis-server", "--port", "7000", "--requirepass", "a b"], ("db", "7000", "a b")),
        (["sh", "-c", 'redis-server --requirepass "$PASSWORD"'], ("db", "6379", "$PASSWORD")),
        (["--appendonly", "yes"], None),
    ],
)
def test_redis_saves_first_unless_it_logs_every_write(command: list[str], server: Any) -> None:
    spec = read_spec({"image": "redis:7", "command": command, "volumes": [{"source": "data", "target": "/data"}]})
    found = find_redis_to_save("db", spec, "shop", "shop_data")
    assert (found and msgspec.structs.astuple(found)) == server
    assert find_redis_to_save("db", spec, "shop", "shop_other") is None


@pytest.mark.slow
def test_a_database_is_paused_unless_its_user_opts_out_which_gets_a_warning() -> None:
    with Protected() as yard:
        deploy(yard, shop(others={"db": {"image": "own", "volumes": ["data:/dumps"]}}))
        assert "pause" not in stored(yard)
        deploy(yard, shop(), by=CI)
        assert stored(yard)["pause"]
        with pytest.raises(NotPermitted):
            deploy(yard, shop(pause=False), by=CI)
        notes = deploy(yard, shop(pause=False))["notes"]
        assert "backup-not-paused" in [note["kind"] for note in notes] and "pause" not in stored(yard)
        with pytest.raises(NotPermitted):
            deploy(yard, shop(), by=CI)


@pytest.mark.slow
def test_the_status_warns_of_a_database_without_a_pause_or_a_dump() -> None:
    with Protected() as yard:
        for settings, warns in (({}, False), ({"pause": False}, True), ({"pause": False, "before": "pg_dump"}, False)):
            deploy(yard, shop(**settings))
            kinds = [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]]
            assert ("backup-not-paused" in kinds) == warns


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "mount", "settings", "is_paused"),
    [
        ("app", {}, {}, True),
        ("app", {"x-raftyard": {"shared": True}}, {}, True),
        ("app", {}, {"pause": False}, False),
        ("app", {}, {"before": "dump"}, False),
        ("app", {}, {"before": "dump", "pause": True}, True),
        ("postgres", {"target": PGDATA}, {"before": "dump"}, True),
        ("postgres", {"target": PGDATA}, {"pause": False}, False),
    ],
)
def test_writers_are_paused_even_if_no_deployment_has_said_so(monkeypatch, image, mount, settings, is_paused) -> None:
    monkeypatch.setattr(backup_settings, "holds_database", lambda *_: False)  # As in a stack of version 0.6.
    db = {"image": image, "volumes": [{"type": "volume", "source": "data", "target": "/files"} | mount]}
    reader = {"image": "nginx", "volumes": ["data:/files:ro"]}
    with Protected() as yard:
        deploy(yard, shop(others={"db": db, "reader": reader}, service="db", **settings))
        yard.run(5)
        yard.repositories.takes_s["backup"] = 5
        yard.ask(BackUpVolume(volume="shop_data"))
        yard.run(3)
        rows = yard.ask(ListReplicas(stack="shop"))["results"]
        assert [row["service"] for row in rows if row["status"].endswith("(paused)")] == ["shop_db"] * is_paused


@pytest.mark.slow
def test_the_default_leaves_the_stored_file_as_it_was_written() -> None:
    backup = "{to: 'sftp:nas:/srv', password: '${PASSWORD}'}"
    text = f"# Mine\nservices: {{db: {{image: postgres, volumes: ['data:{PGDATA}']}}}}\n"
    text += f"volumes: {{data: {{x-raftyard: {{backup: {backup}}}}}}}\n"
    with Protected() as yard:
        deploy(yard, {"document": text, "variables": {"PASSWORD": "secret"}})
        assert stored(yard)["pause"]
        assert yard.ask(DescribeStackDocument(stack="shop"))["document"] == text


@pytest.mark.slow
def test_a_token_deploys_without_the_credentials_and_they_stay() -> None:
    with Protected() as yard:
        with pytest.raises(InvalidRequest, match="need a password"):
            deploy(yard, shop(**NO_KEYS))
        version = deploy(yard, shop())["version"]
        assert deploy(yard, shop(**NO_KEYS), by=CI)["version"] == version

        # Otherwise, the settings would pass to the first service that mounts the volume.
        deploy(yard, shop(others={"app": {"image": "app", "volumes": ["data:/data:ro"]}}, **NO_KEYS), by=CI)
        assert stored(yard)["password"] == "<hidden>"
        with pytest.raises(NotPermitted):
            deploy(yard, shop(**NO_KEYS, keep={"last": 1}), by=CI)
        with pytest.raises(InvalidRequest, match="need a password"):
            deploy(yard, shop(**NO_KEYS, to="s3:https://s3.example.com/other"), by=CI)
        deploy(yard, shop(), by=CI)  # This would be a change if they had been lost.


@pytest.mark.slow
def test_a_database_in_an_anonymous_volume_is_a_problem() -> None:
    with Protected() as yard:
        for engine in yard.engines.values():
            engine.images.with_volumes, engine.images.volume_path = ("postgres",), PGDATA
        deploy(yard, shop("/data/postgres", {"other": {"image": "postgres"}, "cache": {"image": "redis"}}))
        yard.run(10)
        assert sorted(yard.problems()) == [
            f"{name} keeps its database in an anonymous volume at {PGDATA}, which backups of shop_data lack."
            for name in ("shop_db", "shop_other")
        ]


@pytest.mark.slow
def test_an_empty_backup_is_a_problem_until_one_has_files() -> None:
    with Protected() as yard:
        yard.deploy(schedule="")
        volume = yard.engines["node_1"].volumes.named["shop_data"]
        volume.history = "empty"
        yard.back_up()
        assert [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]] == ["backup-empty"]
        volume.history = "1"
        yard.back_up()
        assert yard.problems() == []


@pytest.mark.parametrize(
    ("spec", "path", "is_kept"),
    [
        ({"image": "redis:8"}, "/data", True),
        ({"image": "postgres:18"}, PGDATA, True),
        ({"image": "postgres:18", "volumes": [{"source": "data", "target": "/var/lib/postgresql"}]}, PGDATA, True),
        ({"image": "postgres:18", "env": {"PGDATA": "/var/lib/postgresql/own"}}, PGDATA, False),
        ({"image": "mongo"}, "/data/configdb", False),
        ({"image": "wordpress"}, "/var/www/html", False),
    ],
)
def test_only_the_data_of_a_database_outlasts_its_image(spec: Any, path: str, is_kept: bool) -> None:
    assert is_data_path(read_spec(spec), path) == is_kept
