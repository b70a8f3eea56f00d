"""`raftyard rehearse --url` predicts each event, which then really happens to three hosts.

The hosts run the shop, the blog, and a ledger with standbys at the same time, and need an idle machine. With `-s`,
the comparison is printed:

    bash .ci/long rehearsal
"""

import itertools
import json
import os
import subprocess
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from math import inf
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pytest
from inside_replicas import printed
from month.images import MONTH, build_images, run_docker
from month.visitors import request
from shared_cluster import MTU, PATIENCE_S, Lab, SharedCluster, print_logs
from waiting import until

from benchmarks._hosts import Host
from raftyard.actors.rehearsal.events import CRASH_S, REBOOT_S

pytestmark = [pytest.mark.engines, pytest.mark.release("rehearsal"), pytest.mark.timeout(900)]

STACKS = ("shop", "blog", "ledger")
LEDGER = "ledger.example.com"
ORDER_PATHS = {"shop.example.com": "/order", "direct.example.com": "/order", LEDGER: "/cgi-bin/order"}
DOMAINS = (*ORDER_PATHS, "blog.example.com")
VOLUMES = {"shop_db", "blog_db", "blog_html", "ledger_data"}
EVENTS = [
    *[f"{kind}-node_{number}" for number in range(3) for kind in ("lose", "isolate", "drain")],
    *("good-release", "crash-all", "reboot-all", "bad-release"),
]
"""The reboot is late, because it overloads this machine, and rehearsals use the start times that were last observed."""
ROUND_S = 0.5
PAUSE_S = 2.0
"""Shorter times between two answers are not an outage."""
TOLERANCE_S, TOLERANCE_SHARE, CROWDED_START_S = 10.0, 0.3, 30.0
"""The bounds that docs/rehearse.md states. Replicas that all start at once compete for processors, and take longer."""
WATCH_S = 25.0
"""Once caused, an event is watched for at least this long. A domain waits if it has not answered for WAITS_S."""
WAITS_S = 10.0


class Clients:
    """In each round, they visit every domain through the next host that can be reached, and order if it sells."""

    def __init__(self, hosts: list[Host]) -> None:
        self.reachable = list(hosts)
        self.answered_s: dict[str, list[float]] = {domain: [] for domain in DOMAINS}
        self.ledger_orders: set[str] = set()
        self._ended, self._pool = Event(), ThreadPoolExecutor(100)
        self._thread = Thread(target=self._arrive)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()
        self._thread.join()
        self._pool.shutdown(cancel_futures=True)

    def are_served(self, domains: Iterable[str] = DOMAINS) -> bool:
        """Check whether each of these domains has just answered several times."""
        answers = [self.answered_s[domain] for domain in domains]
        return all(len(times) > 4 and time.monotonic() - times[-4] < 2 * PAUSE_S for times in answers)

    def measure_downtime_s(self, domain: str, began_s: float) -> float:
        times = [began_s, *sorted(at for at in self.answered_s[domain] if at > began_s)]
        if time.monotonic() - times[-1] > WAITS_S:
            return inf
        return sum(end - start - ROUND_S for start, end in itertools.pairwise(times) if end - start > PAUSE_S)

    def _arrive(self) -> None:
        keys = itertools.count()
        for number in itertools.takewhile(lambda _: not self._ended.wait(ROUND_S), itertools.count()):
            hosts = self.reachable
            for domain in DOMAINS:
                self._pool.submit(self._visit, hosts[number % len(hosts)].address, domain, str(next(keys)))

    def _visit(self, address: str, domain: str, key: str) -> None:
        order = (ORDER_PATHS[domain], f"key={key}") if domain in ORDER_PATHS else ()
        # With its database, a new WordPress redirects to its installer.
        if request(address, domain, *order)[0] in ("200", "302"):
            self.answered_s[domain].append(time.monotonic())
            self.ledger_orders.update([key] if domain == LEDGER else [])


