"""The environment of a scenario: a system on one of the clocks, how its time passes, and how it is inspected."""

import sys
import threading
from collections import defaultdict
from collections.abc import Callable
from hashlib import sha256
from typing import Any, Protocol

from ..messages import cluster_actor
from ..requests import DescribeCluster
from ..system import ActorError, Event, Live, System, Virtual
from .hosts.group import SimulatedHosts
from .inside import Inside
from .picture import LastKnown, Picture
from .views import View

SLICE_NS = 100_000_000
"""The steps in which virtual time passes, so that a violated property ends the run soon."""
POLL_S = 0.02
EVENTS = sys.maxsize
"""The size of the event log. Like the Recorder, it keeps every event, because a run is finite and
`system.events.lines()` should return all of it."""
MOST_NODES = 1000
"""The maximum number of nodes to inspect from outside."""


class Recorder:
    """All events of a run, and the SHA-256 of their lines. Equal seeds give equal digests."""

    def __init__(self, system: System, *, keeps_events: bool = True) -> None:
        self._keeps_events = keeps_events
        self.events: list[Event] = []
        self.kinds: dict[str, int] = {}
        self.subjects: dict[tuple[str | None, str], dict[str, None]] = {}
        """The names that events have contained, by cluster and `service`, `domain` or `node`."""
        self._sha = sha256()
        system.events.observe(self._on_event)

    def _on_event(self, event: Event) -> None:
        if self._keeps_events:
            self.events.append(event)
        self.kinds[event.kind] = self.kinds.get(event.kind, 0) + 1
        for kind in ("service", "domain"):
            if kind in event.data:
                self.subjects.setdefault((event.cluster, kind), {})[event.data[kind]] = None
        if event.kind.startswith("node-") and "name" in event.data:
            self.subjects.setdefault((event.cluster, "node"), {})[event.data["name"]] = None
        self._sha.update(event.line() + b"\n")

    def digest(self) -> str:
        return self._sha.hexdigest()


class Environment(Protocol):
    """A system and its clock."""

    system: System
    recorder: Recorder

    def run(self, until_ns: int, stop: Callable[[], bool] | None) -> bool:
        """Let time pass until a certain time, or until `stop()` is true, which is evaluated whenever something may
        have changed. Returns whether `stop` ended it."""

    def view(self, cluster: str = "0") -> View:
        """The current state of a cluster."""

    def remember(self, clusters: list[str]) -> None:
        """Note the nodes and services of these clusters, which their views still show once all nodes are down."""


class VirtualEnvironment:
    """One thread and one seed: things only happen while `run` is called."""

    def __init__(
        self,
        seed: int,
        alarm: Callable[[], bool],
        *,
        raise_crashes: bool = True,
        has_hosts: bool = False,
        **options: Any,
    ) -> None:
        kind = SimulatedHosts if has_hosts else Virtual
        virtual = kind(seed, raise_crashes=raise_crashes, with_digest=False, events=EVENTS, **options)
        self.system: System = virtual
        self._virtual = virtual
        self.recorder = Recorder(virtual)
        self._insides: dict[str, Inside] = {}
        self._alarm = alarm

    def run(self, until_ns: int, stop: Callable[[], bool] | None) -> bool:
        """See Environment.run. Also ends early on an alarm."""
        virtual, alarm = self._virtual, self._alarm
        if stop is not None:
            stopped = False

            def has_ended() -> bool:
                nonlocal stopped
                stopped = stopped or stop()
                return stopped or alarm()

            virtual.run_until(has_ended, (until_ns - virtual.now_ns) / 1e9)
            return stopped
        while not alarm():
            virtual.run(until_ns=min(until_ns, virtual.now_ns + SLICE_NS))
            if virtual.now_ns >= until_ns:
                break
        return False

    def remember(self, clusters: list[str]) -> None:
        for inside in map(self.view, clusters):
            inside.names()
            inside.state()

    def view(self, cluster: str = "0") -> Inside:
        if cluster not in self._insides:
            self._insides[cluster] = Inside(self._virtual, cluster, kinds=self.recorder.kinds)
        return self._insides[cluster]


class LiveEnvironment:
    """Real time. The cluster is inspected through its front door."""

    def __init__(self, seed: int, alarm: Callable[[], bool], system: Live | None = None) -> None:
        """Use an existing `system`, or start a new one. An existing system may run for months, so its events are only
        counted."""
        self.system: System = system or Live(seed=seed, events=EVENTS)
        self.recorder = Recorder(self.system, keeps_events=system is None)
        self._alarm = alarm
        self._known: defaultdict[str, LastKnown] = defaultdict(LastKnown)
        self._changed = threading.Event()
        self.system.events.observe(lambda _: self._changed.set())

    def run(self, until_ns: int, stop: Callable[[], bool] | None) -> bool:
        """See Environment.run. Changes that are not in the event log are noticed within 20 ms."""
        while self.system.now_ns < until_ns and not self._alarm():
            if stop is not None and stop():
                return True
            left_s = (until_ns - self.system.now_ns) / 1e9
            self._pause(max(0.0, min(POLL_S, left_s)))
        return stop is not None and stop()

    def _pause(self, for_s: float) -> None:
        self._changed.clear()
        self._changed.wait(for_s)

    def remember(self, clusters: list[str]) -> None:
        """Do nothing, because every fault takes a view to select its nodes."""

    def view(self, cluster: str = "0") -> View:
        """Return the cluster as its front door describes it. If the front door does not respond, all nodes count as
        down."""
        try:
            answer = self.system.ask(cluster_actor(cluster), DescribeCluster(limit=MOST_NODES), 5.0)
        except ActorError:
            answer = None
        return Picture(self._known[cluster].complete(answer), self.system.now_ns / 1e9, self.recorder.kinds)
