"""Random events for the control loop, and what must hold once they are over."""

import os
import random

from control_loop import ControlLoop
from state_rules import new_state

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.queries.waiting_reasons import explain, why_update_waits
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState

SERVICES = ("web", "api", "db")
REASONS = ("no room", "no node is ready", "no suitable node", "not started yet")


class Storm(ControlLoop):
    """Two members apply the same log; one of them is now and then made anew from the other's snapshot."""

    def __init__(self, seed):
        super().__init__()
        self.rng, self.other, self.ended = random.Random(seed), new_state(), {}
        self.late = self.last = None
        for _ in range(self.rng.randrange(1, 6)):
            self.join()

    def replay(self, rules, story):
        self.other = ClusterState()
        return super().replay(rules, story)

    def apply(self, command):
        outcome = super().apply(command)
        assert self.other.apply(self.index, self.term, c.decode(c.encode(command))) == outcome
        for event in outcome.events:
            if event.kind in ("call-executed", "call-failed"):
                self.ended[event.data["call"]] = self.ended.get(event.data["call"], 0) + 1
        return outcome

    def join(self):
        self.add(f"n{self.rng.randrange(9)}", self.rng.randrange(13))

    def somebody(self):
        return self.rng.choice(self.state.nodes()).name if self.state.nodes() else "nobody"

    def leave(self):
        self.remove(self.somebody())

    def change_status(self):
        self.status(self.somebody(), self.rng.choice(["ready", "down"]))

    def call(self):
        names = self.rng.sample(SERVICES, self.rng.randrange(1, 3))
        self.submit(self.rng.choice([1, 1, 2, 3]), **{name: self.rng.randrange(30) for name in names})

    def put_service(self):
        """A spec of some kind: whatever is drawn, it is one that a user may send."""
        name, rng = self.rng.choice((*SERVICES, "everywhere", "job")), self.rng
        spec = {"mode": "global"} if name == "everywhere" else {"replicas": rng.randrange(20)}
        if name == "job":
            spec |= {"mode": "replicated-job", "max_concurrent": rng.randrange(4)}
        if rng.random() < 0.3:
            spec["restart"] = {
                "condition": rng.choice(("any", "on-failure", "none")),
                "delay_s": rng.choice((0, 1, 5)),
                "max_delay_s": rng.choice((0, 8)),
                "max_attempts": rng.randrange(3),
                "window_s": rng.choice((0, 10)),
            }
        place = {}
        if rng.random() < 0.4:
            place["constraints"] = [f"node.labels.zone {rng.choice(['==', '!='])} {rng.choice('ab')}"]
        if rng.random() < 0.3 and name != "everywhere":
            place["max_replicas_per_node"] = rng.randrange(1, 4)
        if rng.random() < 0.3:
            place["preferences"] = ["node.labels.zone"]
        if rng.random() < 0.4:
            place["profile"] = rng.choice(("spread", "binpack", "cosine", "mixed", "usage"))
        if rng.random() < 0.3:
            near = rng.choice(({"constraint": f"node.labels.zone == {rng.choice('ab')}"}, {"service": "near"}))
            place["affinities"] = [near | {"weight": rng.choice((-70, 20))}]
        spec["placement"] = place
        if rng.random() < 0.3:
            spec["reservations"] = {"slots": rng.randrange(1, 3), "cpu_milli": rng.randrange(500)}
        if rng.random() < 0.3:
            gpus = {"gpus": rng.randrange(1, 4), "gpu_milli": rng.choice((1, 250, 400, 1000))}
            if rng.random() < 0.3:
                gpus["gpu_models"] = [rng.choice("PQ")]
            spec["reservations"] = spec.get("reservations", {}) | gpus
        if rng.random() < 0.2:
            spec["ports"] = [{"published": rng.choice((80, 81)), "mode": "host"}]
        spec["image"] = rng.choice("xy")
        for field in ("update", "rollback"):
            spec[field] = {
                "parallelism": rng.randrange(3),
                "delay_s": rng.choice((0, 2)),
                "monitor_s": rng.choice((0, 3)),
                "max_failure_ratio": rng.choice((0, 0.5)),
                "failure_action": rng.choice(("pause", "continue", "rollback" if field == "update" else "pause")),
                "order": rng.choice(("stop-first", "start-first")),
            }
        if name == "job":
            spec["time_limit_s"] = rng.choice((0, 0, 2))
        elif name != "everywhere" and rng.random() < 0.2:
            spec["depends_on"] = {"job": "completed"}
        spec = read_spec(spec, name=name)
        keeps_replicas = rng.random() < 0.3
        self.do(
            c.PutService(
                name=name,
                spec=spec,
                keeps_replicas=keeps_replicas,
                scales=not keeps_replicas and rng.random() < 0.3,
            )
        )

    def steer_update(self):
        name = self.rng.choice((*SERVICES, "everywhere", "job"))
        self.do(self.rng.choice((c.PauseUpdate, c.ResumeUpdate))(name=name))

    def roll_back(self):
        self.do(c.RollBackService(name=self.rng.choice((*SERVICES, "everywhere", "job"))))

    def remove_service(self):
        name = self.rng.choice((*SERVICES, "everywhere", "job"))
        self.do(c.RemoveService(name=name))

    def change_node(self):
        rng, body = self.rng, {}
        if rng.random() < 0.5:
            body["labels"] = {"zone": rng.choice("abc")}
        if rng.random() < 0.5:
            body["availability"] = rng.choice(("active", "active", "pause", "drain"))
            if body["availability"] == "drain" and rng.random() < 0.5:
                body["drain"] = {"max_parallel": rng.randrange(1, 3), "deadline_s": rng.choice((None, 5.0))}
        if rng.random() < 0.3:
            body["resources"] = {"cpu_milli": rng.randrange(2_000)}
            if rng.random() < 0.6:
                body["resources"]["gpus"] = rng.randrange(6)
                body["gpu_model"] = rng.choice("PQ")
        self.node(self.somebody(), **body)

    def wait(self):
        self.pass_time(self.rng.choice((0.1, 3, 20)))

    def agent(self):
        node = self.somebody()
        states = {
            task.id: self.rng.choice(list(TaskState)) for task in self.state.tasks_of(node) if self.rng.random() < 0.4
        }
        incarnation = self.rng.randrange(1, 3)
        self.do(c.ReportTasks(node=node, incarnation=incarnation, updates=report_updates(states.items())))

    def work(self):
        command = self.next_command()
        if command is not None:
            self.do(command)

    def plan_and_wait(self):
        self.late = self.next_command()

    def arrive_late(self):
        if self.late is not None:
            self.do(self.late)

    def new_leader(self):
        self.term += 1

    def make_anew(self):
        self.other = ClusterState()
        self.other.restore(self.state.snapshot())
        self.other.check()

    def at_rest(self):
        """Whether a second of peace changed nothing but the time."""
        if self.state.waits_for_time(self.state.clock_ms() + 60_000):
            return False
        self.state.applied_index, index = 0, self.state.applied_index
        self.state._tables.clock_ms, clock = 0, self.state._tables.clock_ms
        now = self.state.digest()
        self.state.applied_index, self.state._tables.clock_ms = index, clock
        self.last, before = now, self.last
        return now == before

    def rage(self, steps):
        for _ in range(steps):
            self.rng.choice(
                [
                    self.join,
                    self.leave,
                    self.change_status,
                    self.change_status,
                    self.call,
                    self.put_service,
                    self.put_service,
                    self.remove_service,
                    self.roll_back,
                    self.steer_update,
                    self.change_node,
                    self.change_node,
                    self.wait,
                    self.agent,
                    self.work,
                    self.work,
                    self.plan_and_wait,
                    self.arrive_late,
                    self.new_leader,
                    self.make_anew,
                ]
            )()


