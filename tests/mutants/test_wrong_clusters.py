"""Every promise can be broken: each checker must notice two wrong clusters, and say how its promise was broken."""

from collections.abc import Callable
from typing import Any

import numpy as np
import pytest
from planting import NoLongerApplies, plant
from scenario_texts import played

from raftyard.actors.cluster import Cluster
from raftyard.actors.frontdoor.services.calls import ServiceCalls
from raftyard.actors.leader import ControlLoop
from raftyard.actors.node import Node
from raftyard.actors.raft.core import Membership
from raftyard.actors.replicas.agent import Agent
from raftyard.actors.replicas.engine import engine
from raftyard.actors.replicas.engine.reconcile import reconcile
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.scenarios import CHECKERS, told
from raftyard.actors.state.tables.cluster_tables import ClusterTables
from raftyard.actors.state.tables.nodes import NodeTable, Room
from raftyard.actors.state.tables.tasks import TaskTable
from raftyard.actors.state.tasks import plan_execution
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.storage.simulated import SimulatedStorage

pytestmark = pytest.mark.release("mutants")

Patch = pytest.MonkeyPatch
Case = tuple[str, Callable[[Patch], None], str, str, str]
"""The promise, what breaks it, the cluster, the steps, a part of what is told."""


missing: list[AttributeError] = []
"""What wrong code looked for in vain since the product has changed."""


def after(patch: Patch, owner: Any, name: str, also: Callable[..., None]) -> None:
    """Call the function, and then `also` with the same arguments."""
    right = getattr(owner, name)

    def wrong(*arguments: Any) -> Any:
        result = right(*arguments)
        try:
            also(*arguments)
        except AttributeError as error:
            missing.append(error)
        return result

    patch.setattr(owner, name, wrong)


# -- the bugs


def votes_twice(patch: Patch) -> None:
    plant(patch, "on_vote_request", "free = ", "free = True or ")


def half_is_a_majority(patch: Patch) -> None:
    patch.setattr(Membership, "is_quorum", lambda self, who: 2 * len(who) >= len(self.voters))
    plant(patch, "reached_by_majority", "(len(values) - 1) // 2", "len(values) // 2")


def one_vote_is_enough(patch: Patch) -> None:
    patch.setattr(Membership, "is_quorum", lambda self, who: len(who) >= 1)


def one_node_counts_otherwise(patch: Patch) -> None:
    def also(node: Node, *_: Any) -> None:
        if node.node == "node_2":
            node.state._tables.nodes.versions[0] += 1

    after(patch, Node, "on_applied", also)


def ignores_logs_of_candidates(patch: Patch) -> None:
    plant(patch, "on_vote_request", "raft.log.is_behind(message.last_index, message.last_term)", "True")


def disk_says_written_too_soon(patch: Patch) -> None:
    plant(
        patch,
        "_start",
        "if isinstance(storage, SimulatedStorage):\n        self._timer",
        "if False:\n        self._timer",
    )


def disk_syncs_nothing(patch: Patch) -> None:
    patch.setattr(SimulatedStorage, "sync", lambda self: None)


def agent_drops_a_replica(patch: Patch) -> None:
    def drop(agent: Any, *_: Any) -> None:
        agent._running = agent._running[1:]

    after(patch, Agent, "_run_tasks", drop)


def leader_looks_away(patch: Patch) -> None:
    """From the third second on the control loop does nothing."""
    right = ControlLoop.reconcile

    def wrong(loop: Any) -> None:
        if loop._leader.context.now() < 3:
            right(loop)

    patch.setattr(ControlLoop, "reconcile", wrong)


def agents_run_the_first_task_too(patch: Patch) -> None:
    def also(agent: Any, *_: Any) -> None:
        agent._running = np.union1d(agent._running, [1])

    after(patch, Agent, "_run_tasks", also)


def one_slot_for_all(patch: Patch) -> None:
    right = plan_execution._add_tasks
    patch.setattr(
        plan_execution,
        "_add_tasks",
        lambda tables, a, b, slots, *more: right(tables, a, b, slots * 0 + 1, *more),
    )


def ended_containers_are_cleared_away(patch: Patch) -> None:
    """Before anybody has heard of the end, which nobody remembers then."""

    def wrong(wanted: Any, seen: Any, busy: Any, _: Any) -> Any:
        ended = {one.key for one in seen if one.state == "ended"}
        calls, states = reconcile({key: one for key, one in wanted.items() if key not in ended}, seen, busy)
        return calls, {key: state for key, state in states.items() if key not in ended}

    patch.setattr(engine, "reconcile", wrong)


def names_lock_nothing(patch: Patch) -> None:
    """A container is started under its first name, and nobody looks at what there is."""

    def create(self: Any, wanted: Any) -> Any:
        id = yield Step(kind="new", wanted=wanted)
        yield Step(kind="start", id=id)
        return id

    patch.setattr(SimulatedEngine, "_create", create)
    patch.setattr(engine, "reconcile", lambda wanted, seen, busy, has_run: reconcile(wanted, (), busy))


