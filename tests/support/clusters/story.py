"""Random stories of a cluster, told from a seed: what happens to it, then peace, then what it must have become.

The events are those that users and failures can cause, in any order: service calls, updates, rollbacks, scaling,
priorities with and without preemption, rebalances, drains, labels, nodes that join and leave, bad links, and crashes of
any actor. Then no more follow, whether or not every node is back. Every call must have been executed once, and every
desired replica must run, or wait for a valid reason (convergence.py). No node is lost permanently during a membership
change: with two voters left, that cannot be distinguished from a lost majority.

Unlike the steps of a scenario, these do not wait for their answers, so changes overlap with each other and with faults.

`python tests/support/clusters/story.py SEED` plays one story.
"""

import random
import sys
from typing import Any

from checked_yard import CheckedYard, History
from convergence import why_not_converged

from raftyard.actors.messages import LinkPolicy, agent_actor, cluster_actor, link_actor
from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.raft.invariants import Invariants
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    ChangeSettings,
    RebalanceRequest,
    RemoveNodeRequest,
    RemoveService,
    RollBackService,
    SetConnections,
    SetLinkPolicyRequest,
    StopRebalance,
    SubmitServiceCall,
    TransferRequest,
    UpdateNodeRequest,
)
from raftyard.actors.system import Virtual

SERVICES = ("web", "db", "cache", "queue", "mail")
NAMED = ("everywhere", "shop", "search")
MOST_NODES, FEWEST_NODES, CRASHES_EACH = 8, 3, 2
LEFT_ALONE_S = 90.0
"""The smallest pieces over a wire that loses a fifth take half a minute for one snapshot."""
QUIET_S = 3.0
"""For so long nothing is proposed any more."""


