"""Measures what a backup of PostgreSQL costs its visitors, on request and before a release.

Every request writes to the database, and the workload says where. Requires `.ci/engines run`.
"""

import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.client import HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event, Thread
from typing import Any, NamedTuple

from . import Options, UsageError, number, sample, talk
from ._server import ROOT, Server
from .rest import free_ports

ROWS_PER_MIB = 896
"""Seven rows fill a page."""
_SERVE = """mkdir -p /tmp/www/cgi-bin
cat >/tmp/www/cgi-bin/index.cgi <<'END'
#!/bin/sh
printf 'Content-Type: text/plain\\n\\n'
psql -h db -U postgres -Atc 'call visit()'
END
chmod +x /tmp/www/cgi-bin/index.cgi
exec httpd -f -p 80 -h /tmp/www"""
_ADD_FILES = """cd /var/lib/postgresql/data && for n in $(seq "$1"); do
    [ -d uploads/$((n / 1000)) ] || mkdir -p uploads/$((n / 1000))
    echo "$n" >"uploads/$((n / 1000))/$n"
done"""
_TEXT = "repeat(md5(random()::text) || md5(random()::text), 16)"
_SOME_ROWS = "array(select (random() * (select max(n) from orders))::int from generate_series(1, 10))"


class Workload(NamedTuple):
    """The size of the table `orders`, what each request does, and how many small files rest beside the database."""

    mib: int
    statement: str
    files: int = 0


WORKLOADS = {
    # Beyond 1 GiB, PostgreSQL would append to a new, small file.
    "growing": Workload(950, f"insert into orders values (0, {_TEXT})"),
    "random": Workload(3072, f"update orders set text = {_TEXT} where n = any({_SOME_ROWS})"),
    "resting": Workload(3072, "insert into visits values (now())"),
    "files": Workload(100, "insert into visits values (now())", files=100_000),
    "uploads": Workload(100, "insert into visits values (now())", files=1_000_000),
}


class Visit(NamedTuple):
    wait_s: float
    has_succeeded: bool


class Shop:
    """A project with a database, a migration and a site."""

    def __init__(self, server: Server, folder: Path, workload: Workload) -> None:
        self._environment, self._folder = server.client_environment(), folder
        self._releases = 0
        self.workload = workload
        self.port = free_ports(1)
        self.release()
        self._sql("create table visits (at timestamp)")
        rows = f"select n, {_TEXT} as text from generate_series(1, {workload.mib * ROWS_PER_MIB}) n"
        self._sql(f"create table orders as {rows}")
        self._sql("create index on orders (n)")
        self._sql("vacuum freeze analyze")
        self._sql("checkpoint")
        self.run("exec", "-n", "shop_db", "sh", "-c", _ADD_FILES, "sh", str(workload.files))
        self.set_statement(workload.statement)
        self.back_up()

    def run(self, *words: str) -> str:
        command = [str(Path(sys.executable).with_name("raftyard")), *words]
        return subprocess.check_output(command, cwd=self._folder, env=self._environment, text=True)

    def _sql(self, statement: str) -> None:
        self.run("exec", "-n", "shop_db", "psql", "-U", "postgres", "-c", statement)

    def set_statement(self, statement: str) -> None:
        self._sql(f"create or replace procedure visit() language sql as $${statement}$$")

    def back_up(self) -> None:
        self.run("volume", "backup", "shop_data")

    def release(self, *options: str) -> None:
        """Deploy another migration and another version of the site."""
        self._releases += 1
        client = {"image": "postgres:15", "tmpfs": ["/var/lib/postgresql/data"]}
        client |= {"environment": {"PGPASSWORD": "secret", "RELEASE": str(self._releases)}}
        db = {
            "image": "postgres:15",
            # With few buffers, changes reach the files from the start, as in a server that has run for a while.
            "command": "postgres -c shared_buffers=4MB -c max_wal_size=128MB",
            "environment": {"POSTGRES_PASSWORD": "secret"},
            "healthcheck": {"test": "pg_isready -U postgres -h localhost", "interval": "3s", "start_period": "2m"},
            "volumes": ["data:/var/lib/postgresql/data"],
        }
        migrate = client | {"command": "psql -h db -U postgres -c select"}
        migrate |= {"depends_on": {"db": {"condition": "service_healthy"}}}
        web = client | {"entrypoint": ["sh", "-c", _SERVE], "init": True, "ports": [f"{self.port}:80"]}
        web |= {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}, "stop_signal": "SIGTERM"}
        backup = {"to": str(self._folder / "backups"), "password": "secret", "keep": {"last": 2}}
        volumes = {"data": {"x-raftyard": {"backup": backup}}}
        document = {"name": "shop", "services": {"db": db, "migrate": migrate, "web": web}, "volumes": volumes}
        (self._folder / "compose.yaml").write_text(json.dumps(document), encoding="utf-8")
        self.run("up", "--yes", *options)

    def has_backup(self) -> bool:
        """Check whether the newest release has got its backup."""
        newest = json.loads(self.run("releases", "--json"))["results"][0]
        return [backup["state"] for backup in newest.get("backups", ())] == ["made"]