def nodes_seem_twice_as_large(patch: Patch) -> None:
    patch.setattr(NodeTable, "room", lambda self: Room(["slots"], (2 * self.capacity - self.used)[None], self.open))


def load_is_forgotten(patch: Patch) -> None:
    patch.setattr(NodeTable, "room", lambda self: Room(["slots"], self.capacity[None].copy(), self.open))


def reports_turn_back(patch: Patch) -> None:
    def also(tables: ClusterTables, change: Any, *_: Any) -> None:
        if change.index > 12:
            tables.tasks.state[:] = TaskState.ACCEPTED

    after(patch, plan_execution, "carry_out", also)


def ids_are_used_again(patch: Patch) -> None:
    def also(table: Any, *_: Any) -> None:
        if len(table) == 0:
            table.next_id = 1

    after(patch, TaskTable, "drop", also)


def says_executed_at_once(patch: Patch) -> None:
    patch.setattr(
        ServiceCalls,
        "_wait_for",
        lambda self, call, accepted, promise, wait_s: promise.keep(accepted | {"status": "executed"}),
    )


def answers_with_another_id(patch: Patch) -> None:
    plant(patch, "_describe_accepted", "service_id=call.id,", "service_id=call.id[::-1],")


def nodes_stay_down(patch: Patch) -> None:
    # The table of handlers is made with the cluster, so the method is what counts.
    patch.setattr(Cluster, "_on_start_node", lambda self, message: None)


def reads_ask_nobody(patch: Patch) -> None:
    patch.setattr(Node, "read", lambda self, answer: answer(None))


def commits_wait_for_nobody(patch: Patch) -> None:
    plant(patch, "write", "if self.data.epoch == 0:", "if True:")


def the_shortest_member_leads(patch: Patch) -> None:
    plant(patch, "_election", "max(candidates,", "min(sealed,")


# -- what they break

QUIET = "cluster: {}"
IMPATIENT = "{election_min: 110ms, election_max: 120ms, pre_vote: false, check_quorum: false}"
CONTESTED = f"cluster: {{nodes: 4, links: {{delay: 10ms, jitter: 10ms}}, raft: {IMPATIENT}}}"
THREE = "cluster: {nodes: 3, raft: {pre_vote: false, check_quorum: false}}"
SPLIT = """
- partition: [[node_0, node_1], [node_2, node_3]]
- wait: 5s
- submit: {container: {name: a, replicas: 4}}
- wait: 5s
- heal: all
- wait: 5s
"""
WEB = "- eventually: leader is not None\n- submit: {container: {name: web, replicas: 10}}\n  within: 5s\n"
LONELY = """
- eventually: leader is not None
- write: {x: 1}
  within: 5s
- isolate: leader
- write: {x: 2}
  within: 5s
""" + "".join(f"- read: {{key: x, via: node_{number}}}\n" for number in range(5))
ELECTIONS = "- crash: all\n  for: 500ms\n  repeat: {times: 20, every: 1s}\n"
BEHIND = """
- partition: [[node_0], [node_1, node_2]]
- wait: 2s
- submit: {container: {name: web, replicas: 10}}
  within: 5s
- heal: all
- isolate: leader
- wait: 3s
"""
DISKS = "cluster: {disks: {sync: 5ms}}"

ENGINE = "cluster: {engine: {}}"
CONTAINERS = "- eventually: leader is not None\n- update: {web: {image: web, replicas: 3}}\n- wait: 3s\n"

HOSTS = "cluster: {nodes: 5, engine: {per_node: true}}"
DATABASE = """
- wait: 3s
- update:
    db:
      {image: postgres, standbys: 2, volumes: [{source: data, target: /data}], networks: {backend: {}},
       placement: {constraints: [node.id!=node_3, node.id!=node_4]}}
  within: 20s
- wait: 3s
"""
PRIMARY_IS_AHEAD = "- crash: [node_1, node_2]\n  for: 2s\n- wait: 1500ms\n- crash: node_0\n- wait: 8s\n"
ONE_IS_BEHIND = "- crash: node_2\n  for: 2s\n- wait: 1500ms\n- crash: node_0\n- wait: 8s\n"