class Story:
    """One story. What happens is drawn from the seed alone."""

    def __init__(self, seed: int, steps: int = 40, **virtual: Any) -> None:
        self.seed = seed
        self.random = random.Random(f"story/{seed}")
        self.told: list[str] = []
        self.steps = steps
        self.is_wild = self.random.random() < 0.2  # also the front door and the orchestrator crash
        nodes = self.random.choice((3, 4, 5, 5, 5, 7))
        self.yard = CheckedYard(
            Virtual(seed=seed, raise_crashes=True, **virtual),
            nodes=nodes,
            capacity=self.random.choice((20, 40, 1000)),
            link=self._policy() if self.random.random() < 0.3 else LinkPolicy(),
            raft=self._raft_config(),
        )
        self.promised: dict[str, dict[str, int]] = {}
        self.crashes: dict[str, int] = {}
        self.lost: list[str] = []

    def _raft_config(self) -> RaftConfig:
        """Mostly with snapshots so often, and in pieces so small, that members live by them."""
        if self.random.random() < 0.3:
            return RaftConfig()
        return RaftConfig(
            snapshot_entries=self.random.choice((1, 7, 40)),
            keep_entries=self.random.choice((0, 3, 30)),
            snapshot_chunk_bytes=(chunk := self.random.choice((200, 1_000, 1 << 18))),
            max_snapshot_inflight_bytes=chunk * self.random.choice((1, 4)),
        )

    def play(self) -> CheckedYard:
        """Tell the whole story and check the account; raises AssertionError where a promise is broken."""
        with self.yard as yard:
            yard.run(self.random.uniform(0.0, 2.0))
            actions = self._actions()
            for _ in range(self.steps):
                action = self.random.choices([a for a, _ in actions], [weight for _, weight in actions])[0]
                action()
                yard.run(self.random.choice((0.0, 0.01, 0.1, 0.3, 1.0)) * self.random.random())
            yard.heal()
            if self.random.random() < 0.4:
                self._lose_for_good()
            self._leave_alone()
            self._account()
            return yard

    def _actions(self) -> list[tuple[Any, int]]:
        actions = [
            (self._submit, 10),
            (self._cut_one, 4),
            (self._isolate, 2),
            (self._isolate_leader, 2),
            (self._silence, 2),
            (self._partition, 2),
            (self._heal, 4),
            (self._worsen, 2),
            (self._put_service, 6),
            (self._scale_service, 2),
            (self._roll_back, 1),
            (self._remove_service, 1),
            (self._change_node, 3),
            (self._crash_node, 3),
            (self._crash_agent, 1),
            (self._crash_link, 1),
            (self._add, 2),
            (self._remove, 2),
            (self._transfer, 1),
        ]
        if self.is_wild:
            actions += [(self._crash_front, 1), (self._crash_orchestrator, 1)]
        return [*actions, (self._rebalance, 4), (self._stop_rebalance, 1), (self._set_preemption, 2)]

    # -- what may happen

    def _tell(self, what: str) -> None:
        self.told.append(f"{self.yard.now:9.4f} {what}")

    def _one(self) -> str:
        return self.random.choice(self.yard.names())

    def _some_pair(self) -> list[tuple[str, str]]:
        """One direction, or none where a single node is left."""
        names = self.yard.names()
        if len(names) < 2:
            return []
        source, target = self.random.sample(names, 2)
        return [(source, target)]

    def _submit(self) -> None:
        for _ in range(self.random.choice((1, 1, 2, 5))):
            names = self.random.sample(SERVICES, self.random.choice((1, 1, 2)))
            wanted = {name: self.random.choice((0, 1, 3, 10, 30, 60)) for name in names}
            size = self.random.choice((1, 1, 1, 2, 3))
            body = {"containers": [{"name": n, "replicas": many, "slots": size} for n, many in wanted.items()]}
            answer = self.yard.ask(SubmitServiceCall(body=body, waits_for_log=False))
            self._tell(f"submit {answer['service_id']} {wanted} slots={size}")
            self.promised[answer["service_id"]] = wanted

    def _put_service(self) -> None:
        """A service of its own name, so that calls and specs have an account each."""
        name, spec = self._updated_service() if self.random.random() < 0.4 else self._competing_service()
        self._tell(f"put {name} {spec}")
        self.yard.later(ChangeService(service=name, body=spec))

    def _updated_service(self) -> tuple[str, dict[str, Any]]:
        """With constraints, ports, rules for updates, and replicas that fail."""
        name, draw = self.random.choice(NAMED), self.random
        spec: dict[str, Any] = {"image": draw.choice("abc"), "restart": {"delay_s": draw.choice((0.5, 2))}}
        if name == "everywhere":
            spec["mode"] = "global"
        else:
            spec["replicas"] = draw.choice((0, 1, 4, 9))
        if draw.random() < 0.3:
            spec["placement"] = {"constraints": [f"node.labels.zone {draw.choice(('==', '!='))} {draw.choice('ab')}"]}
        if draw.random() < 0.3:
            spec["ports"] = [{"published": 80}]
        if draw.random() < 0.5:
            spec["update"] = {
                "parallelism": draw.choice((0, 1, 3)),
                "monitor_s": draw.choice((0, 1)),
                "failure_action": draw.choice(("pause", "continue", "rollback")),
                "order": draw.choice(("stop-first", "start-first")),
            }
        if draw.random() < 0.2:
            spec["simulate"] = {"start_s": draw.choice((0, 0.3)), "fails_to_start": draw.random() < 0.5}
            spec["restart"] = {"delay_s": 0.2, "max_attempts": 2}
        return name, spec

    def _competing_service(self) -> tuple[str, dict[str, Any]]:
        """With a priority, reservations, preferences and dependencies."""
        draw = self.random
        name = draw.choice((*NAMED[1:], "job"))
        spec: dict[str, Any] = {"image": draw.choice("abc"), "priority": draw.choice((0, 20, 45, 50, 60, 95))}
        spec["replicas"] = draw.choice((1, 4, 9, 30))
        spec["reservations"] = {"slots": draw.choice((1, 1, 2, 5))}
        spec["restart"] = {"delay_s": draw.choice((0.2, 1)), "max_attempts": draw.choice((0, 2))}
        if name == "job":
            spec |= {"mode": "replicated-job", "max_concurrent": draw.choice((0, 2)), "simulate": {"run_s": 0.5}}
        elif draw.random() < 0.3:
            spec["simulate"] = {"start_s": 0.3}
        if draw.random() < 0.3:
            spec["placement"] = {"max_replicas_per_node": draw.choice((1, 3)), "preferences": ["node.labels.zone"]}
        if draw.random() < 0.2:
            spec["placement"] = spec.get("placement", {}) | {"profile": "usage"}
            spec["simulate"] = spec.get("simulate", {}) | {"usage": {"cpu_milli": draw.choice((5, 100))}}
        if draw.random() < 0.2:
            spec["depends_on"] = {draw.choice(("everywhere", "queue")): draw.choice(("started", "healthy"))}
        return name, spec

    def _scale_service(self) -> None:
        name, many = self.random.choice(NAMED[1:]), self.random.choice((0, 2, 7))
        self._tell(f"patch {name} replicas={many}")
        self.yard.later(ChangeService(service=name, body={"replicas": many}, is_patch=True))

    def _roll_back(self) -> None:
        name = self.random.choice(NAMED)
        self._tell(f"roll back {name}")
        self.yard.later(RollBackService(service=name))

    def _remove_service(self) -> None:
        name = self.random.choice(NAMED)
        self._tell(f"remove service {name}")
        self.yard.later(RemoveService(service=name))

    def _rebalance(self) -> None:
        order = RebalanceRequest(
            max_moves=self.random.choice((1, 5, 100)), max_parallel=self.random.choice((1, 3)), dry_run=False
        )
        self._tell(f"rebalance {order.max_moves} {order.max_parallel}")
        self.yard.later(order)

    def _stop_rebalance(self) -> None:
        self._tell("stop rebalance")
        self.yard.later(StopRebalance())

    def _set_preemption(self) -> None:
        on = self.random.random() < 0.7
        self._tell(f"preemption {on}")
        self.yard.later(ChangeSettings(body={"preemption": on}))

    def _change_node(self) -> None:
        body: dict[str, Any] = {}
        if self.random.random() < 0.5:
            body["labels"] = {"zone": self.random.choice("abc")}
        if self.random.random() < 0.6:
            body["availability"] = self.random.choice(("active", "active", "pause", "drain"))
        if body.get("availability") == "drain" and self.random.random() < 0.5:
            body["drain"] = {"max_parallel": self.random.choice((1, 3)), "deadline_s": self.random.choice((None, 2.0))}
        node = self._one()
        self._tell(f"node {node} {body}")
        self.yard.later(UpdateNodeRequest(node=node, body=body))

    def _set_links(self, up: int, pairs: list[tuple[str, str]]) -> None:
        matrix: dict[str, dict[str, int]] = {}
        for source, target in pairs:
            matrix.setdefault(source, {})[target] = up
        self._tell(f"{'restore' if up else 'cut'} {pairs}")
        self.yard.later(SetConnections(matrix=matrix))

    def _cut_one(self) -> None:
        for source, target in self._some_pair():
            self._set_links(0, [(source, target)])

    def _isolate(self) -> None:
        self._set_links(0, self.yard.around(self._one()))

    def _isolate_leader(self) -> None:
        for node in self.yard.leading()[:1]:
            self._set_links(0, self.yard.around(node))

    def _silence(self) -> None:
        """Only what the leader says is lost; what it hears comes."""
        for node in self.yard.leading()[:1]:
            self._set_links(0, self.yard.outgoing(node))

    def _partition(self) -> None:
        names = self.yard.names()
        self._set_links(0, self.yard.between(self.random.sample(names, self.random.randint(1, len(names)))))

    def _heal(self) -> None:
        cut = list(self.yard.front()._cuts)
        if cut:
            self._set_links(1, cut if self.random.random() < 0.5 else self.random.sample(cut, len(cut) // 2 + 1))

    def _policy(self) -> LinkPolicy:
        draw = self.random.random
        return LinkPolicy(
            delay_s=0.03 * draw(),
            jitter_s=0.02 * draw(),
            loss=self.random.choice((0.0, 0.05, 0.2)),
            duplicate=self.random.choice((0.0, 0.1)),
            reorder=self.random.choice((0.0, 0.3)),
            window=self.random.choice((4, 4096)),
        )

    def _worsen(self) -> None:
        policy = self._policy()
        self._tell(f"every link: {policy}")
        for source in self.yard.names():
            for target in self.yard.names():
                if source != target:
                    self.yard.later(SetLinkPolicyRequest(source=source, target=target, policy=policy))

    def _crash(self, name: str) -> None:
        if self.crashes.get(name, 0) < CRASHES_EACH:
            self.crashes[name] = self.crashes.get(name, 0) + 1
            self._tell(f"crash {name}")
            self.yard.crash(name)

    def _crash_node(self) -> None:
        """The actor crashes; half the time its agent with it, as when a process is killed."""
        name = self._one()
        self._crash(f"cluster/0/node/{name}")
        if self.random.random() < 0.5:
            self._crash(agent_actor("0", name))

    def _crash_agent(self) -> None:
        self._crash(agent_actor("0", self._one()))

    def _crash_link(self) -> None:
        for source, target in self._some_pair():
            self._crash(link_actor("0", source, target))

    def _crash_front(self) -> None:
        self._crash(cluster_actor("0"))

    def _crash_orchestrator(self) -> None:
        self._crash("orchestrator")

    def _add(self) -> None:
        if len(self.yard.names()) < MOST_NODES:
            self._tell("add a node")
            self.yard.later(AddNodeRequest(capacity=self.random.choice((None, 10))))

    def _remove(self) -> None:
        if len(self.yard.names()) > FEWEST_NODES:
            node = self._one()
            self._tell(f"remove {node}")
            self.yard.later(RemoveNodeRequest(address=node))

    def _transfer(self) -> None:
        self._tell("transfer")
        self.yard.later(TransferRequest(target=self.random.choice((None, self._one()))))

    def _lose_for_good(self) -> None:
        """A node is never heard again; the others are a majority, so what is asked of the membership ends first."""
        self.yard.settle(within_s=LEFT_ALONE_S)
        name, voters = self._one(), self.yard.node(self.yard.leader()).raft.membership.voters
        if 2 * len([voter for voter in voters if voter != name]) > len(voters):
            self.lost = [name]
            self._tell(f"{name} is lost for good")
            self.yard.cut(*self.yard.around(name))

    # -- the account

    def _leave_alone(self) -> None:
        yard, quiet_since, last = self.yard, self.yard.now, -1
        end = yard.now + LEFT_ALONE_S
        while yard.now - quiet_since < QUIET_S:
            why = self._why_unsettled()
            now = -1 if why is not None else yard.node(yard.leader()).raft.last_index
            if why is not None or now != last:
                quiet_since, last = yard.now, now
            assert yard.now < end, f"left alone for {LEFT_ALONE_S} s: {why or 'something is proposed again and again'}"
            yard.run(0.5)

    def _why_unsettled(self) -> str | None:
        yard = self.yard
        if not self.lost:
            why = yard.why_unsettled()
            if why is not None:
                return why
        leading = [name for name in yard.leading() if name not in self.lost]
        front = yard.front()
        if front is None or len(leading) != 1 or front.leader != leading[0]:
            return f"{leading} lead, the front door follows {front and front.leader}"
        if waiting := front.count_unanswered():
            return f"{waiting} commands wait"
        leader = yard.node(leading[0])
        if leader.applied != leader.raft.last_index:
            return "entries are not applied yet"
        return why_not_converged(leader.state, yard.running())

    def _account(self) -> None:
        yard = self.yard
        history = Lives(yard.promises.raft())
        assert history.state.digest() == yard.state().digest(), "the log, applied anew, gives another state"
        for call, wanted in self.promised.items():
            times = history.executed.get(call, 0)
            assert times == 1, f"call {call} {wanted} executed {times} times"
        assert set(history.executed) <= set(self.promised), "a call was executed that nobody made"
        self._check_last_word(history)
        self._check_events(history)

    def _check_last_word(self, history: History) -> None:
        """Of the calls for one service the one that was made last counts."""
        last = {
            name: (call, many)
            for call, wanted in self.promised.items()
            for name, many in wanted.items()
            if call in history.executed
        }
        for name, (call, many) in last.items():
            service = history.state.service(name)
            assert service is not None and service.replicas == many, f"{name}: {service}, but {call} said {many}"

    def _check_events(self, history: History) -> None:
        """What happened once is told once, whoever led and however it got its state."""
        told: dict[str, int] = {}
        for event in self.yard.events("call-executed"):
            told[event.data["call"]] = told.get(event.data["call"], 0) + 1
        heads = {call for call in history.executed if history.state.call(call).merged_into is None}
        wrong = {call: told.get(call, 0) for call in heads | set(told) if told.get(call, 0) != (call in heads)}
        assert not wrong, f"calls were told so often: {wrong}"


class Lives(History):
    """The log applied anew: after every entry no task has gone back to an earlier state, or to an earlier wish, no id
    was given twice, and of no slot more than five ends are remembered."""

    def __init__(self, raft: Invariants) -> None:
        self._seen: dict[int, tuple[int, int]] = {}
        self._newest = 0
        super().__init__(raft)

    def apply(self, index: int, command: bytes) -> dict[str, Any]:
        result = super().apply(index, command)
        tasks, seen = self.state._tables.tasks, {}
        live = tasks.service >= 0
        columns = zip(tasks.id[live].tolist(), tasks.state[live].tolist(), tasks.desired[live].tolist(), strict=True)
        for task, state, desired in columns:
            before = self._seen.get(task, (0, 0))
            is_forward = state >= before[0] and desired >= before[1]
            assert is_forward, f"entry {index}: task {task} went from {before} to {(state, desired)}"
            assert task in self._seen or task > self._newest, f"entry {index}: task {task} is back"
            seen[task] = (state, desired)
        self._newest = max(self._newest, *seen, 0)
        self._seen = seen
        for service in self.state.services():
            slots = [past.slot for past in self.state.history(service.name, limit=10_000)]
            assert all(slots.count(slot) <= 5 for slot in set(slots)), f"entry {index}: {service.name} {slots}"
        return result


def play(seed: int, **options: Any) -> CheckedYard:
    """Play the story of a seed; a broken promise tells how to hear it again."""
    story = Story(seed, **options)
    try:
        return story.play()
    except BaseException as error:
        error.add_note("\n".join(story.told))
        error.add_note(f"replay with: python tests/support/clusters/story.py {seed}")
        raise


if __name__ == "__main__":
    yard = play(int(sys.argv[1]))
    print(f"story {sys.argv[1]} kept every promise: {yard.system.statistics()}")
