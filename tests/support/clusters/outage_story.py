"""A random story of outages of hosts, while a service is scaled, updated and drained."""

import random
from contextlib import AbstractContextManager
from typing import Any

from failing_hosts import FailingHosts

from raftyard.actors.requests import ChangeService, ChangeSettings, UpdateNodeRequest
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.units import ns_from_s

HOSTS = "abc"
LIMIT_S = 5.0
"""Half of the default, which halves the time that stories take."""
NOTICED_S = 3.0
"""After this time, a leader knows that a host is silent, even if it had to be elected first."""
BROKEN_S = 10.0
"""After this time, it knows that an engine is."""
START_S = 2
WEB = {
    "image": "web",
    "healthcheck": {"test": ["CMD", "true"], "interval_s": 0.5, "start_period_s": 60},
    "simulate": {"start_s": START_S},
    "update": {"order": "start-first", "parallelism": 0, "monitor_s": 0.1},
}


class OutageStory:
    """One outage after the other, each of which ends with a service that is as it should be."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(f"outage story/{seed}")
        self.hosts = FailingHosts()
        self.replicas = self.needed = self.chance.randint(3, 5)
        """`needed` is the lowest number that was requested during this outage."""
        self.updates = 0
        self.broken: list[str] = []
        for name in HOSTS:
            self.watch_stops(self.hosts.engine(name))

    def tell(self, outages: int) -> None:
        with self.hosts:
            self.hosts.ask("a", ChangeSettings(body={"replace_after_s": LIMIT_S}))
            self.deploy("a")
            self.settle()
            for _ in range(outages):
                kinds = self.short_interruption, self.long_outage, self.changes_in_an_outage, self.half_broken_host
                self.chance.choice(kinds)()
                assert not self.broken, self.broken

    # -- outages

    def short_interruption(self) -> None:
        before, name = self.healthy(), self.chance.choice(HOSTS)
        with self.interruption(name):
            self.hosts.run(self.chance.uniform(0.7, LIMIT_S - 1))
        self.hosts.run(2)
        self.settle()
        assert self.healthy() == before, f"a short interruption of {name} has replaced replicas"

    def long_outage(self) -> None:
        """The host often returns while the successors of its replicas start."""
        name = self.chance.choice(HOSTS)
        with self.chance.choice((self.hosts.cut_off, self.hosts.dead_server, self.hosts.dead_host))(name):
            self.hosts.run(LIMIT_S + self.chance.uniform(0.5, 3))
        self.settle()

    def changes_in_an_outage(self) -> None:
        name, by = self.chance.sample(HOSTS, 2)
        with self.chance.choice((self.hosts.cut_off, self.hosts.dead_server, self.hosts.dead_host))(name):
            self.hosts.run(NOTICED_S)
            self.change(by)
            self.hosts.run(self.chance.uniform(0, 3))
        self.hosts.run(self.chance.uniform(0, 1))
        self.change(by)
        self.settle()

    def half_broken_host(self) -> None:
        """Changes go around it, also while its server restarts or the leader changes."""
        hosts, (name, by) = self.hosts, self.chance.sample(HOSTS, 2)
        fault = self.chance.choice((hosts.stopped_engine, hosts.frozen_engine))
        print(f"{hosts.now_s:.0f} s: {fault.__name__} of {name}")
        with fault(name):
            hosts.run(BROKEN_S)
            if self.chance.random() < 0.5:
                with self.interruption(self.chance.choice(HOSTS)):
                    hosts.run(self.chance.uniform(0.7, 3))
                hosts.run(BROKEN_S)
            self.change(by)
            hosts.until(lambda: hosts.run(0.5) or self.is_served(by), 30)
        self.settle()

    def is_served(self, by: str) -> bool:
        """Whether enough replicas run, and none of an earlier version is wanted."""
        state = self.hosts.node(by, f"node_{HOSTS.index(by)}").state
        outdated = state.desired_tasks("web").not_of_version(state.service("web").template)
        return len(self.healthy()) >= self.replicas and not outdated

    def interruption(self, name: str) -> AbstractContextManager[None]:
        """One that the containers outlive."""
        if self.chance.random() < 1 / 3:
            return self.hosts.slow_server(name, every_s=self.chance.uniform(0.1, 3))
        return self.chance.choice((self.hosts.cut_off, self.hosts.dead_server))(name)

    # -- what users do

    def change(self, by: str) -> None:
        match self.chance.choice(("scale", "scale", "update", "drain")):
            case "scale":
                for replicas in (self.replicas + 1, self.chance.randint(2, 4)):
                    self.replicas, self.needed = replicas, min(self.needed, replicas)
                    self.deploy(by)
                    self.hosts.run(0.3)
            case "update":
                self.updates += 1
                self.deploy(by)
            case _:
                node = f"node_{self.chance.randrange(len(HOSTS))}"
                for availability in ("drain", "active"):
                    self.hosts.ask(by, UpdateNodeRequest(node=node, body={"availability": availability}))
                    self.hosts.run(0.3)

    def deploy(self, by: str) -> None:
        spec = WEB | {"replicas": self.replicas, "force_update": self.updates}
        self.hosts.ask(by, ChangeService(service="web", body=spec))

    # -- what the engines see

    def healthy(self) -> list[int]:
        """The IDs of the tasks whose containers would pass their check."""
        engines = [self.hosts.engine(name) for name in HOSTS]
        found = [one for engine in engines for one in engine._replicas.values() if not engine._test(one)]
        return sorted(one.wanted.key.task for one in found)

    def has_none_to_spare(self) -> bool:
        return len(self.healthy()) <= self.needed

    def watch_stops(self, engine: SimulatedEngine) -> None:
        change = engine._change

        def watched(step: Any, replica: Any) -> Any:
            is_stopped = step.kind in ("stop", "kill") and not engine._test(replica)
            # One that has only just become healthy may have been chosen before anybody could know.
            if is_stopped and engine._now_ns - replica.started_ns > ns_from_s(START_S + 1) and self.has_none_to_spare():
                self.broken.append(f"task {replica.wanted.key.task} of {self.healthy()} stops; {self.needed} needed")
            return change(step, replica)

        engine._change = watched

    def settle(self) -> None:
        def is_settled() -> bool:
            self.hosts.run(0.1)
            state = self.hosts.node("a", "node_0").state
            tasks = sorted(task.id for task in state.tasks_of_service("web"))
            is_calm = state.node_table().ready.all() and not state.unsettled()
            return is_calm and tasks == self.healthy() and state.running_count("web") == len(tasks) == self.replicas

        self.hosts.until(is_settled, 60)
        self.needed = self.replicas
