"""A shop with a migration, a web service and a worker, whose numbered releases run on simulated hosts."""

from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from functools import partial
from typing import Any

from shop_visitors import OpenRequests, make_requests

from raftyard.actors.requests import (
    ChangeStack,
    DescribeHealth,
    DescribeRollout,
    RollBackService,
    RollBackStack,
)
from raftyard.actors.rollouts.waiting import poll_rollout, versions_in
from raftyard.actors.scenarios import Simulation

FLAWS: dict[str, dict[str, dict[str, Any]]] = {
    "": {},
    "migration": {"migrate": {"exit_code": 1}},
    "web": {"web": {"run_s": 1, "exit_code": 1}},
    "worker": {"worker": {"run_s": 1, "exit_code": 1}},
    "errors": {},
    "hangs": {},
    "crashes": {"web": {"run_s": 0.1, "exit_code": 1}, "worker": {"run_s": 1.3, "exit_code": 1}},
}
"""How the services of a bad release behave, by the name of its flaw. With `errors`, web answers with status 500, and
with `hangs` not at all."""
HABITS = ("", "long polling", "slow pages", "WebSockets", "scanners", "cold starts")
"""What can make a good release look bad, see `shop_visitors.py`."""
STEP_S = 0.25


class ReleasedShop:
    """Deploys as `raftyard up` does, and watches the engines meanwhile. The tag of an image is its release."""

    def __init__(self, sim: Simulation, replicas: int = 1) -> None:
        self.sim, self.hosts, self.replicas = sim, sim.hosts.hosts, replicas
        self.refuses_newer_schema = False
        """Whether a migration fails after that of a later release, as with Alembic."""
        self.crashes_on: dict[str, str] = {}
        """By host: the last words of the replicas that start there from now on."""
        self._starts: dict[int, tuple[str, int]] = {}
        """By task: the service and the release of each replica that has started."""
        self.flaws: dict[int, str] = {}
        self.visited: list[Any] = []
        """The hosts at which visitors arrive."""
        self.habit = ""
        self._requests = {host.id: OpenRequests() for host in self.hosts}
        self._first_visit_s: dict[tuple[str, int], float] = {}
        """By the host and port of each replica."""
        self.page_statuses: dict[int | tuple[int, str], int] = {}
        """By release, or by release and path: what its pages answer. By default, its flaw decides that."""
        self.slow_pages: list[Future[int | None]] | None = None
        """If this is a list, it collects the responses for front pages, which the test has to give."""
        self.page_requests: list[int] = []
        """The release of each replica whose front page was requested."""
        for host in self.hosts:
            host.proxy.traffic = partial(self._take_traffic, host)
            host.proxy.request_page = partial(self._request_page, host)

    def services(self, release: int, flaw: str = "") -> dict[str, Any]:
        def service(name: str, **simulate: Any) -> dict[str, Any]:
            policy = {"monitor": "2s"}
            return {
                "image": f"shop:{release}",
                "restart": "always",
                "deploy": {"update_config": policy, "rollback_config": dict(policy)},
                "x-raftyard": {"simulate": simulate | FLAWS[flaw].get(name, {})},
            }

        self.flaws[release] = flaw
        waits = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
        return {
            "migrate": service("migrate", run_s=1) | {"restart": "no"},
            "web": service("web") | waits | {"ports": ["8080:80"], "scale": self.replicas},
            "worker": service("worker"),
        }

    def deploy(self, services: dict[str, Any], **options: bool) -> dict[str, Any]:
        document = {"services": services, "x-raftyard": {"like_compose": True}}
        return self.sim.ask(ChangeStack(stack="shop", body=document, **options), "deploy")

    def release(self, release: int, flaw: str = "") -> dict[str, Any]:
        """Deploy a release, and return the final verdict."""
        return self.follow(self.deploy(self.services(release, flaw)))

    def begin_rollback(self, service: str = "") -> dict[str, Any]:
        request = (
            RollBackService(service=f"shop_{service}", confirm=True)
            if service
            else RollBackStack(stack="shop", confirm=True)
        )
        return self.sim.ask(request, "roll back")

    def roll_back(self, service: str = "") -> dict[str, Any]:
        """Roll the stack or a service back, and return the final verdict."""
        return self.follow(self.begin_rollback(service))

    def follow(self, changed: dict[str, Any]) -> dict[str, Any]:
        """Wait for the final verdict on a change. `verdicts` has all of them."""

        def ask(max_monitor_s: float | None) -> dict[str, Any]:
            question = DescribeRollout(services=versions_in([changed]), max_monitor_s=max_monitor_s)
            return self.sim.ask(question, "the verdict")

        self.verdicts = [*poll_rollout(ask, lambda: self.sim.now, lambda _: self.wait(2 * STEP_S), 150)]
        assert self.verdicts[-1]["is_final"], self.verdicts[-1]
        return self.verdicts[-1]

    def wait(self, seconds: float) -> None:
        for _ in range(round(seconds / STEP_S)):
            self.sim.wait(STEP_S)
            self._note_starts()
            self.visit()

    def end(self, service: str, exit_code: int = 0) -> None:
        """Let the running replicas of a service exit."""
        assert self.running(service)
        for host, replica, name, _ in self._list_replicas():
            if name == service and replica.state == "running":
                host.engine._end(replica, exit_code)

    def visit(self) -> set[int]:
        """Send requests to the visited hosts, and return the releases that answer. Hosts prefer their own replicas."""
        reached = set()
        for entrance in self.visited:
            gates = [gate.host for gates in _of_web(entrance.proxy.elsewhere).values() for gate in gates]
            hosts = [entrance, *[host for host in self.hosts if host.address in gates]]
            host = next((host for host in hosts if self._list_backends(host)), entrance)
            for backend, release in self._list_backends(host):
                now_s, address = self.sim.now, (backend.host, backend.port)
                age_s = now_s - self._first_visit_s.setdefault((host.id, backend.port), now_s)
                requests = make_requests(address, now_s, self.flaws[release], self.habit, age_s)
                self._requests[host.id].requests += requests
                reached.add(release)
        return reached

    def _list_backends(self, host: Any) -> list[tuple[Any, int]]:
        """List the running replicas behind the proxy of a host, each with its release."""
        releases = {replica.id: release for there, replica, _, release in self._list_replicas() if there is host}
        running = [replica for replica in host.engine.seen() if replica.state == "running"]
        ports = {port: releases[replica.id] for replica in running for _, port in replica.ports}
        backends = [backend for backends in _of_web(host.proxy.served).values() for backend in backends]
        return [(backend, ports[backend.port]) for backend in backends if backend.port in ports]

    def _take_traffic(self, host: Any) -> dict[Any, dict[str, Any]]:
        running = [replica for replica in host.engine.seen() if replica.state == "running"]
        addresses = [(replica.address, port) for replica in running for _, port in replica.ports]
        return {key: self._requests[host.id].take_counts(self.sim.now, addresses) for key in _of_web(host.proxy.served)}

    def _request_page(self, host: Any, page: Any) -> Future[int | None]:
        ids = [replica.id for replica in host.engine.seen() if page.backend.port in dict(replica.ports).values()]
        releases = [
            release for there, replica, _, release in self._list_replicas() if there is host and replica.id in ids
        ]
        status: Future[int | None] = Future()
        if self.slow_pages is not None:
            self.slow_pages.append(status)
            return status
        for release in releases[:1]:
            self.page_requests.append(release)
            usual = self.page_statuses.get(release, {"errors": 500, "hangs": 0}.get(self.flaws.get(release, ""), 200))
            status.set_result(self.page_statuses.get((release, page.path), usual))
        if not releases:
            status.set_result(None)
        return status

    def _note_starts(self) -> None:
        for host, replica, service, release in self._list_replicas():
            if replica.state != "created" and replica.wanted.key.task not in self._starts:
                self._starts[replica.wanted.key.task] = service, release
                if service == "migrate" and self.refuses_newer_schema and release < max(self.migrations):
                    host.engine.signal_replica(self.sim.now_ns, replica.id, is_kill=True)
                elif host.id in self.crashes_on and replica.state == "running":
                    host.engine._end(replica, 1, self.crashes_on[host.id])

    @property
    def started(self) -> list[tuple[str, int]]:
        return self.started_since(0)

    def started_since(self, first_task: int) -> list[tuple[str, int]]:
        return [start for task, start in self._starts.items() if task >= first_task]

    def next_task(self) -> int:
        return self.sim.inside.state()._tables.tasks.next_id

    @property
    def migrations(self) -> list[int]:
        return [release for service, release in self.started if service == "migrate"]

    def hosts_serving(self, release: int) -> list[Any]:
        """List the hosts whose proxies have a replica of this release."""
        return [host for host in self.hosts if any(release == other for _, other in self._list_backends(host))]

    def running(self, service: str) -> set[int]:
        """Return the releases of the running replicas of a service."""
        replicas = self._list_replicas()
        return {release for _, replica, name, release in replicas if name == service and replica.state == "running"}

    def _list_replicas(self) -> list[tuple[Any, Any, str, int]]:
        return [
            (host, replica, replica.wanted.service.removeprefix("shop_"), int(replica.wanted.spec.image.split(":")[1]))
            for host in self.hosts
            for replica in host.engine._replicas.values()
        ]

    def problems(self) -> list[dict[str, Any]]:
        return self.sim.ask(DescribeHealth(), "the status")["problems"]


def _of_web(by_port: dict[Any, Any]) -> dict[Any, Any]:
    """Leave out the ports of other services, which get no visitors. `app` is `web` after a rename."""
    return {port: value for port, value in by_port.items() if port[1] in ("shop_web", "shop_app")}


@contextmanager
def released_shop(hosts: int = 1, replicas: int = 1, seed: int = 1) -> Iterator[ReleasedShop]:
    """Yield a shop that has yet to be deployed."""
    with Simulation(hosts=hosts, always=(), seed=seed) as sim:
        yield ReleasedShop(sim, replicas)
