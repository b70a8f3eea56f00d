"""Plays the steps of a rehearsal on simulated hosts, and watches who is served until nothing changes any more."""

from collections.abc import Collection, Iterable
from typing import NamedTuple

import msgspec

from ..requests import DescribeHealth
from ..scenarios.format import Scenario, Step
from ..scenarios.hosts.visitors import is_domain_served, is_service_served
from ..scenarios.running import play_step
from ..scenarios.simulation import Simulation
from ..state.specs.service import restart_of
from ..state.values.records import ACTIVE_UPDATE_STATES
from .copies import list_copied_services
from .events import (
    Action,
    Event,
    find_backups,
    find_broken_services,
    list_deployment_actions,
    list_final_preparations,
    make_action,
    shape_cluster,
)
from .hosts import name_node
from .pending import CERTAIN, find_pending
from .project import Project

SAMPLE_MS = 250
CALM_S = 1.0
"""An event is over once nothing is pending or under way, and nothing has changed for this long."""
PATIENCE_S = 30.0
"""Work in progress counts as stuck if nothing has changed for this long, plus the longest start time of a service."""
MAX_EVENT_S = 3_600.0

Interval = tuple[float, float]
"""A start and an end, in seconds since the event began. The end is infinite if the outage never ends."""


class Observation(msgspec.Struct, frozen=True, kw_only=True):
    """What was seen during one event."""

    outages: dict[str, list[Interval]]
    """When services had no replica that answered, and when domains were not served."""
    lost_s: dict[str, float]
    """The seconds of lost writes, by volume."""
    staying: tuple[str, ...]
    """The services that still have replicas on the event's host."""
    unplaced: dict[str, int]
    """The number of additional replicas that wait for a host in the end, by service."""
    steps: tuple[Step, ...]
    """The steps after the preparation."""


class _Progress(NamedTuple):
    """A service according to the log."""

    placed: int
    running: int
    pending: int
    update: str


