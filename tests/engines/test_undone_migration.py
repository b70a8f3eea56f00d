"""After a migration has dropped a column, the printed commands bring back the previous release with every row."""

import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from engine_case import Raftyard
from restic_case import PASSWORD
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]


@pytest.fixture(autouse=True)
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("ALLOW_MOUNTS", str(tmp_path))
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


@pytest.mark.timeout(600)
@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_the_printed_commands_undo_a_dropped_column(raftyard: Raftyard, repository: Path, tmp_path: Path) -> None:
    def deploy(*statements: str) -> subprocess.CompletedProcess[str]:
        postgres = {"image": "postgres:15", "environment": {"POSTGRES_PASSWORD": "secret", "PGPASSWORD": "secret"}}
        check = {"test": "pg_isready -U postgres -h localhost", "interval": "3s", "start_period": "2m"}
        db = postgres | {"healthcheck": check, "volumes": ["data:/var/lib/postgresql/data"]}
        command = ["psql", "-hdb", "-Upostgres", "-vON_ERROR_STOP=1", *[f"-c{statement}" for statement in statements]]
        migrate = postgres | {"command": command, "tmpfs": ["/var/lib/postgresql/data"], "restart": "no"}
        migrate["depends_on"] = {"db": {"condition": "service_healthy"}}
        web = {"image": "traefik/whoami", "init": True, "environment": {"SCHEMA": statements[0]}}
        web["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
        volumes = {"data": {"x-raftyard": {"backup": {"to": str(repository), "password": PASSWORD, "pause": True}}}}
        document = {"services": {"db": db, "migrate": migrate, "web": web}, "volumes": volumes}
        (tmp_path / "compose.yaml").write_text(json.dumps(document))
        return raftyard("stack", "deploy", "compose.yaml", "shop", "--wait")

    def sql(statement: str) -> str:
        return raftyard("exec", "-n", "shop_db", "psql", "-Upostgres", "-Atc", statement).stdout.strip()

    subprocess.run([ROOT / ".ci/engines", "import", raftyard.environment["DOCKER_HOST"], "postgres"], check=True)
    assert deploy("select 1").returncode == 0
    assert sql("create table orders as select n, 'x' as address from generate_series(1, 1200) n") == "SELECT 1200"

    failure = deploy("alter table orders drop address", "select from misspelt")
    assert (failure.returncode, sql("select count(address) from orders")) == (1, "")
    commands = re.findall(r"raftyard ((?:rollback|volume restore) .*)", failure.stderr)
    assert len(commands) == 2, failure.stderr
    for command in commands:
        result = raftyard(*shlex.split(command))
        assert result.returncode == 0, result.stderr
    assert until(lambda: sql("select count(address) from orders")) == "1200"
    assert raftyard("exec", "-n", "shop_web", "sh", "-c", "echo $SCHEMA").stdout == "select 1\n"
