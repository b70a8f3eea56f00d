"""With default settings, backups have the data of real databases, and a new server finds them."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from restic_case import PASSWORD, repository_in, restic
from waiting import until
from yard_process import ROOT, YardProcess

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests"), pytest.mark.timeout(1800)]

BACKUP = 'x-raftyard: {backup: {to: "${TO}", password: "${BACKUP_PASSWORD}"}}'
POSTGRES = f"""
services:
  db:
    image: postgres:15
    environment: {{POSTGRES_PASSWORD: secret}}
    healthcheck: {{test: pg_isready -U postgres -h localhost, interval: 1s, start_period: 2m}}
    volumes: ["data:/var/lib/postgresql/data"]
volumes:
  data:
    {BACKUP}
"""
REDIS = f"""
services:
  db:
    image: redis:7
    command: COMMAND
    environment: {{SECRET: hush}}
    stop_grace_period: 0s
    volumes: ["data:/data"]
volumes:
  data:
    {BACKUP}
"""
SITE = f"""
services:
  web:
    build: .
    stop_grace_period: 0s
    volumes:
      - type: bind
        source: ./uploads
        target: /uploads
        {BACKUP}
"""
WRITER = """n=1; while echo "insert into orders select generate_series($n, $n + 19), ''; checkpoint; select $n + 19;"
do n=$((n + 20)); done | psql -U postgres -Atq >/tmp/acknowledged"""


class Server:
    """A server with Docker, and a shell beside it."""

    def __init__(self, folder: Path, to: Path) -> None:
        self.folder, self.yard = folder, None
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        self.settings = {"DOCKER_HOST": os.environ["RAFTYARD_TEST_DOCKER"], "TOKEN": "token-0123456789abcdef"}
        self.settings |= {"RUNTIME": "container", "NODES": "1", "ALLOW_MOUNTS": str(to.parent)}
        self.variables = os.environ | self.settings | {"PATH": path, "TO": str(to), "BACKUP_PASSWORD": PASSWORD}
        self.variables |= {"RESTIC_PASSWORD": PASSWORD, "PORT": "1"}

    def start(self) -> None:
        self.yard = YardProcess(self.folder, "serve", "--data", "data", **self.settings)
        self.yard.wait_for_line("leads cluster 0")
        self.variables["PORT"] = str(self.yard.base)

    def run(self, line: str, code: int | None = 0) -> str:
        """Return all output, on one line."""
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        ran = subprocess.run(line, shell=True, cwd=self.folder, env=self.variables, check=False, **options)
        assert code in (None, ran.returncode), ran.stdout
        return " ".join(ran.stdout.split())


@contextmanager
def server_in(folder: Path, to: Path, *, is_started: bool = True) -> Iterator[Server]:
    """Afterwards, its containers and volumes are lost."""
    if "RAFTYARD_TEST_DOCKER" not in os.environ:
        pytest.skip("needs .ci/engines run")
    folder.mkdir()
    server = Server(folder, to)
    try:
        if is_started:
            server.start()
        yield server
    finally:
        if server.yard is not None:
            server.yard.stop()
            server.run("raftyard replicas remove data --yes; docker volume rm shop_data", code=None)


@pytest.fixture
def to(tmp_path: Path) -> Path:
    repository = repository_in(tmp_path)
    restic(repository, "forget", "latest")
    return repository


def clone_site(folder: Path) -> Path:
    (folder / "uploads").mkdir(parents=True)
    (folder / "uploads/.gitkeep").touch()
    (folder / "Dockerfile").write_text('FROM busybox:1\nRUN echo site >/name\nCMD ["sleep", "100000"]\n')
    (folder / "compose.yaml").write_text(f"name: shop{SITE}")
    return folder


def test_twenty_backups_of_postgresql_under_writes_have_every_acknowledged_row(tmp_path: Path, to: Path) -> None:
    with server_in(tmp_path / "shop", to) as server:

        def sql(query: str) -> str:
            return server.run(f'docker exec shop-db-1 psql -U postgres -At -c "{query}"', code=None)

        def read_acknowledged() -> int:
            return int(server.run("docker exec shop-db-1 tail -n 2 /tmp/acknowledged").split()[0])

        (server.folder / "compose.yaml").write_text(POSTGRES)
        server.run(f"{ROOT}/.ci/engines import $DOCKER_HOST postgres && raftyard up --yes")
        assert sql("create table orders (id int primary key, note char(100))") == "CREATE TABLE"
        subprocess.run(["docker", "exec", "-d", "shop-db-1", "sh", "-c", WRITER], env=server.variables, check=True)
        until(lambda: sql("select count(*) > 100 from orders") == "t")
        backups = {}
        for _ in range(20):
            acknowledged = read_acknowledged()
            backups[re.search(" as ([0-9a-f]{8})", server.run("raftyard volume backup shop_data"))[1]] = acknowledged
        assert len(set(backups.values())) == 20, "the writer has stopped"

        for id, acknowledged in backups.items():
            server.run(f"raftyard volume restore shop_data {id} --accept-loss")
            until(lambda: sql("select 1") == "1", 120)
            assert sql(f"select count(*) from orders where id <= {acknowledged}") == str(acknowledged)
            assert sql("select count(*) = max(id) from orders") == "t"
        print(f"acknowledged rows: {[*backups.values()]}")


@pytest.mark.parametrize(
    ("command", "saves"),
    [
        ("""sh -c 'exec redis-server --dir /data --requirepass "$$SECRET"'""", True),
        ("""sh -c 'echo requirepass hush >/tmp/own.conf; exec redis-server /tmp/own.conf --dir /data'""", False),
    ],
)
def test_redis_has_saved_or_its_user_is_told(tmp_path: Path, to: Path, command: str, saves: bool) -> None:
    with server_in(tmp_path / "shop", to) as server:

        def ask(words: str) -> str:
            return server.run(f"docker exec -e REDISCLI_AUTH=hush shop-db-1 redis-cli {words}", code=None)

        (server.folder / "compose.yaml").write_text(REDIS.replace("COMMAND", command))
        server.run("raftyard up --yes")
        until(lambda: ask("set order teapot") == "OK")
        server.run("raftyard volume backup shop_data")
        assert ("--appendonly yes" in server.run("raftyard status", code=None)) != saves
        if saves:
            assert ask("set order kettle") == "OK"
            server.run("raftyard volume restore shop_data --accept-loss")
            until(lambda: ask("get order") == "teapot")
        else:
            (server.folder / "compose.yaml").write_text(REDIS.replace("COMMAND", command.replace("exec", "true; exec")))
            assert "shop_data was backed up first" in server.run("raftyard up --yes")


def test_a_project_at_another_path_waits_for_its_uploads_and_ci_needs_no_password(tmp_path: Path, to: Path) -> None:
    with server_in(tmp_path / "old", to) as old:
        project = clone_site(old.folder / "site")
        old.run("cd site && raftyard up --yes")
        (project / "uploads/photo").write_text("a teapot")
        old.run(f"raftyard volume backup {project}/uploads")
    with server_in(tmp_path / "new", to) as new:
        project = clone_site(new.folder / "elsewhere")
        assert "is new to this cluster" in new.run("cd elsewhere && raftyard up --yes", code=1)
        new.run(re.search(r"raftyard volume restore \S+", new.run("raftyard status", code=None))[0])
        assert (project / "uploads/photo").read_text() == "a teapot"

        token = re.search(r"raftyard_\S+", new.run("raftyard token create ci --deploy shop"))[0]
        (project / "compose.yaml").write_text(f"name: shop{SITE}    environment: [VERSION=2]\n")
        new.run(f"cd elsewhere && env -u BACKUP_PASSWORD -u TOKEN RAFTYARD_TOKEN={token} raftyard up --yes")
        new.run(f"raftyard volume backup {project}/uploads")


def test_the_steps_of_the_guide_bring_back_a_site_with_a_built_image(tmp_path: Path, to: Path) -> None:
    guide = (ROOT / "docs/recovery.md").read_text().partition("\n## Recover after losing all hosts")[2]
    steps = guide.partition("| what |")[0]
    [restore] = re.findall(r"sudo (raftyard restore [^`\n]+)", steps)
    [build] = re.findall(r"sudo (raftyard up [^`\n]+)", steps)
    project = clone_site(tmp_path / "site")
    with server_in(tmp_path / "old", to) as old:
        old.run(f"cd {project} && raftyard up --yes")
        (project / "uploads/photo").write_text("a teapot")
        old.run(f"raftyard volume backup {project}/uploads && raftyard backup --to $TO")
        image = old.run("docker inspect --format '{{.Image}}' shop-web-1")
    old.run(f"docker rmi --force {image}")
    shutil.rmtree(project)

    with server_in(tmp_path / "new", to, is_started=False) as new:
        clone_site(project)
        assert "which no registry has" in new.run(re.sub("sftp:.*", "$TO --data data", restore))
        new.start()
        until(lambda: (project / "uploads/photo").exists(), 120)
        new.run(f"cd {project} && {build}")
        assert new.run("docker exec shop-web-1 cat /name /uploads/photo") == "site a teapot"


def test_a_takeover_continues_with_its_data_although_the_volume_has_backups(tmp_path: Path) -> None:
    with server_in(tmp_path / "shop", repository_in(tmp_path)) as server:
        (server.folder / "compose.yaml").write_text(REDIS.replace("COMMAND", "redis-server --dir /data"))
        server.run("docker-compose up -d && docker exec shop-db-1 touch /data/from-compose")
        server.run("raftyard up --yes && docker exec shop-db-1 ls /data/from-compose")
        until(lambda: "MiB" in server.run("raftyard volume backups shop_data"))
