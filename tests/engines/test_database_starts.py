"""Real databases finish an import that takes three times as long as their health check allows, and stay alone."""

import json
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from moving_project import MovingProject
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests"), pytest.mark.timeout(400)]

ROOT = Path(__file__).parents[2]
DUMP = "create table customers (id int);\nselect {sleep}(18);\ncreate table orders (id int);\n"
MARIADB = """
# Like the official image: the import only runs once, and without TCP.
server="mariadbd --datadir=/var/lib/mysql --user=root --socket=/tmp/socket --skip-grant-tables --skip-name-resolve"
if [ ! -d /var/lib/mysql/mysql ]; then
    mariadb-install-db --datadir=/var/lib/mysql --force --skip-name-resolve
    $server --skip-networking &
    until mariadb -S /tmp/socket -e 'select 1'; do sleep 0.2; done
    mariadb -S /tmp/socket test </docker-entrypoint-initdb.d/dump.sql
    kill $! && wait
fi
exec $server
"""
DATABASES = {
    "postgres": (
        {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD": "example", "PGPASSWORD": "example"}},
        "/var/lib/postgresql/data",
        "psql -h 127.0.0.1 -U postgres -Atc",
    ),
    "mariadb": (
        {"image": "mariadb-core:10.11", "command": ["dash", "-c", MARIADB.replace("$", "$$")]},
        "/var/lib/mysql",
        "mariadb -h 127.0.0.1 -uroot test --skip-column-names -e",
    ),
}


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
@pytest.mark.parametrize("kind", DATABASES)
def test_an_import_is_finished_and_no_second_server_starts(raftyard, tmp_path, kind):
    keys, directory, client = DATABASES[kind]
    check = {"test": f"[ ! -e /tmp/hangs ] && {client} 'select 1'", "interval": "2s", "retries": 3}
    volumes = [f"data:{directory}", "./dump.sql:/docker-entrypoint-initdb.d/dump.sql:ro"]
    db = keys | {"restart": "always", "healthcheck": check, "volumes": volumes}
    running = "docker ps -q -f label=com.docker.compose.project=ledger"
    with closing(MovingProject(tmp_path / "ledger", raftyard.environment)) as project:
        if kind == "postgres":
            subprocess.run([ROOT / ".ci/engines", "import", raftyard.environment["DOCKER_HOST"], kind], check=True)
        else:
            project.run(f"docker import {ROOT / 'build/engines/mariadb.tar'} {keys['image']}")
        project.write(json.dumps({"services": {"db": db}, "volumes": {"data": None}}))
        project.write(DUMP.format(sleep="pg_sleep" if kind == "postgres" else "sleep"), "dump.sql")

        project.run("raftyard up --yes --no-wait")
        until(lambda: "left running" in project.run("raftyard status"), 60)
        first = project.run(running)
        project.run("raftyard up --timeout 1", code=5)
        project.run("raftyard up")
        assert project.run(f"docker exec {first} {client} 'select count(*) from orders'") == "0"

        assert "second database server" in project.run("raftyard scale db=2 --wait", code=1)
        assert project.run(running) == first
        project.run("raftyard scale ledger_db=1 --wait")

        read_start = f"docker inspect --format '{{{{.State.StartedAt}}}}' {first}"
        started = project.run(read_start)
        project.run(f"docker exec {first} touch /tmp/hangs")
        until(lambda: project.run(read_start) != started, 60)


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_neither_run_nor_a_service_starts_beside_another_server_and_up_ends_a_shutdown(raftyard, tmp_path):
    keys, directory, _ = DATABASES["postgres"]
    db = keys | {"image": "ledger-db", "volumes": [f"data:{directory}"]}
    db["healthcheck"] = {"test": "pg_isready -h 127.0.0.1", "interval": "1s", "start_period": "60s"}
    volume = {"external": True, "name": "old_data"}
    with closing(MovingProject(tmp_path / "ledger", raftyard.environment)) as project:
        subprocess.run([ROOT / ".ci/engines", "import", raftyard.environment["DOCKER_HOST"], "postgres"], check=True)
        project.run("docker tag postgres:15 ledger-db")  # Only its command says what it is.
        project.write(json.dumps({"services": {"db": db}, "volumes": {"data": volume}}))
        project.run(f"docker run -d --rm --name old-db -e POSTGRES_PASSWORD=example -v old_data:{directory} ledger-db")
        try:
            assert "docker stop old-db" in " ".join(project.run("raftyard up --yes", code=1).split())
            until(
                lambda: project.start("docker exec old-db pg_isready -h 127.0.0.1").communicate()[0].count("accep"), 60
            )
        finally:
            project.run("docker stop old-db")
        until(lambda: "second database" not in project.run("raftyard status"), 60)
        project.run("raftyard up --yes")

        refused = project.start("raftyard run db")
        assert "second database server" in " ".join(refused.communicate()[0].split()) and refused.returncode
        assert "dump complete" in project.run("raftyard run db pg_dump -h db -U postgres -c postgres")

        project.run("raftyard exec db sh -c 'kill -INT 1'")
        until(lambda: "has shut down" in project.run("raftyard status"), 60)
        assert "up to date" not in project.run("raftyard up")
        assert project.run("raftyard exec db psql -h 127.0.0.1 -U postgres -Atc 'select 1'") == "1"