class Site:
    """The three stacks on a cluster."""

    def __init__(self, cluster: SharedCluster, folder: Path) -> None:
        self.cluster, self._folder = cluster, folder
        self.url = f"http://{cluster.hosts[0].address}:8000"
        self._overrides: dict[str, dict[str, Any]] = {stack: {} for stack in STACKS}
        self.deploy_all()
        self.clients = Clients(cluster.hosts)

    def close(self) -> None:
        self.clients.close()

    def run_raftyard(self, *words: str) -> str:
        variables = {"RAFTYARD_API": self.url, "TOKEN": "benchmark", "BACKUPS": str(self._folder / "backups")}
        return printed(os.environ | variables, *words)

    def deploy_all(self) -> None:
        def deploy(stack: str) -> None:
            override = self._folder / f"{stack}.json"
            override.write_text(json.dumps({"services": self._overrides[stack]}))
            self.run_raftyard("stack", "deploy", "-f", str(MONTH / stack / "compose.yaml"), "-f", str(override), stack)

        with ThreadPoolExecutor() as pool:
            list(pool.map(deploy, STACKS))

    def rehearse(self, event: str) -> list[Any]:
        as_deployed = self._folder / "stack-deploy.yaml"
        as_deployed.write_text("x-raftyard: {like_compose: false}")

        def rehearse(stack: str) -> Any:
            options = "-f", str(as_deployed), "--url", self.url, "--event", event, "--no-advice", "--json"
            return json.loads(self.run_raftyard("rehearse", "-f", str(MONTH / stack / "compose.yaml"), *options))

        with ThreadPoolExecutor() as pool:
            return list(pool.map(rehearse, STACKS))

    def find_host(self, node: str) -> Host:
        address = next(one["address"] for one in self.ask("GET", "stats")["nodes"] if one["id"] == node)
        return next(host for host in self.cluster.hosts if address.startswith(f"{host.address}:"))

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        return self.cluster.ask(self.clients.reachable[0], method, path, body)

    def _is_updating(self) -> bool:
        services = [one for one in self.ask("GET", "services")["results"] if "job" not in one["mode"]]
        return any(one.get("update", {}).get("state") == "updating" for one in services)

    def wait_until_well(self) -> None:
        restarted: set[str] = set()

        def is_well() -> bool:
            if self._is_updating() or not self.clients.are_served():
                return False
            health = self.ask("GET", "health")
            # Replicas fail their health checks whenever their database is away. After the third time, the status
            # reports that for minutes, unless they are restarted.
            for name in {one["service"] for one in health["problems"] if one["kind"] == "crashing"} - restarted:
                self.ask("POST", f"services/{name}/restart")
                restarted.add(name)
            return health["level"] == "ok"

        until(lambda: all(map(self.cluster.is_complete, self.cluster.hosts)), PATIENCE_S)
        try:
            until(is_well, 2 * PATIENCE_S)
        except AssertionError:
            counts = {domain: len(times) for domain, times in self.clients.answered_s.items()}
            raise AssertionError(f"not well: {self.cluster.problems()}; answers: {counts}") from None

    @contextmanager
    def suffering(self, row: Any, reports: list[Any]) -> Iterator[None]:
        """The event of this row has begun, and is undone afterwards."""
        host = row["host"] and self.find_host(row["host"])
        if row["kind"] in ("lose", "isolate"):
            self.clients.reachable = [other for other in self.cluster.hosts if other is not host]
            try:
                with (self.cluster.without_power if row["kind"] == "lose" else self.cluster.cut_off)(host):
                    yield
            finally:
                self.clients.reachable = list(self.cluster.hosts)
        elif row["kind"] == "drain":
            self.ask("PATCH", f"nodes/{row['host']}", {"availability": "drain"})
            yield
            self.ask("PATCH", f"nodes/{row['host']}", {"availability": "active"})
        elif row["kind"] == "reboot":
            with ThreadPoolExecutor() as pool:
                list(pool.map(self._reboot, self.cluster.hosts))
            yield
        elif row["kind"] == "crash":
            for report in reports:
                self._crash(report["stack"], report["events"][0]["domains"])
            yield
            for name in [name for report in reports for name in list_waiting(report["events"][0])]:
                self.ask("POST", f"services/{name}/restart")
        elif row["kind"] == "bad-release":
            self._release(reports, is_bad=True)
            yield
            self._release(reports, is_bad=False)
        else:
            self._release(reports, is_bad=False)
            # The backup and the migration can take all of WATCH_S before the first replica is replaced.
            until(lambda: not self._is_updating(), 2 * PATIENCE_S)
            yield

    def _crash(self, stack: str, domains: Iterable[str]) -> None:
        """Kill a stack's containers, and wait for its return. Each stack is rehearsed alone, and all three at once
        would mostly wait for the processors that the hosts share."""
        with ThreadPoolExecutor() as pool:
            list(pool.map(kill_containers, self.cluster.hosts, itertools.repeat(stack)))
        noticed_s = time.monotonic() + 2 * PAUSE_S
        with suppress(AssertionError):  # The comparison says which domain has not returned.
            until(lambda: time.monotonic() > noticed_s and self.clients.are_served(domains), PATIENCE_S)

    def _reboot(self, host: Host) -> None:
        back_s = time.monotonic() + REBOOT_S
        host.shut_down()
        host.restart()
        host.run(*MTU)
        until(lambda: time.monotonic() >= back_s, PATIENCE_S)
        self.cluster.serve(host, "serve")

    def _release(self, reports: list[Any], *, is_bad: bool) -> None:
        crash = {"entrypoint": ["sh", "-c", f"sleep {CRASH_S:g}; exit 1"]} if is_bad else {}
        build = str(time.time())
        for report in reports:
            servers = report["events"][0]["services"]
            self._overrides[report["stack"]] = {
                name.partition("_")[2]: {"environment": {"BUILD": build}} | (crash if name in servers else {})
                for name in report["released"]
            }
        self.deploy_all()


