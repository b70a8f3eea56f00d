"""Simulated hosts with visitors. What runs and answers is read from engines, proxies and web servers, not the log."""

import math
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from raftyard.actors.errors import Unavailable
from raftyard.actors.messages import cluster_actor
from raftyard.actors.requests import DescribeServices
from raftyard.actors.runtimes.interface import PortCheck
from raftyard.actors.runtimes.simulated.volumes import VolumeUse
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape, EngineShape
from raftyard.actors.state.specs.service import Simulated
from raftyard.actors.system import AskTimeout, NoSuchActor

from .roles import DOMAIN, NAMES, SERVERS, STACK, ShopBuild, role_of

TICK_S = 0.5
VISITS_PER_S = 6
MAX_ANSWER_S = 60
_LISTENERS = ("site", "api", "db", "cache")
_LISTENING = {f"{STACK}_{name}": role in _LISTENERS for role, names in NAMES.items() for name in names}


class SeenContainer(NamedTuple):
    """A container that has been started, as it is now."""

    host: str
    key: Any
    service: str
    image: str
    program: ShopBuild
    env: Mapping[str, str]
    port: int
    started_s: float
    is_ready: bool
    ended_s: float = math.inf
    exit_code: int | None = None
    was_stopped: bool = False
    """Whether something else than its program has ended it."""

    @property
    def role(self) -> str:
        return role_of(self.service)

    @property
    def is_running(self) -> bool:
        return self.ended_s == math.inf

    @property
    def ready_s(self) -> float:
        """When it is ready, unless it ends before."""
        return self.started_s + self.program.behaviour.get("start_s", 0)

    @property
    def is_working(self) -> bool:
        """Whether it is a server that is ready, and would stay so."""
        return self.is_ready and self.program.is_sound and self.role in SERVERS

    @property
    def has_completed(self) -> bool:
        return self.exit_code == 0 and not self.was_stopped

    def has_met(self, condition: str, at_s: float) -> bool:
        """Check whether it had been `started`, `healthy` or `completed` by that time."""
        if condition == "completed":
            return self.has_completed and self.ended_s <= at_s
        if condition == "healthy":
            return self.ready_s <= min(at_s, self.ended_s)
        return self.started_s <= at_s


def _check_ports(engine: Any, check: Callable[..., Any], seen: Any, ports: tuple[int, ...], default: int) -> Any:
    """Like a real program, a replica has no open port before it has started, whether or not anybody waits for that."""
    replica = engine._replicas.get(seen.id)
    if replica is not None and not engine._has_started(replica, engine._now_ns):
        return PortCheck(closed=ports, has_any_port=False)
    return (yield from check(seen, ports, default))


