"""Random stories of whole clusters whose containers run on a simulated engine with all of its faults.

Whatever happens to the engine, the program, its actors and links: no task runs twice, no finished job runs again, and
in the end exactly that runs which should. RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells 2,000.
"""

import os
import random
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.ingress.ports.serving_replicas import ServingReplicas
from raftyard.actors.messages import agent_actor, node_actor
from raftyard.actors.replicas.engine import engine
from raftyard.actors.replicas.engine.monitor import ReplicaMonitor
from raftyard.actors.replicas.engine.reconcile import reconcile
from raftyard.actors.requests import RemoveService
from raftyard.actors.runtimes.interface import ObservedReplica, ReplicaKey
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.units import ns_from_s

NODES = 3
ENGINE = "engine/container"
FAULTS = (
    EngineFaults(),
    EngineFaults(lost_events=1.0),
    EngineFaults(slow_pull=0.5, slow_pull_ms=15_000, lost_events=0.3),
    EngineFaults(call_ms=300, ignored_signals=0.3),
    EngineFaults(call_ms=5, lost_events=0.5),
)


NEVER_HEALTHY = {
    "healthcheck": {"test": ["CMD", "true"], "interval_s": 0.5, "retries": 2},
    "simulate": {"start_s": 1_000_000},
}