CASES: list[Case] = [
    ("no-write-lost", commits_wait_for_nobody, HOSTS, DATABASE + PRIMARY_IS_AHEAD, "acknowledged"),
    ("no-write-lost", the_shortest_member_leads, HOSTS, DATABASE + ONE_IS_BEHIND, "acknowledged"),
    ("raft", one_node_counts_otherwise, QUIET, WEB + "- wait: 2s", "equal states: node_"),
    ("raft", half_is_a_majority, CONTESTED, SPLIT, "committed on a quorum"),
    ("at-most-one-leader-per-term", votes_twice, CONTESTED, ELECTIONS, "has two leaders, node_"),
    ("at-most-one-leader-per-term", one_vote_is_enough, CONTESTED, ELECTIONS, "has two leaders, node_"),
    ("committed-never-lost", ignores_logs_of_candidates, THREE, BEHIND, "without entry"),
    ("committed-never-lost", half_is_a_majority, CONTESTED, SPLIT, "was committed by term"),
    ("durable-stays-durable", disk_says_written_too_soon, DISKS, WEB, "but its disk holds"),
    ("durable-stays-durable", disk_syncs_nothing, DISKS, WEB, "considers entries up to"),
    ("no-replica-lost", agent_drops_a_replica, QUIET, WEB + "- wait: 20s", "does not run for more than 10 s"),
    ("no-replica-lost", leader_looks_away, QUIET, WEB + "- crash: follower\n  at: 4s\n- wait: 20s",
     "does not run for more than 10 s"),
    ("no-replica-twice", agents_run_the_first_task_too, QUIET, WEB + "- wait: 2s", "task 1 runs on node_0 and"),
    ("no-replica-twice", one_slot_for_all, QUIET, WEB + "- wait: 2s", "web replica 1 is desired twice"),
    ("containers-run-once", ended_containers_are_cleared_away, ENGINE,
     CONTAINERS + "- engine: {out_of_memory: 1}\n- wait: 5s", "was started again"),
    ("containers-run-once", names_lock_nothing, ENGINE, CONTAINERS, "runs twice at a time"),
    ("capacity-never-exceeded", nodes_seem_twice_as_large, "cluster: {capacity: 1}", WEB, "slots, but a load of 2"),
    ("capacity-never-exceeded", load_is_forgotten, "cluster: {capacity: 2}",
     WEB + "- submit: {container: {name: db, replicas: 10}}\n- wait: 2s", "has 2 slots, but a load of 4"),
    ("task-states-only-forward", reports_turn_back, QUIET,
     WEB + "- submit: {container: {name: db, replicas: 3}}\n  repeat: {times: 3, every: 1s}\n"
     "- submit: {container: {name: db, replicas: 9}}\n- wait: 2s", "is ACCEPTED after it was RUNNING"),
    ("task-states-only-forward", ids_are_used_again, QUIET,
     WEB + "- submit: {container: {name: web, replicas: 0}}\n- wait: 2s\n"
     "- submit: {container: {name: web, replicas: 3}}\n- wait: 2s", "had ended, but exists again"),
    ("calls-executed-once", says_executed_at_once, QUIET,
     "- isolate: all\n- write: {web: 3}", "and is not in the agreed log"),
    ("calls-executed-once", answers_with_another_id, QUIET,
     "- submit: {container: {name: web, replicas: 3}}\n- wait: 3s", "was executed, but never submitted"),
    ("converges", nodes_stay_down, QUIET, WEB + "- crash: follower\n  for: 1s", "do not take part"),
    ("converges", leader_looks_away, QUIET, "- submit: {container: {name: web, replicas: 3}}\n  at: 4s", "calls wait"),
    ("linearizable", reads_ask_nobody, QUIET, LONELY, "operations on key x"),
    ("linearizable", says_executed_at_once, "cluster: {links: {delay: 50ms}}",
     "- eventually: leader is not None\n- wait: 1s\n- write: {x: 1}\n- wait: 10ms\n- read: x", "no order explains"),
]  # fmt: skip


@pytest.mark.parametrize(
    ("promise", "bug", "cluster", "steps", "why"),
    CASES,
    ids=[f"{case[0]}-{case[1].__name__}" for case in CASES],
)
def test_a_wrong_cluster_breaks_its_promise(
    monkeypatch: Patch, promise: str, bug: Callable[[Patch], None], cluster: str, steps: str, why: str
):
    head = f"{cluster}\nalways: [{promise}]"
    missing.clear()
    right = played(steps, head)
    assert right.passed or cluster == CONTESTED, told(right)
    try:
        bug(monkeypatch)
    except (AttributeError, NoLongerApplies) as error:
        pytest.skip(f"mutant no longer applies: {bug.__name__}: {error}")
    outcome = next((outcome for seed in range(10) if not (outcome := played(steps, head, seed=seed)).passed), None)
    if missing:
        pytest.skip(f"mutant no longer applies: {bug.__name__}: {missing[0]}")
    assert outcome is not None and outcome.failure is not None, "nobody noticed on ten seeds"
    assert outcome.failure.promise == promise, told(outcome)
    assert why in outcome.failure.reason


def test_every_checker_is_broken_twice():
    assert {name: sum(case[0] == name for case in CASES) for name in CHECKERS} == dict.fromkeys(CHECKERS, 2)
