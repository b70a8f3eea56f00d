"""Runs pgbench against plain PostgreSQL, synchronous replication that is set up by hand, and a database with standbys.

All three are services of one stack on three hosts, and take turns. Afterwards, pgbench saturates the machine, which
must not cause an election. Requires `.ci/newest-postgres` and `.ci/engines run`.
"""

import os
import re
import subprocess
from pathlib import Path
from typing import Any

from . import Options, UsageError, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import Host, share_processors, three_hosts
from ._server import until

ROOT = Path(__file__).parents[1]
IMAGE = "postgres:newest"
SETUPS = {"plain": ("plain",), "manual": ("manual", "follower1", "follower2"), "standbys": ("standbys",)}
"""The services of each. Clients connect to the first."""
_ALLOW_REPLICATION = """echo 'echo host replication all all scram-sha-256 >>"$PGDATA/pg_hba.conf"' \
    >/docker-entrypoint-initdb.d/replication.sh
exec docker-entrypoint.sh postgres -c 'synchronous_standby_names=ANY 1 (*)' -c wal_keep_size=1GB"""
_FOLLOW = """until pg_basebackup -h manual -D "$PGDATA" --write-recovery-conf --checkpoint=fast; do sleep 1; done
chown -R postgres /var/lib/postgresql
exec docker-entrypoint.sh postgres"""


class Databases:
    """The stack `bench`. All primaries are on one host, and the client is on another."""

    def __init__(self, cluster: HostCluster) -> None:
        self._cluster = cluster
        self._stack: dict[str, Any] = {"services": {}, "volumes": {}}
        self._deploy("standbys", None, {"x-raftyard": {"standbys": 2}})
        until(lambda: self._members().get("survives_failure", False))
        members = sorted(self._members()["members"], key=lambda member: member["role"])
        self._nodes = [member["node"] for member in members]
        self._deploy("client", self._nodes[1], {"entrypoint": ["sleep", "infinity"]})
        until(lambda: bool(self._containers("client")))
        self._fill("standbys", 2)

    def add_peers(self) -> None:
        """Start the setups without Raftyard's driver."""
        self._deploy("plain", self._nodes[0], {})
        for name, node, script in zip(
            SETUPS["manual"], self._nodes, (_ALLOW_REPLICATION, _FOLLOW, _FOLLOW), strict=True
        ):
            self._deploy(name, node, {"entrypoint": ["sh", "-c", script]})
        self._fill("plain", 0)
        self._fill("manual", 2)

    def _deploy(self, name: str, node: str | None, keys: dict[str, Any]) -> None:
        self._stack["volumes"][name] = {}
        self._stack["services"][name] = keys | {
            "image": IMAGE,
            "environment": {"POSTGRES_PASSWORD": "secret", "PGPASSWORD": "secret", "PGUSER": "postgres"},
            "volumes": [f"{name}:/var/lib/postgresql"],
            "deploy": {"placement": {"constraints": [f"node.id == {node}"] if node else []}},
        }
        self._cluster.ask(self._cluster.hosts[0], "PUT", "stacks/bench", self._stack)

    def _members(self) -> Any:
        return self._cluster.ask(self._cluster.hosts[0], "GET", "services/bench_standbys").get("standbys", {})

    def _containers(self, service: str) -> list[tuple[Host, str]]:
        listing = ("ps", "--quiet", "--filter", f"label=raftyard.service=bench_{service}")
        return [(host, id) for host in self._cluster.hosts for id in host.docker(*listing).split()]

    def _run_client(self, script: str) -> str:
        [(host, id)] = self._containers("client")
        return host.docker("exec", id, "sh", "-c", script)

    def _fill(self, setup: str, standbys: int) -> None:
        query = "select count(*) from pg_stat_replication where sync_state = 'quorum' and state = 'streaming'"
        until(lambda: self._run_client(f'psql -XAt -h {setup} -c "{query}" 2>&1 || :') == str(standbys))
        self._run_client(f"pgbench -h {setup} --initialize --init-steps=dtGvp --scale=8")

    def _cpu_ns(self, setup: str) -> int:
        return sum(host.cpu_ns(id) for service in SETUPS[setup] for host, id in self._containers(service))

    def measure(self, setup: str, clients: int, seconds: int) -> dict[str, float]:
        """Run pgbench. An election would disconnect its clients, which raises CalledProcessError."""
        before_ns = self._cpu_ns(setup)
        output = self._run_client(f"pgbench -h {setup} --no-vacuum --client={clients} --time={seconds}")
        count, rate = map(float, re.findall(r"(?:actually processed:|tps =) ([\d.]+)", output))
        return {"tps": rate, "cpu_ms": (self._cpu_ns(setup) - before_ns) / count / 1e6}


def compare_setups(databases: Databases, runs: int, seconds: int) -> dict[str, Any]:
    """Measure them in turn, and reverse their order after each run. The first run does not count."""
    taken = []
    for turn in range(runs + 1):
        taken.append({setup: databases.measure(setup, 8, seconds) for setup in sorted(SETUPS, reverse=turn % 2 == 1)})
        talk(f"standbys: run {turn} of {runs}: {taken[-1]}")
    report = {}
    for key in ("tps", "cpu_ms"):
        report |= {f"{setup}_{key}": sample(one[setup][key] for one in taken[1:]) for setup in SETUPS}
        report[f"{key}_of_manual"] = sample(one["standbys"][key] / one["manual"][key] for one in taken[1:])
    return report


def run(options: Options) -> dict[str, Any]:
    """`--runs 10 --seconds 5 --load-s 600`: so many turns of this length, and then so long with 64 clients."""
    runs, seconds, load_s = number(options, "runs", 10), number(options, "seconds", 5), number(options, "load_s", 600)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks standbys")
    subprocess.run([ROOT / ".ci/engines", "import", os.environ["RAFTYARD_TEST_DOCKER"], "postgres-newest"], check=True)
    with three_hosts(IMAGE) as hosts:
        databases = Databases(HostCluster(hosts, STACK_NETWORK="unencrypted"))
        share_processors(8)
        databases.add_peers()
        report = compare_setups(databases, runs, seconds)
        saturated = databases.measure("standbys", 64, load_s)
        return report | {"runs": runs, "saturated_tps": round(saturated["tps"]), "load_after": os.getloadavg()[0]}