class Story:
    """Services come, change and go, and every now and then something breaks."""

    def __init__(self, seed: int, *, checks_raft: bool = True) -> None:
        self.chance = random.Random(f"engine story/{seed}")
        self.cuts_links = seed % 2 == 1
        """A job on a node that nobody hears runs again elsewhere, so then its end is not unique."""
        self.proxy = SimulatedProxy()
        self.yard = EngineYard(seed, self.chance.choice(FAULTS), nodes=NODES, proxy=self.proxy, checked=checks_raft)
        self.stopped_while_served: list[str] = []
        self.watch_stops()
        self.services = 0
        self.crashes: list[str] = []

    def watch_stops(self) -> None:
        """Note each replica that is told to stop while the proxy still sends clients there."""
        engine, steps = self.yard.engine, self.yard.engine.steps

        def watched(method: str, arguments: tuple[Any, ...]) -> Any:
            if method == "stop":
                there = [one for one in engine.seen() if one.id == arguments[0]]
                if any((one.address, port) in self.served() for one in there for _, port in one.ports):
                    self.stopped_while_served.append(arguments[0])
            return steps(method, arguments)

        engine.steps = watched

    def tell(self, steps: int) -> None:
        with self.yard:
            self.yard.begin()
            for _ in range(steps):
                self.step()
                self.yard.run(self.chance.random() * 3)
                self.check()
            self.settle()

    def step(self) -> None:
        yard, chance, now_ns = self.yard, self.chance, self.yard.system.now_ns
        match chance.randrange(16):
            case 0 | 1 | 2:
                self.change_service()
            case 3:
                self.services += 1
                run = {"run_s": chance.random() * 5, "exit_code": chance.choice((0, 0, 1))}
                replicas = chance.randrange(1, 5)
                again = {"delay_s": 0, "max_attempts": 2}
                job = {"mode": "replicated-job", "replicas": replicas, "simulate": run, "restart": again}
                self.yard.change(f"job{self.services}", **job)
            case 4:
                self.yard.later(RemoveService(service=f"web{chance.randrange(3)}"))
            case 5 | 6:
                yard.engine.restart(now_ns, chance.random() * 8)
            case 7:
                yard.engine.restart(now_ns, chance.random() * 4, loses_replicas=True)
            case 8:
                yard.engine.kill(now_ns, chance.randrange(1, 4))
            case 9:
                yard.engine.lose(now_ns, self.known_to_run())
            case 10:
                yard.engine.faults = chance.choice(FAULTS)
            case 11 | 12:
                self.kill_program()
            case 13:
                self.crash(chance.choice((agent_actor, node_actor))("0", f"node_{chance.randrange(NODES)}"))
            case 14:
                self.crash(ENGINE)
            case 15 if self.cuts_links and yard.front() is not None:
                yard.heal()
                yard.cut(*yard.around(f"node_{chance.randrange(NODES)}"))

    def known_to_run(self) -> list[int]:
        """By the log. If somebody removes another one, nothing is left that remembers it, and it is made again."""
        front = self.yard.front()
        if front is None or front.leader is None or self.yard.node(front.leader) is None:
            return []
        ids, states, _ = self.yard.node(front.leader).state.task_states()
        return list(ids[states == TaskState.RUNNING].tolist())

    def change_service(self) -> None:
        chance = self.chance
        order = chance.choice(("start-first", "stop-first"))
        number = chance.randrange(3)
        broken: dict[str, Any] = chance.choice(({}, {}, {}, {"image": "web:missing"}, NEVER_HEALTHY))
        self.yard.change(
            f"web{number}",
            ports=[{"published": 8080 + number, "target": 80}],
            replicas=chance.randrange(6),
            env={"VERSION": str(chance.randrange(4))},
            update={"parallelism": chance.randrange(3), "order": order, "monitor_s": 1},
            restart={"delay_s": 0, "condition": chance.choice(("any", "on-failure"))},
            stop_grace_period_s=chance.choice((0, 1, 10)),
            **({"image": chance.choice(("web", "web", "web:2"))} | broken),
        )

    def crash(self, actor: str) -> None:
        """Not so often that it is given up."""
        self.crashes.append(actor)
        if self.crashes.count(actor) < 3:
            self.yard.crash(actor)

    def kill_program(self) -> None:
        """All actors end at once, and a new program finds what was stored, and the engine."""
        self.crashes.clear()
        self.yard.kill_program()
        self.yard.run(self.chance.random() * 5)
        self.yard.start_program()

    def check(self) -> None:
        assert self.yard.engine.broken == []
        assert not self.stopped_while_served, f"stopped while served: {self.stopped_while_served}"
        if not self.cuts_links:
            again = {slot: many for slot, many in self.yard.engine.completed.items() if many > 1}
            assert not again, f"finished jobs ran again: {again}"

    def settle(self) -> None:
        """Peace: everything becomes what it should be."""
        yard = self.yard
        yard.heal()
        yard.engine.faults = EngineFaults()
        yard.until(lambda: yard.front() is not None and yard.front().leader is not None, within_s=60)
        yard.run(5)
        for one in yard.state().services():
            is_paused = one.update is not None and one.update.state == "paused"  # Perhaps the last version is broken.
            if one.spec.image == "web:missing" or one.spec.healthcheck is not None or is_paused:
                yard.serve(one.name, replicas=2, env={"IS": "corrected"})
        yard.until(lambda: self.difference() == "", within_s=120, step_s=0.5)
        yard.until(lambda: self.served() == self.reachable(), within_s=20, step_s=0.5)
        yard.settle(within_s=60)
        self.check()
        done = [one.name for one in yard.state().services() if one.done and one.name.startswith("web")]
        assert not done, f"taken for finished: {done}"

    def served(self) -> set[tuple[str, int]]:
        """Where the proxy sends clients."""
        return {(one.host, one.port) for backends in self.proxy.served.values() for one in backends}

    def reachable(self) -> set[tuple[str, int]]:
        """Where they should be sent."""
        running = [one for one in self.yard.engine.seen() if one.state == "running"]
        return {(one.address, port) for one in running for _, port in one.ports}

    def difference(self) -> str:
        """Between the tasks that should run and the containers that do."""
        if self.yard.front() is None or self.yard.front().leader is None:
            return "there is no leader"
        ids, states, desired = self.yard.state().task_states()
        wanted = ids[(desired == TaskState.RUNNING)].tolist()
        there = {one.key.task: one.state for one in self.yard.engine.seen()}
        finished = {record.name for record in self.yard.state().services() if record.done}
        kept = {(one.service, one.slot): one for one in self.yard.engine.seen() if one.service in finished}
        for one in kept.values():  # Each slot that has finished may keep one container.
            if one.state == "ended" and one.key.task not in wanted:
                del there[one.key.task]
        if there != dict.fromkeys(wanted, "running"):
            return f"there are {there}, wanted are {wanted}"
        return "" if (states[desired == TaskState.RUNNING] == TaskState.RUNNING).all() else "not all is told"