def in_peace(storm):
    """Agents carry out what they are told, time passes, and the loop works until nothing is left to do."""
    for _ in range(60):
        storm.settle()
        for node in storm.state.nodes():
            if node.status == "ready":
                storm.all_run(node.name)
        storm.pass_time(1.0)
        if storm.next_command() is None and len(storm.settle()) == 0 and storm.at_rest():
            return
    raise AssertionError("the cluster does not come to rest")


def assert_converged(storm):
    state = storm.state
    assert state.head() is None
    nodes = {node.name: node for node in state.nodes()}
    for service in state.services():
        tasks = storm.tasks(service.name)
        lost = 0 if service.spec.is_global else service.lost
        assert len(tasks) == service.placed + service.lost
        policy = state.active_update(service.name)
        extra = 0
        if policy is not None and service.spec.starts_first(policy):
            extra = policy.parallelism or service.replicas
        kept = 0
        misplaced = sum(not is_allowed(storm, service, node) for node, _ in tasks.values())
        if service.spec.is_global:  # A rule that no node meets stops nothing, and wants no replica of it.
            kept = misplaced
        elif service.spec.starts_first(service.spec.update):  # Their successors have slots beside theirs.
            kept = min(misplaced, service.spec.update.parallelism or misplaced)
        assert service.placed + lost <= service.replicas + extra + kept
        assert may_stay(storm, service), service
        paused = service.update is not None and service.update.state.endswith("paused")
        later_ms = state.clock_ms() + 60_000
        if not paused and not service.pending and not why_update_waits(state, service.name, later_ms):
            wanted, nodes_now = state.desired_tasks(service.name), state.node_table()
            # A paused node keeps what it has of a global service until it is active again.
            updated = nodes_now.ready & ~nodes_now.paused if service.spec.is_global else nodes_now.ready
            seen = wanted.versions[updated[wanted.nodes]].tolist()
            assert set(seen) <= {service.template}, service
            assert service.update is None or service.update.state.endswith("completed"), service
        if service.pending:
            told = explain(state, service.name)
            assert all(why != "room for the next plan" for _, why in told.nodes), told
            assert not any("slots free" in why and "needed" not in why for _, why in told.nodes), told
            assert told.pending.reason.startswith(REASONS)
        for node, _ in tasks.values():
            assert node in nodes
    for number in range(storm.calls):
        call = state.call(f"call-{number + 1}")
        assert call.status == "executed"
        assert storm.ended.get(call.id, 0) == (0 if call.merged_into else 1), f"{call.id} was carried out again"


def may_stay(storm, service):
    """Nothing is left where it may not be, but for want of room elsewhere: on a node that drains gently, which agents
    leave last, or where another rule came later."""
    nodes = {node.name: node for node in storm.state.nodes()}
    waits = bool(service.pending or storm.state.why_not_running(service.name))
    misplaced = [nodes[node] for node, _ in storm.tasks(service.name).values() if not is_allowed(storm, service, node)]
    return all(
        bool(node.drain_parallel) and (waits or service.spec.is_global) if node.availability == "drain" else waits
        for node in misplaced
    )


def is_allowed(storm, service, name):
    node, table = storm.state.node(name), storm.state.node_table()
    if node.status != "ready":
        return True
    return node.availability != "drain" and bool(table.allowed(service.spec.placement)[node.number])


SEED, PARTS = int(os.environ.get("RAFTYARD_SEED", "1")), 20