@contextmanager
def repeating[T](measure: Callable[[], T], every_s: float) -> Iterator[list[T]]:
    """Call a function again and again in the background, and collect its results."""
    results: list[T] = []
    is_over = Event()

    def repeat() -> None:
        while not is_over.wait(every_s):
            results.append(measure())

    thread = Thread(target=repeat)
    thread.start()
    try:
        yield results
    finally:
        is_over.set()
        thread.join()


def visit_site(port: int) -> Visit:
    began_s = time.monotonic()
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=600) as answer:
            has_succeeded = b"CALL" in answer.read()
    except OSError, HTTPException:
        has_succeeded = False
    return Visit(time.monotonic() - began_s, has_succeeded)


def measure_extra_mib(volumes: Path) -> int:
    """Measure all of Docker's volumes but the database's. They contain the local copy, and restic's cache."""
    found = subprocess.run(["du", "-sm", "--exclude=shop_data", volumes], capture_output=True, check=False)
    return int(found.stdout.split()[0])


def measure_step(shop: Shop, name: str, step: Callable[[], None]) -> dict[str, float]:
    """Run a command while visitors send one request after the other."""
    root = subprocess.check_output(["docker", "info", "--format", "{{.DockerRootDir}}"], text=True).strip()
    with (
        repeating(lambda: visit_site(shop.port), 0.1) as visits,
        repeating(lambda: measure_extra_mib(Path(root, "volumes")), 1.0 + shop.workload.files / 50_000) as sizes_mib,
    ):
        time.sleep(10)  # The data changes before the backup, too.
        began_s = time.monotonic()
        step()
        took_s = time.monotonic() - began_s
    return {
        f"{name}_s": took_s,
        f"{name}_longest_wait_s": max(visit.wait_s for visit in visits),
        f"{name}_extra_mib": max(sizes_mib),
        f"{name}_failed_requests": sum(not visit.has_succeeded for visit in visits),
    }


def measure_turn(shop: Shop) -> dict[str, float]:
    """Measure a backup, a release with one, and a release without."""
    figures = measure_step(shop, "backup", shop.back_up)
    figures |= measure_step(shop, "release", shop.release)
    figures["release_has_backup"] = shop.has_backup()
    figures |= measure_step(shop, "release_without", lambda: shop.release("--no-backup"))
    return figures | {"load": os.getloadavg()[0]}


def measure_workload(name: str, workload: Workload, runs: int) -> dict[str, Any]:
    with TemporaryDirectory() as folder:
        os.environ["ALLOW_MOUNTS"] = folder
        Path(folder, "backups").mkdir()
        with Server("container") as server:
            shop, turns = Shop(server, Path(folder), workload), []
            for turn in range(runs):
                turns.append(measure_turn(shop))
                talk(f"release_backup: {name}, run {turn + 1} of {runs}: {turns[-1]}")
        subprocess.run(["docker", "volume", "rm", "shop_data"], stdout=subprocess.DEVNULL, check=True)
    return {"mib": workload.mib} | {key: sample(turn[key] for turn in turns) for key in turns[0]}


def run(options: Options) -> dict[str, Any]:
    """`--percent 100 --runs 3 --only files,uploads`: the size of the data, the number of turns, and the workloads."""
    only = str(options.get("only", ",".join(WORKLOADS))).split(",")
    if not WORKLOADS.keys() >= {*only}:
        raise UsageError(f"--only takes some of {', '.join(WORKLOADS)}, separated by commas")
    percent, runs = number(options, "percent", 100), number(options, "runs", 3)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("this needs an engine: .ci/engines run .venv/bin/python -m benchmarks release_backup")
    os.environ["DOCKER_HOST"] = os.environ["RAFTYARD_TEST_DOCKER"]
    subprocess.run([ROOT / ".ci/engines", "import", os.environ["DOCKER_HOST"], "postgres"], check=True)
    figures: dict[str, Any] = {"runs": runs}
    for name in only:
        workload = WORKLOADS[name]
        scaled = workload._replace(mib=workload.mib * percent // 100, files=workload.files * percent // 100)
        figures[name] = measure_workload(name, scaled, runs)
    return figures