def seeds(count: int) -> range:
    base = int(os.environ.get("RAFTYARD_SEED", "0"))
    return range(base, base + count)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(6))
def test_no_task_runs_twice_whatever_happens_to_the_engine(seed: int) -> None:
    Story(seed).tell(steps=15)


def test_a_restarted_engine_waits_for_all_nodes_before_it_stops_what_the_proxy_may_still_use() -> None:
    serving = ServingReplicas(0)
    key = ReplicaKey("home", "0", 1)
    seen = ObservedReplica(id="old", key=key, kind="container", state="running", digest="", ports=((80, 80),))
    ref = serving.next_message_number((), {}, is_complete=False)
    assert ref is not None
    serving.confirmed(ref, ())
    assert not any(serving.may_stop(seen, ns_from_s(now_s)) for now_s in (0, 11, 59))
    ref = serving.next_message_number((), {}, is_complete=True)
    assert ref is not None
    serving.confirmed(ref, ())
    assert serving.may_stop(seen, ns_from_s(59))


@pytest.mark.campaign
def test_no_task_runs_twice_in_many_stories() -> None:
    for seed in seeds(2_000 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 20):
        print(f"seed {seed}")
        Story(seed, checks_raft=False).tell(steps=15)  # Raft has campaigns of its own.


# -- each of these bugs is noticed


def every_exit_with_0_is_a_success(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(SimulatedEngine, "_ended_with_engine", lambda self, replica: False)


def names_lock_nothing(patch: pytest.MonkeyPatch) -> None:
    """A container is started under its first name, and nobody looks at what there is."""

    def create(self: Any, wanted: Any) -> Any:
        id = yield Step(kind="new", wanted=wanted)
        yield Step(kind="start", id=id)
        return id

    patch.setattr(SimulatedEngine, "_create", create)
    patch.setattr(engine, "reconcile", lambda wanted, seen, busy, has_run: reconcile(wanted, (), busy))


def ended_containers_are_forgotten(patch: pytest.MonkeyPatch) -> None:
    """They are removed before anybody has heard of the end."""

    def wrong(wanted: Any, seen: Any, busy: Any, _: Any) -> Any:
        ended = {one.key for one in seen if one.state == "ended"}
        calls, states = reconcile({key: one for key, one in wanted.items() if key not in ended}, seen, busy)
        return calls, {key: state for key, state in states.items() if key not in ended}

    patch.setattr(engine, "reconcile", wrong)


def success_is_told_as_failure(patch: pytest.MonkeyPatch) -> None:
    """So the leader has finished jobs run again, as new tasks."""
    right = ReplicaMonitor.state_of

    def judged(self: ReplicaMonitor, key: Any, state: Any) -> Any:
        return TaskState.FAILED if (told := right(self, key, state)) == TaskState.COMPLETE else told

    patch.setattr(ReplicaMonitor, "state_of", judged)


def nobody_waits_for_the_proxy(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ServingReplicas, "may_stop", lambda self, seen, now_ns: True)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize(
    ("bug", "told"),
    [
        (names_lock_nothing, "runs twice at a time"),
        (ended_containers_are_forgotten, "was started again"),
        (success_is_told_as_failure, "finished jobs ran again"),
        (nobody_waits_for_the_proxy, "stopped while served"),
        (every_exit_with_0_is_a_success, "taken for finished"),
    ],
)
def test_a_bug_that_breaks_a_promise_is_noticed(bug: Any, told: str, monkeypatch: pytest.MonkeyPatch) -> None:
    bug(monkeypatch)
    reasons = []
    for seed in range(0, 40, 2):
        try:
            Story(seed, checks_raft=False).tell(steps=15)
        except AssertionError as error:
            reasons.append(str(error))
            if told in reasons[-1]:
                return
    pytest.fail(f"nobody noticed: {reasons}")
