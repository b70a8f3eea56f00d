"""A PostgreSQL database with standbys on three hosts, and a client on each that writes through its name."""

import os
import subprocess
import time
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

from driver_members import DEBIAN, Image
from inside_replicas import printed
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

COPY_S = 400.0
"""WireGuard in user space needs minutes for the first copies on a busy machine."""
PSQL = "psql -XqAt 'host=db user=postgres connect_timeout=5'"
TABLE = "create table if not exists rows (id uuid primary key default gen_random_uuid())"
INSERT = r"insert into rows default values returning id, extract(epoch from clock_timestamp()) \watch 0.1"
WRITER = f"""
while sleep 0.3; do
    echo '{INSERT}' | {PSQL} >>/acks/rows 2>>/acks/errors
done
"""
"""Like most applications, it has no timeout for a connection that falls silent."""


class Database:
    """A stack with the services `db` and `writer`."""

    def __init__(self, cluster: SharedCluster, image: Image = DEBIAN, stack: str = "shop"):
        self.cluster, self.stack = cluster, stack
        self.alive = list(cluster.hosts)
        """The hosts that may be asked."""
        self.service: dict[str, Any] = {
            "image": image.tag,
            "environment": {"POSTGRES_PASSWORD": "secret"},
            "volumes": [f"data:{image.volume}"],
            "x-raftyard": {"standbys": 2},
        }
        self.volume: dict[str, Any] = {}
        self._client_image = image.tag

    def deploy(self) -> None:
        """With the current `service` and `volume`."""
        writer = {
            "image": self._client_image,
            "environment": {"PGPASSWORD": "secret"},
            "entrypoint": ["sh", "-c", WRITER],
            "volumes": ["acks:/acks"],
            "stop_signal": "SIGKILL",
            "restart": "always",
            "deploy": {"mode": "global"},
        }
        volumes = {self.service["volumes"][0].partition(":")[0]: self.volume, "acks": {}}
        stack = {"services": {"db": self.service, "writer": writer}, "volumes": volumes}
        if networks := self.service.get("networks"):
            writer["networks"], stack["networks"] = networks, {name: {} for name in networks}
        self.ask("PUT", f"stacks/{self.stack}", stack)

    def open(self) -> None:
        """Deploy it, and wait until all clients write."""
        self.deploy()
        until(lambda: self.sql(TABLE) is not None, COPY_S)
        self.wait_for_writes()

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        return self.cluster.ask(self.alive[0], method, path, body)

    def raftyard(self, *words: str) -> str:
        api = {"RAFTYARD_API": f"http://{self.alive[0].address}:8000", "TOKEN": "benchmark"}
        return printed(os.environ | api, *words)

    def node(self, host: Host) -> str:
        nodes = self.ask("GET", "stats")["nodes"]
        return next(node["id"] for node in nodes if node["address"].startswith(f"{host.address}:"))

    def containers(self, host: Host, service: str) -> list[str]:
        return host.docker("ps", "--quiet", "--filter", f"label=raftyard.service={self.stack}_{service}").split()

    def members(self) -> list[str]:
        return [id for host in self.alive for id in self.containers(host, "db")]

    def run_in(self, host: Host, service: str, script: str, argument: str) -> str | None:
        """Run a script with this `$0` in a replica on a host, and return its output. None if that fails."""
        for id in self.containers(host, service):
            command = ["docker", "--host", host.engine_url, "exec", id, "sh", "-c", script, argument]
            with suppress(subprocess.SubprocessError):
                return subprocess.check_output(command, stderr=subprocess.PIPE, text=True, timeout=PATIENCE_S).strip()
        return None

    def sql(self, query: str, host: Host | None = None) -> str | None:
        """As a client on this host, or on any. None if that fails."""
        host = host or next((one for one in self.alive if self.containers(one, "writer")), None)
        return host and self.run_in(host, "writer", f'{PSQL} -c "$0"', query)

    def primary(self) -> Host:
        """The host of the container to which the name leads."""

        def found() -> Host | None:
            address = self.sql("select host(inet_server_addr())")
            members = [(host, id) for host in self.alive if address for id in self.containers(host, "db")]
            return next((host for host, id in members if f'"{address}"' in host.docker("inspect", id)), None)

        return until(found, PATIENCE_S)

    def others(self, host: Host) -> list[Host]:
        return [one for one in self.cluster.hosts if one is not host]

    def wait_for_standbys(self) -> None:
        streaming = "select count(*) from pg_stat_replication where state = 'streaming' and sync_state = 'quorum'"
        until(lambda: self.sql(streaming) == "2", COPY_S)

    def find_folder(self, host: Host) -> Path:
        return host.folder

    def acknowledged(self, host: Host) -> list[tuple[str, float]]:
        """The rows of the client on this host, each with its time of day."""
        file = self.find_folder(host) / f"docker/volumes/{self.stack}_acks/_data/rows"
        rows = [row.split("|") for row in file.read_text().split("\n")[:-1]] if file.exists() else []
        return [(row[0], float(row[1])) for row in rows if len(row) == 2 and len(row[0]) == 36]

    def wait_for_writes(self, hosts: list[Host] | None = None) -> None:
        """Until the clients on these hosts, or on all that are alive, have written more."""
        counts = [(host, len(self.acknowledged(host))) for host in hosts or self.alive]
        until(lambda: all(len(self.acknowledged(host)) > count + 5 for host, count in counts), PATIENCE_S)

    def longest_pause_s(self, since_s: float, hosts: list[Host] | None = None) -> float:
        """Of any of their clients, since this time of day."""
        times = [[at for _, at in self.acknowledged(host) if at > since_s] for host in hosts or self.alive]
        return max(after - before for own in times for before, after in pairwise([since_s, *own, time.time()]))

    def print_logs(self) -> None:
        """The last lines of the members. pytest shows them with the test that has failed."""
        for host in self.alive:
            for id in self.containers(host, "db"):
                print(f"--- {host.address}, member of {self.stack}", flush=True)
                command = ["docker", "--host", host.engine_url, "logs", "--timestamps", "--tail", "60", id]
                subprocess.run(command, stderr=subprocess.STDOUT, check=False)

    def lost_rows(self) -> set[str]:
        """Those that were acknowledged by now, and are not there."""
        acknowledged = {id for host in self.cluster.hosts for id, _ in self.acknowledged(host)}
        assert acknowledged
        return acknowledged - set(until(lambda: self.sql("select id from rows"), PATIENCE_S).split())
