"""The recipe for dumps of PostgreSQL in docs/backups.md brings deleted rows back."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from engine_case import Raftyard
from restic_case import PASSWORD, repository_in
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

RECIPE = (ROOT / "docs/backups.md").read_text().partition("\n## Database dumps")[2].partition("\n## ")[0]


@pytest.fixture(autouse=True)
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("ALLOW_MOUNTS", str(tmp_path))
    monkeypatch.setenv("BACKUP_PASSWORD", PASSWORD)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}:{os.environ['PATH']}")
    return repository_in(tmp_path)


@pytest.mark.timeout(300)
def test_dumps_by_hand_and_from_backups_can_be_loaded(raftyard: Raftyard, repository: Path, tmp_path: Path) -> None:
    def run(command: str) -> None:
        subprocess.run(command.replace("sudo ", ""), shell=True, env=raftyard.environment, cwd=tmp_path, check=True)

    def sql(statement: str) -> str:
        return raftyard("exec", "-n", "shop_db", "psql", "-hlocalhost", "-Upostgres", "-Atc", statement, "shop").stdout

    by_hand, _, compose, _, fetch = re.findall(r"```\w+\n(.*?)```", RECIPE, re.DOTALL)
    dump, load = by_hand.splitlines()
    compose = re.sub(r"sftp:.*", str(repository), compose).replace("postgres:17", "postgres:15")
    (tmp_path / "compose.yaml").write_text(compose)
    run(f"{ROOT}/.ci/engines import $DOCKER_HOST postgres && raftyard stack deploy compose.yaml shop --wait")
    until(lambda: sql("create table orders as select 'first' as name"))

    run(dump)
    sql("update orders set name = 'second'")
    run("raftyard volume backup shop_dumps")
    run(load)
    assert sql("select name from orders") == "first\n"

    run("raftyard exec -n shop_db rm /dumps/shop.sql && raftyard volume restore shop_dumps")
    until(lambda: sql("select 1"))
    run(fetch)
    run(load)
    assert sql("select name from orders") == "second\n"