class ShopWorld:
    """`builds` has the programs by their images. `on_tick` is called twice in each second."""

    def __init__(self, seed: int, hosts: int, builds: Mapping[str, ShopBuild], on_tick: Callable[[], None]) -> None:
        simulation = Simulation(hosts=hosts, cluster=ClusterShape(engine=EngineShape()), always=(), seed=seed)
        simulation.start()
        self.system = simulation.hosts
        self.hosts = self.system.hosts
        self.builds, self._on_tick = builds, on_tick
        self.cluster = "0"
        self.runs: dict[Any, SeenContainer] = {}
        """Every start of a container so far, by its key."""
        self.containers: list[SeenContainer] = []
        """The runs that have not ended."""
        self.started: list[SeenContainer] = []
        self.ended: list[SeenContainer] = []
        """The runs that have started and ended since the last tick."""
        self.crashed: set[Any] = set()
        """The keys of the containers that faults have ended."""
        self.commands: list[tuple[Any, tuple[str, ...]]] = []
        """What users have started in containers, each after the container's key. No words mean its image's command."""
        self.disturbed_s = -1.0
        """When a fault has last been present."""
        self._returns_s: dict[Any, float] = {}
        """By the hosts that are down."""
        self._counted_s: dict[str, float] = {}
        for host in self.hosts:
            host.engine._begin_to_run = partial(self._start_replica, host, host.engine._begin_to_run)
            host.engine._end = partial(self._end_replica, host.engine, host.engine._end)
            host.engine._check_ports = partial(_check_ports, host.engine, host.engine._check_ports)
            host.engine.open_channel = partial(self._open_channel, host.engine.open_channel)
            host.engine.job_s = None  # The container of `run` waits for its command.
            host.engine.listening = _LISTENING
            host.proxy.traffic = partial(self._count_visits, host)

    @property
    def now_s(self) -> float:
        return self.system.now_ns / 1e9

    @property
    def has_fault(self) -> bool:
        return bool(self._returns_s)

    def tick(self) -> None:
        self.system.run(TICK_S)
        for host, return_s in list(self._returns_s.items()):
            self.disturbed_s = self.now_s
            if self.now_s >= return_s:
                del self._returns_s[host]
                host.proxy.traffic = partial(self._count_visits, host)
                self.system.start_server(host)
        self.look()
        self._on_tick()
        self.started.clear()
        self.ended.clear()

    def find_program(self, service: str, image: str) -> ShopBuild:
        return self.builds[image].in_role(role_of(service))

    def _start_replica(self, host: Any, start: Callable[[Any], None], replica: Any) -> None:
        """Let a replica do what its program does, also where no file can say so: in a step, and in a second attempt."""
        wanted = replica.wanted
        if replica.state == "running":
            return
        image = wanted.spec.image
        program = self.find_program(wanted.service, image)
        behaviour = program.behaviour
        if program.flaw == "fails once" and not any(run.image == image for run in self.runs.values()):
            behaviour |= {"exit_code": 1}
        if program.role not in SERVERS:
            replica.wanted = replace(wanted, spec=replace(wanted.spec, simulate=Simulated(**behaviour)))
        start(replica)
        self.runs[wanted.key] = SeenContainer(
            host=host.name,
            key=wanted.key,
            service=wanted.service,
            image=image,
            program=program,
            env=wanted.spec.env,
            port=20_000 + int(replica.id[1:]),
            started_s=replica.started_ns / 1e9,
            is_ready=False,
        )
        self.started.append(self.runs[wanted.key])

    def _end_replica(self, engine: Any, end: Callable[..., None], replica: Any, *arguments: Any) -> None:
        end(replica, *arguments)
        key, was_stopped = replica.wanted.key, replica.ends_ns != engine._now_ns
        ending = {"ended_s": engine._now_ns / 1e9, "exit_code": replica.exit_code, "was_stopped": was_stopped}
        self.runs[key] = self.runs[key]._replace(is_ready=False, **ending)
        self.ended.append(self.runs[key])

    def _open_channel(self, open_channel: Callable[..., Any], seen: Any, target: Any, buffers: Any) -> Any:
        self.commands.append((seen.key, target.command))
        return open_channel(seen, target, buffers)

    def wait(self, seconds: float) -> None:
        for _ in range(round(seconds / TICK_S)):
            self.tick()

    def ask(self, request: Any, actor: str = "") -> Any:
        """Send a request to a host whose server runs, until it has an answer. Raises the error of a refusal."""
        end_s = self.now_s + MAX_ANSWER_S
        while True:
            try:
                answer = self.system.ask(actor or cluster_actor(self.cluster), request, 15)
            except Unavailable, AskTimeout, NoSuchActor:
                if self.now_s >= end_s:
                    raise
                self.wait(1)
            else:
                self.look()
                return answer

    def list_services(self) -> list[dict[str, Any]]:
        return self.ask(DescribeServices())["results"]

    # -- faults

    def crash(self, container: SeenContainer) -> None:
        engine = self._find_host(container).engine
        [id] = [id for id, replica in engine._replicas.items() if replica.wanted.key == container.key]
        self.crashed.add(container.key)
        self.disturbed_s = self.now_s
        engine.signal_replica(self.system.now_ns, id, is_kill=True)

    def break_host(self, fault: str, container: SeenContainer | None) -> None:
        """Take down the host of a container. Other hosts give up on one without power before it returns."""
        host = self.hosts[0] if container is None else self._find_host(container)
        if fault == "dead server":
            self.system.end_server(host)
        else:
            self.crashed |= {other.key for other in self.containers if other.host == host.name}
            self.system.power_off(host, is_orderly=fault == "reboot")
        is_given_up = fault == "power loss" and len(self.hosts) > 1
        self._returns_s[host] = self.now_s + (20 if is_given_up else 4)
        self.disturbed_s = self.now_s

    def _find_host(self, container: SeenContainer) -> Any:
        return next(host for host in self.hosts if host.name == container.host)

    # -- what can be seen

    def look(self) -> None:
        now_s = self.now_s
        running = [run for run in self.runs.values() if run.is_running]
        self.containers = [run._replace(is_ready=run.ready_s <= now_s) for run in running]

    def list_runs(self, service: str, image: str) -> list[SeenContainer]:
        return [run for run in self.runs.values() if run.service == service and run.image == image]

    def list_working(self) -> list[SeenContainer]:
        return [container for container in self.containers if container.is_working]

    def list_uses(self) -> list[VolumeUse]:
        """List who has ever written to which volume, in the order of their starts."""
        uses = [use for host in self.hosts for use in host.engine.volumes.uses]
        return sorted(uses, key=lambda use: use.started_ns)

    def read_backup(self, id: str) -> dict[Any, int] | None:
        """Return until when each writer had written, according to a backup. None if the repository lacks it."""
        for backups in self.hosts[0].engine.volumes.repositories.backups.values():
            for snapshot, data in backups.items():
                if snapshot.id == id:
                    return dict(data.written_ns)
        return None

    def list_routes(self) -> list[Any]:
        return [route for host in self.hosts for route in host.web_server.routes if route.domain == DOMAIN]

    def list_ports(self) -> list[tuple[str, Any]]:
        """List the ports on which proxies listen, each after its service."""
        return [(service, port) for host in self.hosts for _, service, port in host.proxy.served]

    def list_visited(self) -> list[SeenContainer]:
        """List the containers to which the domain leads. Empty if it leads to none on one of the hosts."""
        visited = []
        for entrance in self.hosts:
            if not entrance.has_power:
                continue
            reached = self._follow_domain(entrance)
            if not reached:
                return []
            visited += reached
        return visited

    def _follow_domain(self, entrance: Any) -> list[SeenContainer]:
        route = next((route for route in entrance.web_server.routes if route.domain == DOMAIN), None)
        port = route and entrance.proxy.find_port(route.port)
        if port is None:
            return []
        gates = [gate.host for gate in entrance.proxy.elsewhere.get(port, ())]
        for host in [entrance, *[host for host in self.hosts if host.address in gates]]:
            if reached := self._list_backends(host, port):
                return reached
        return []

    def _list_backends(self, host: Any, port: Any) -> list[SeenContainer]:
        numbers = [backend.port for backend in host.proxy.served.get(port, ())]
        ready = [container for container in self.containers if container.is_ready]
        return [container for container in ready if container.host == host.name and container.port in numbers]

    def list_stores(self, site: SeenContainer) -> list[str]:
        """Name the services without which a replica of the site answers with status 500."""
        return [f"{STACK}_{name}" for variable, name in site.env.items() if variable.endswith("_HOST")]

    def why_page_fails(self, site: SeenContainer) -> str:
        if site.program.flaw == "errors":
            return f"{site.image} answers with errors"
        ready = [container.service for container in self.containers if container.is_ready]
        lacking = [store for store in self.list_stores(site) if store not in ready]
        return f"{site.image} lacks {lacking[0]}" if lacking else ""

    def why_visitors_fail(self) -> str:
        """Say why some visitors get no page. Empty if all do."""
        visited = self.list_visited()
        if not visited:
            return f"{DOMAIN} does not answer"
        return next(filter(None, map(self.why_page_fails, visited)), "")

    def _count_visits(self, host: Any) -> dict[Any, dict[str, Any]]:
        """Stand in for the proxy's counts of requests since the last call."""
        passed_s = self.now_s - self._counted_s.get(host.name, self.now_s)
        self._counted_s[host.name] = self.now_s
        visits = max(1, round(min(passed_s, 2) * VISITS_PER_S))
        self.look()
        traffic = {}
        for port in host.proxy.served:
            if role_of(port[1]) != "site":
                continue
            rows = []
            for site in self._list_backends(host, port):
                errors = visits if self.why_page_fails(site) else 0
                rows.append(("127.0.0.1", site.port, visits - errors, errors))
            traffic[port] = {"replicas": rows}
        return traffic
