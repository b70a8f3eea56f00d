"""A database with standbys on three hosts is upgraded from PostgreSQL 15, while clients write to it."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import engine_socket
from shared_cluster import PATIENCE_S, Lab, SharedCluster, print_logs
from standbys import COPY_S, Database
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.timeout(900), pytest.mark.release("major-upgrades")]
IMAGE = "postgres:18"
IS_NEW = "select current_setting('server_version_num')::int >= 180000"


@pytest.fixture
def database(lab: Lab, tmp_path: Path) -> Iterator[Database]:
    """With backups, and an init script that must not run again."""
    engine = engine_socket("docker")
    subprocess.run([ROOT / ".ci/engines", "import", engine, "postgres-newest"], check=True)
    subprocess.run(["docker", "--host", engine, "tag", "postgres:newest", IMAGE], check=True)
    hosts = lab.new_hosts("postgres:15", IMAGE)
    (tmp_path / "backups").mkdir()
    (tmp_path / "init.sql").write_text("create role app;")
    made = Database(SharedCluster(hosts, ALLOW_MOUNTS=str(tmp_path)))
    made.volume = {"x-raftyard": {"backup": {"to": str(tmp_path / "backups"), "password": "secret", "pause": True}}}
    made.service["volumes"].append(f"{tmp_path}/init.sql:/docker-entrypoint-initdb.d/init.sql:ro")
    made.open()
    wait_until_complete(made)
    yield made
    made.print_logs()
    print_logs(hosts)
    lab.close()


def wait_until_complete(database: Database) -> None:
    until(lambda: database.ask("GET", "services/shop_db")["standbys"]["survives_failure"], COPY_S)


def wait_for_phase(database: Database, *phases: str) -> None:
    until(lambda: database.ask("GET", "services/shop_db")["upgrade"]["phase"] in phases, COPY_S)


def run(database: Database, words: str, exit_code: int = 0) -> str:
    """Return the output of `raftyard WORDS`, including errors."""
    api = {"RAFTYARD_API": f"http://{database.alive[0].address}:8000", "TOKEN": "benchmark"}
    command = [Path(sys.executable).with_name("raftyard"), *words.split()]
    ran = subprocess.run(command, env=os.environ | api, capture_output=True, text=True, check=False)
    print(f"$ raftyard {words}\n{ran.stdout}{ran.stderr}", flush=True)
    assert ran.returncode == exit_code
    return ran.stdout + ran.stderr


def volumes_on_hosts(database: Database) -> set[str]:
    return {name for host in database.alive for name in host.docker("volume", "ls", "-qfname=shop_data").split()}


def test_a_database_is_upgraded_backed_up_and_reverted(database: Database) -> None:
    database.sql("alter system set work_mem = '7MB'")
    before, since_s = set(database.sql("select id from rows").split()), time.time()
    assert "data to data-pg18, mounted at /var/lib/postgresql." in run(database, f"service upgrade shop_db {IMAGE}")
    database.wait_for_writes()
    print(f"{database.longest_pause_s(since_s):.1f} s without writes")
    assert not database.lost_rows()
    assert (database.sql(IS_NEW), database.sql("show work_mem")) == ("t", "7MB")

    version = database.ask("GET", "services/shop_db")["version"]
    database.service["image"], database.service["volumes"][0] = IMAGE, "data-pg18:/var/lib/postgresql"
    database.deploy()
    assert database.ask("GET", "services/shop_db")["version"] == version
    run(database, "volume backup shop_data-pg18")

    assert "lose all writes since its upgrade" in run(database, "service revert-upgrade shop_db", 1)
    run(database, "service revert-upgrade shop_db --accept-loss")
    database.wait_for_writes()
    assert database.sql(IS_NEW) == "f"
    assert before < set(database.sql("select id from rows").split())
    run(database, "volume remove shop_data-pg18 --all-copies --accept-loss")
    assert volumes_on_hosts(database) == {"shop_data"}


def test_a_wrong_image_interrupts_nobody(database: Database) -> None:
    started = database.sql("select pg_postmaster_start_time()")
    assert "image" in run(database, "service upgrade shop_db localhost:1/postgres:99", 1)
    assert "standbys need the variable PGDATA" in run(database, "service upgrade shop_db busybox:1", 1)
    assert "add --mount /var/lib/postgresql\n" in run(database, f"service upgrade shop_db {IMAGE} --mount /data", 1)
    assert database.sql("select pg_postmaster_start_time()") == started
    until(lambda: volumes_on_hosts(database) == {"shop_data"}, PATIENCE_S)


def test_a_power_cut_and_killed_servers_lose_nothing(database: Database) -> None:
    cluster, primary = database.cluster, database.primary()
    run(database, f"service upgrade shop_db {IMAGE} --detach")
    wait_for_phase(database, "copying")
    database.alive = database.others(primary)
    with cluster.without_power(primary):
        database.wait_for_writes()
        assert f"upgrade to {IMAGE}: failed" in run(database, "service inspect shop_db")
    database.alive = list(cluster.hosts)
    until(lambda: all(map(cluster.is_complete, cluster.hosts)), PATIENCE_S)
    wait_until_complete(database)
    until(lambda: volumes_on_hosts(database) == {"shop_data"}, PATIENCE_S)

    run(database, f"service upgrade shop_db {IMAGE} --detach")
    wait_for_phase(database, "copying")
    with cluster.without_servers():
        pass
    until(lambda: all(map(cluster.is_complete, cluster.hosts)), PATIENCE_S)
    wait_for_phase(database, "completed", "failed")
    run(database, "service inspect shop_db")
    database.wait_for_writes()
    assert not database.lost_rows()