class Performance:
    """A simulated cluster on which the stack runs. Raises StepFailed if it is refused."""

    def __init__(self, project: Project, seed: int) -> None:
        self.project = project
        self.seed = seed
        self._simulation = Simulation(seed=seed, cluster=shape_cluster(project), always=())
        self._simulation.start()
        assert self._simulation.hosts is not None
        self._hosts = self._simulation.hosts
        self._steps: list[Step] = []
        self._progress: dict[str, _Progress] = {}
        self._read_at: list[int] = []
        self._watched = [name for name, spec in project.specs.items() if project.is_lasting(name) and spec.replicas]
        self._domains = [*find_domains(project)]
        self.absent: frozenset[str] = frozenset()
        """The services and domains that are not served even before an event."""
        self.problems: tuple[str, ...] = ()
        """The problems that the status reports if anything is `absent`."""
        self._play_actions(list_deployment_actions(project))
        outages = self._watch_until_calm(is_first=True)
        self.absent = frozenset([name for name, intervals in outages.items() if intervals[-1][1] == float("inf")])
        self._read_at = []
        if self.absent:
            problems = self._simulation.ask(DescribeHealth(), "the status")["problems"]
            self.problems = tuple([f"{problem['sentence']} {problem['reason']}".strip() for problem in problems])
        self._play_actions(list_final_preparations(project))
        if list_copied_services(project) or find_backups(project):
            self._watch_until_calm()

    def close(self) -> None:
        self._simulation.system.close()

    def describe_preparation(self) -> Scenario:
        """Return the scenario that has been played so far."""
        return Scenario(title="", seed=self.seed, cluster=shape_cluster(self.project), steps=tuple(self._steps))

    def find_places(self) -> dict[str, tuple[int, ...]]:
        """Find the hosts on which the replicas of each service run. Of a database, only the primary's host counts."""
        numbers = range(len(self.project.surroundings.hosts))
        places = {}
        for name in self._watched:
            nodes = self._simulation.view.service(name).on
            places[name] = tuple([number for number in numbers if nodes.get(name_node(number))])
            if self.project.specs[name].standbys:
                engines = [host.engine for host in self._hosts.hosts]
                now_ns = self._hosts.now_ns
                places[name] = tuple([n for n in numbers if engines[n].list_ready(name, now_ns)])
        return places

    def play_event(self, event: Event) -> Observation:
        """Cause an event, and wait for its end. Afterwards, this cluster is of no use for other events."""
        first, before, specs = len(self._steps), self._read_progress(), self.project.specs
        self._play_actions([make_action(self.project, event)])
        outages = self._watch_until_calm(find_broken_services(self.project, event), is_crash=event.kind == "crash")
        view = self._simulation.view
        node = "" if event.host is None else name_node(event.host)
        waiting = {name: now.pending - before[name].pending for name, now in self._read_progress().items()}
        return Observation(
            outages=outages,
            lost_s=self._hosts.lost_data.measure_losses([name for name, spec in specs.items() if spec.is_global]),
            staying=tuple([name for name in self._watched if view.service(name).on.get(node)]),
            unplaced={name: count for name, count in waiting.items() if count > 0},
            steps=tuple(self._steps[first:]),
        )

    def _play_actions(self, actions: Iterable[Action]) -> None:
        for action in actions:
            play_step(self._simulation, self._add_step(action))

    def _add_step(self, action: Action) -> Step:
        self._steps.append(Step(number=len(self._steps) + 1, **action._asdict()))
        return self._steps[-1]

    def _watch_until_calm(
        self, broken: Collection[str] = (), *, is_first: bool = False, is_crash: bool = False
    ) -> dict[str, list[Interval]]:
        """Let time pass until the cluster is calm, record that as a `wait` step, and return the outages.

        `broken` services are not expected to run. With `is_first`, after the first deployment, all services are
        expected to run, even if they have no host yet. With `is_crash`, replicas may be waiting for their restart.
        """
        outages: dict[str, list[Interval]] = {}
        down: frozenset[str] = frozenset()
        passed_ms, changed_s, known = 0, 0.0, None
        patience_s = PATIENCE_S + self._find_longest_start_s()
        while True:
            now_s, was_down, down = passed_ms / 1_000, down, self._find_down()
            for name in down - was_down:
                outages.setdefault(name, []).append((now_s, float("inf")))
            for name in was_down - down:
                outages[name][-1] = outages[name][-1][0], now_s
            progress, pending = self._read_progress(), find_pending(self._simulation.inside, self._hosts)
            # Replicas that keep crashing never stop changing their numbers.
            seen = down, pending, [service.update if name in broken else service for name, service in progress.items()]
            if seen != known or pending in CERTAIN:
                changed_s, known = now_s, seen
            is_busy = pending is not None or (is_first and down) or self._is_under_way(progress, down, broken)
            is_busy = is_busy or (is_crash and any(progress[name].pending for name in down & progress.keys()))
            if now_s >= min(changed_s + (patience_s if is_busy else CALM_S), MAX_EVENT_S):
                self._add_step(Action("wait", f"{passed_ms}ms"))
                return outages
            self._simulation.wait(SAMPLE_MS / 1_000)
            passed_ms += SAMPLE_MS

    def _find_longest_start_s(self) -> float:
        project = self.project
        return max(
            project.find_start_time_s(name)
            + restart_of(spec, is_real=True).delay_s
            + max(spec.update.delay_s, spec.update.monitor_s)
            for name, spec in project.specs.items()
        )

    def _find_down(self) -> frozenset[str]:
        hosts, visited = self._hosts, self._hosts.list_reachable()
        services = [name for name in self._watched if not is_service_served(hosts, name, visited)]
        domains = [name for name in self._domains if not is_domain_served(hosts, name, visited)]
        return frozenset([*services, *domains]) - self.absent

    def _read_progress(self) -> dict[str, _Progress]:
        """Return the progress of each service. Reading it takes longer than simulating a quiet interval, so it is
        cached until the log changes."""
        indexes = [node.applied for node in self._simulation.inside.members()]
        if indexes != self._read_at:
            self._read_at = indexes
            self._progress = {
                service.name: _Progress(service.placed, service.running, service.pending, service.update)
                for service in self._simulation.view.services
                if service.name not in self.absent and service.mode != "cron"
            }
        return self._progress

    def _is_under_way(self, progress: dict[str, _Progress], down: frozenset[str], broken: Collection[str]) -> bool:
        """Check whether the cluster is still doing something that may change who is served."""
        for name, service in progress.items():
            if service.update in ACTIVE_UPDATE_STATES:
                return True
            if name in broken and service.update != "rollback_completed":
                continue
            is_starting = service.running < service.placed or name in down or not self.project.is_lasting(name)
            if service.placed and is_starting:
                return True
        return any(name in down and service not in down for name, service in find_domains(self.project).items())


def find_domains(project: Project) -> dict[str, str]:
    """Find the service behind each domain, which may have a path. Redirects need no service."""
    return {
        domain.name + domain.path: name
        for name, spec in project.specs.items()
        for domain in spec.domains
        if not domain.redirect
    }
