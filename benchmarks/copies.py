"""Measures what `copies: 2` costs: the time of a commit beside an ordinary volume, and the CPU time of idle hosts.

Two equal stacks with MariaDB and SQLite run on three hosts, and one of them gets copies. Requires
`tests/engines/month/build-images` for `blog` and `kiosk`, and `.ci/engines run`.
"""

import os
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from . import Options, UsageError, cpu_s_of, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import Host, share_processors, three_hosts
from ._server import ROOT, SLEEP, until
from .footprint import SETTLE_S, runs_in

IMAGES = ("blog", "kiosk")
STACKS, DATABASES = ("plain", "pool"), ("mariadb", "sqlite")
_MARIADB = """[ -d /data/db ] || mariadb-install-db --no-defaults --datadir=/data/db
exec mariadbd --no-defaults --datadir=/data/db --socket=/data/socket --user=root --skip-networking"""
STACK = {
    "services": {
        "db": {"image": "blog", "command": ["sh", "-c", _MARIADB], "volumes": ["data:/data"]},
        "client": {"image": "kiosk", "command": SLEEP, "stop_signal": "SIGKILL", "volumes": ["data:/data"]},
    },
    "volumes": {"data": {}},
}
_COMMITS = """import pymysql, sqlite3, sys, timeit
if sys.argv[1] == "mariadb":
    cursor = pymysql.connect(unix_socket="/data/socket", user="root", database="test", autocommit=True).cursor()
else:
    cursor = sqlite3.connect("/data/sqlite", isolation_level=None)
    cursor.executescript("pragma journal_mode = wal; pragma synchronous = full")
cursor.execute("create table if not exists orders (body text)")
print(timeit.timeit(lambda: cursor.execute(f"insert into orders values ('{'x' * 900}')"), number=1000))"""
"""Prints the milliseconds of an average commit."""


def find_client(hosts: list[Host], stack: str) -> list[tuple[Host, str]]:
    listing = ("ps", "--quiet", "--filter", f"label=raftyard.service={stack}_client")
    return [(host, id) for host in hosts for id in host.docker(*listing).split()]


def compare_commits(hosts: list[Host], database: str, runs: int) -> dict[str, Any]:
    """Measure both stacks in turn, and reverse their order after each run. The first run does not count."""

    def measure_ms(stack: str) -> float:
        [(host, id)] = find_client(hosts, stack)
        return float(host.docker("exec", id, "python3", "-c", _COMMITS, database))

    turns = [sorted(STACKS, reverse=turn % 2 == 1) for turn in range(runs + 1)]
    _, *taken = [{stack: measure_ms(stack) for stack in stacks} for stacks in turns]
    report = {f"{database}_{stack}_ms": sample(one[stack] for one in taken) for stack in STACKS}
    return report | {f"{database}_pool_of_plain": sample(one["pool"] / one["plain"] for one in taken)}


def sum_cpu_s(host: Host) -> float:
    """Add up all processes of a host and of its containers, with their ended children."""
    spaces, total_s = {os.readlink(f"/proc/{host.pid}/ns/pid_for_children")}, 0.0
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            name, _, fields = (process / "stat").read_text().rpartition(")")
            # Shims collect garbage every two minutes, so a window has all of that or none.
            if "containerd-shim" not in name and runs_in(process, spaces, or_below=True):
                children_s = sum(map(int, fields.split()[13:15])) / os.sysconf("SC_CLK_TCK")
                total_s += cpu_s_of(int(process.name)) + children_s
    return total_s


def measure_idle_percent(hosts: list[Host], seconds: int) -> dict[Host, float]:
    time.sleep(SETTLE_S)
    before_s = {host: sum_cpu_s(host) for host in hosts}
    time.sleep(seconds)
    percent = {host: 100 * (sum_cpu_s(host) - before_s[host]) / seconds for host in hosts}
    talk(f"copies: idle hosts use {', '.join(f'{used:.2f} %' for used in percent.values())}")
    return percent


def add_copies(cluster: HostCluster) -> None:
    """Wait until the copy could take over."""
    first = cluster.hosts[0]

    def has_heir() -> bool:
        pool = cluster.ask(first, "GET", "volumes/pool_data").get("pool")
        return pool is not None and any(copy["takes_over"] for copy in pool["copies"])

    cluster.ask(first, "PUT", "stacks/pool", STACK | {"x-raftyard": {"copies": 2}})
    until(has_heir)


def run(options: Options) -> dict[str, Any]:
    """`--runs 30 --seconds 100`: so many turns of 1,000 commits, and idle windows of this length."""
    runs, seconds = number(options, "runs", 30), number(options, "seconds", 100)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks copies")
    for image in IMAGES:
        docker = ("docker", "--host", os.environ["RAFTYARD_TEST_DOCKER"])
        files = ROOT / "build" / "engines" / f"{image}.tar"
        subprocess.run([*docker, "import", files, image], check=True, stdout=subprocess.DEVNULL)
    with three_hosts(*IMAGES) as hosts:
        cluster = HostCluster(hosts)
        for stack in STACKS:
            cluster.ask(hosts[0], "PUT", f"stacks/{stack}", STACK)
        until(lambda: all(find_client(hosts, stack) for stack in STACKS))
        share_processors(2)
        before = measure_idle_percent(hosts, seconds)
        add_copies(cluster)
        added = {host: used - before[host] for host, used in measure_idle_percent(hosts, seconds).items()}
        [(source, _)] = find_client(hosts, "pool")
        report: dict[str, Any] = {
            "runs": runs,
            "source_idle_cpu_percent": round(added[source], 2),
            "total_idle_cpu_percent": round(sum(added.values()), 2),
        }
        for database in DATABASES:
            report |= compare_commits(hosts, database, runs)
    return report
