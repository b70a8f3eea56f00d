"""Measures what the backup before a release costs, beside `raftyard volume backup`, with PostgreSQL and visitors.

Before each step, 1 % of the rows change. Every request writes to the database. Requires `.ci/engines run`.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event, Thread
from typing import Any

from . import Options, UsageError, number, sample, talk
from ._server import ROOT, Server
from .rest import free_ports

ROWS_PER_MIB = 896
"""Seven rows fill a page."""
_SERVE = """mkdir -p /tmp/www/cgi-bin
cat >/tmp/www/cgi-bin/index.cgi <<'END'
#!/bin/sh
printf 'Content-Type: text/plain\\n\\n'
psql -h db -U postgres -Atc 'insert into visits values (now())'
END
chmod +x /tmp/www/cgi-bin/index.cgi
exec httpd -f -p 80 -h /tmp/www"""
_TEXT = "(select string_agg(md5(random()::text || n || part), '') from generate_series(1, 32) part)"


class Shop:
    """A project with a database, a migration and a site."""

    def __init__(self, server: Server, folder: Path, mib: int) -> None:
        self._environment, self._folder = server.client_environment(), folder
        self._rows, self._changes, self._releases = mib * ROWS_PER_MIB, 0, 0
        self.port = free_ports(1)
        self.release()
        self._sql("create table visits (at timestamp)")
        self._sql(f"create table orders as select n, {_TEXT} as text from generate_series(1, {self._rows}) n")
        self._sql("vacuum freeze")
        self._sql("checkpoint")
        self.run("volume", "backup", "shop_data")

    def run(self, *words: str) -> str:
        command = [str(Path(sys.executable).with_name("raftyard")), *words]
        return subprocess.check_output(command, cwd=self._folder, env=self._environment, text=True)

    def _sql(self, statement: str) -> None:
        self.run("exec", "-n", "shop_db", "psql", "-U", "postgres", "-c", statement)

    def change_rows(self) -> None:
        """Rewrite the next hundredth of the table."""
        count = self._rows // 100
        first, self._changes = self._changes * count, (self._changes + 1) % 100
        self._sql(f"update orders set text = {_TEXT} where n > {first} and n <= {first + count}")
        self._sql("checkpoint")

    def release(self, *options: str) -> None:
        """Deploy another migration and another version of the site."""
        self._releases += 1
        client = {"image": "postgres:15", "tmpfs": ["/var/lib/postgresql/data"]}
        client |= {"environment": {"PGPASSWORD": "secret", "RELEASE": str(self._releases)}}
        db = {
            "image": "postgres:15",
            "environment": {"POSTGRES_PASSWORD": "secret"},
            "healthcheck": {"test": "pg_isready -U postgres -h localhost", "interval": "3s", "start_period": "2m"},
            "volumes": ["data:/var/lib/postgresql/data"],
        }
        migrate = client | {"command": "psql -h db -U postgres -c select"}
        migrate |= {"depends_on": {"db": {"condition": "service_healthy"}}}
        web = client | {"entrypoint": ["sh", "-c", _SERVE], "init": True, "ports": [f"{self.port}:80"]}
        web |= {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}, "stop_signal": "SIGTERM"}
        backup = {"to": str(self._folder / "backups"), "password": "secret", "pause": True, "keep": {"last": 2}}
        volumes = {"data": {"x-raftyard": {"backup": backup}}}
        document = {"name": "shop", "services": {"db": db, "migrate": migrate, "web": web}, "volumes": volumes}
        (self._folder / "compose.yaml").write_text(json.dumps(document), encoding="utf-8")
        self.run("up", "--yes", *options)

    def has_backup(self) -> bool:
        """Check whether the newest release has got its backup."""
        newest = json.loads(self.run("releases", "--json"))["results"][0]
        return [backup["state"] for backup in newest.get("backups", ())] == ["made"]


@contextmanager
def visitors(port: int) -> Iterator[list[bool]]:
    """Send one request after the other, and record which of them succeed."""
    results: list[bool] = []
    is_over = Event()

    def visit() -> None:
        while not is_over.wait(0.1):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=30) as answer:
                    results.append(b"INSERT 0 1" in answer.read())
            except (OSError, HTTPException):
                results.append(False)

    thread = Thread(target=visit)
    thread.start()
    try:
        yield results
    finally:
        is_over.set()
        thread.join()


def read_pause_s(since_s: float) -> float:
    """Ask Docker for how long a container has been paused since then."""
    period = "--since", f"{since_s:.3f}", "--until", f"{time.time():.3f}"
    kinds = "--filter", "event=pause", "--filter", "event=unpause"
    output = subprocess.check_output(["docker", "events", *period, *kinds, "--format", "{{.TimeNano}}"], text=True)
    times_ns = [int(line) for line in output.split()]
    return (sum(times_ns[1::2]) - sum(times_ns[::2])) / 1e9


def measure_turn(shop: Shop) -> dict[str, float]:
    """Time a backup, a release with one, and a release without."""
    figures: dict[str, float] = {}
    with visitors(shop.port) as results:
        shop.change_rows()
        began_s = time.monotonic()
        shop.run("volume", "backup", "shop_data")
        figures["volume_backup_s"] = time.monotonic() - began_s

        shop.change_rows()
        began_s, since_s = time.monotonic(), time.time()
        shop.release()
        figures["release_s"] = time.monotonic() - began_s
        figures["pause_s"] = read_pause_s(since_s)
        figures["backups_made"] = shop.has_backup()

        began_s = time.monotonic()
        shop.release("--no-backup")
        figures["release_without_s"] = time.monotonic() - began_s
    added_s = figures["release_s"] - figures["release_without_s"]
    figures["added_of_volume_backup"] = added_s / figures["volume_backup_s"]
    return figures | {"requests": len(results), "failed_requests": results.count(False)}


def run(options: Options) -> dict[str, Any]:
    """`--mib 1024 --runs 3`: the size of the table, and the number of turns."""
    mib, runs = number(options, "mib", 1024), number(options, "runs", 3)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("this needs an engine: .ci/engines run .venv/bin/python -m benchmarks release_backup")
    engine = os.environ["RAFTYARD_TEST_DOCKER"]
    subprocess.run([ROOT / ".ci/engines", "import", engine, "postgres"], check=True)
    with TemporaryDirectory() as folder:
        os.environ.update(DOCKER_HOST=engine, ALLOW_MOUNTS=folder)
        Path(folder, "backups").mkdir()
        with Server("container") as server:
            shop, turns = Shop(server, Path(folder), mib), []
            for turn in range(runs):
                turns.append(measure_turn(shop))
                talk(f"release_backup: run {turn + 1} of {runs}: {turns[-1]}")
    counts = {key: sum(turn[key] for turn in turns) for key in ("backups_made", "requests", "failed_requests")}
    times = {key: sample(turn[key] for turn in turns) for key in turns[0] if key not in counts}
    return {"mib": mib, "runs": runs} | times | counts