@pytest.fixture(scope="module")
def site(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("site")
    (folder / "backups").mkdir()
    run_docker("tag", "postgres:15", "ledger:1")
    hosts = lab.new_hosts(*build_images("shop", "blog"), "ledger:1", "postgres:15", "redis:7")
    try:
        with closing(Site(SharedCluster(hosts, ALLOW_MOUNTS=str(folder / "backups")), folder)) as made:
            yield made
    finally:
        print_logs(hosts)
        lab.close()


def agree(kind: str, predicted_s: float, real_s: float) -> bool:
    if inf in (predicted_s, real_s):
        return predicted_s == real_s
    if kind in ("crash", "reboot") and real_s > predicted_s:
        return real_s - predicted_s <= CROWDED_START_S
    return abs(predicted_s - real_s) <= max(TOLERANCE_S, TOLERANCE_SHARE * real_s)


def kill_containers(host: Host, stack: str) -> None:
    """Kill their processes, as the kernel would. After `docker kill`, they would count as stopped by a user."""
    if containers := host.docker("ps", "--quiet", "--filter", f"label=raftyard.stack={stack}").split():
        pids = host.docker("inspect", "--format", "{{.State.Pid}}", *containers).split()
        running = [pid for pid in pids if pid != "0"]
        subprocess.run(host.inside("sh", "-c", 'kill -KILL "$@"', "sh", *running), check=True)


def read_downtimes_s(reports: list[Any]) -> dict[str, float]:
    domains = {name: one["down_s"] for report in reports for name, one in report["events"][0]["domains"].items()}
    return {name: inf if time_s is None else time_s for name, time_s in domains.items()}


def list_waiting(row: Any) -> list[str]:
    return [name for name, one in row["services"].items() if one["own_s"] is None]


def list_running_services(hosts: list[Host]) -> set[str]:
    return {name for host in hosts for name in host.docker("ps", "--format", '{{.Label "raftyard.service"}}').split()}


@pytest.mark.parametrize("event", EVENTS)
def test_the_rehearsal_agrees_with_real_hosts(site: Site, event: str) -> None:
    site.wait_until_well()
    reports, clients = site.rehearse(event), site.clients
    rows = [report["events"][0] for report in reports]
    predicted_s = read_downtimes_s(reports)
    waiting = {name for row in rows for name in list_waiting(row)}
    lost = {name for row in rows for name, one in row["data"].items() if one["verdict"] == "lost"}
    if rows[0]["kind"] == "lose":
        planned = site.ask("POST", "plan", {"loss": [rows[0]["host"]]})["services"]
        unplaced = {name: count for row in rows for name, count in row["unplaced"].items()}
        assert {one["name"]: one["waits"] for one in planned if one["waits"]} == unplaced
    returning = [domain for domain in DOMAINS if predicted_s[domain] < inf]

    began_s = time.monotonic()
    with site.suffering(rows[0], reports):
        end_s = time.monotonic() + WATCH_S
        with suppress(AssertionError):  # The comparison says which domain has not returned.
            until(lambda: time.monotonic() > end_s and clients.are_served(returning), PATIENCE_S)
        real_s = {domain: clients.measure_downtime_s(domain, began_s) for domain in DOMAINS}
        absent = {name for row in rows for name in row["services"]} - list_running_services(clients.reachable)
        kept = {name for host in clients.reachable for name in host.docker("volume", "ls", "--quiet").split()}
        acknowledged = set(clients.ledger_orders)
        stored = request(clients.reachable[0].address, LEDGER, "/cgi-bin/orders")[1].split()
        lines = [f"{domain:20} rehearsed {predicted_s[domain]:5.1f}, real {real_s[domain]:5.1f}" for domain in DOMAINS]
        print(f"\n{event}: waiting {sorted(waiting)}, lost {sorted(lost)}", *lines, sep="\n", flush=True)

    assert not [domain for domain in DOMAINS if not agree(rows[0]["kind"], predicted_s[domain], real_s[domain])]
    assert lost & VOLUMES == (VOLUMES - kept if rows[0]["kind"] == "lose" else set())
    if rows[0]["kind"] != "bad-release":  # Its replicas run now and then.
        assert waiting == absent
        assert acknowledged <= set(stored)
