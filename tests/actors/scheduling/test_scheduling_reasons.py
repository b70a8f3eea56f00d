"""Each plan says what made the scheduler start or stop replicas."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.leader.services.plan_reasons import describe_reasons
from raftyard.actors.scheduling.placement.service_placer import Scores
from raftyard.actors.scheduling.preemption import explain_preemption, plan_preemption
from raftyard.actors.scheduling.repair_queue import RepairQueue
from raftyard.actors.state.values import commands as c

ORDERS = pytest.mark.parametrize("order", ["stop-first", "start-first"])


class Explained(ControlLoop):
    """`web` runs on n0, n1 and n2."""

    def __init__(self, **spec):
        super().__init__(3)
        self.spec = spec if spec.get("mode") else {"replicas": 3} | spec
        self.change()

    def change(self, **fields):
        self.put(**self.spec | fields)
        return self.reasons()

    def reasons(self):
        """Carry out all plans, and return their different reasons."""
        found, queue = {}, RepairQueue()
        while plan := queue.next_plan(self.state, self.state.clock_ms(), Scores())[0]:
            found[describe_reasons(queue.reasons["web"])] = None
            self.do(c.PlaceTasks(term=self.term, made_at=self.index, plan=plan))
            for node in self.state.nodes():
                if node.status == "ready":
                    self.all_run(node.name)
        return [*found]


@ORDERS
def test_a_drain_names_its_node(order):
    loop = Explained(update={"order": order})
    loop.node("n1", availability="drain")
    assert loop.reasons() == ["n1 is being drained"]


@ORDERS
@pytest.mark.parametrize(
    ("placement", "reason"),
    [
        ({"constraints": ["node.name != a", "node.name != n2"]}, "n2 does not satisfy the constraint node.name != n2"),
        ({"tied_to": ["n0", "n1"]}, "it is tied to n0 and n1, not to n2"),
    ],
)
def test_a_move_names_the_rule_that_excludes_its_node(order, placement, reason):
    assert Explained(update={"order": order}).change(placement=placement) == [reason]


@ORDERS
def test_an_update_and_its_rollback_are_told_apart(order):
    loop = Explained(update={"order": order}, rollback={"order": order})
    assert loop.change(image="new") == ["it is being updated"]
    loop.do(c.RollBackService(name="web"))
    assert loop.reasons() == ["it is being rolled back"]


def test_several_reasons_are_all_given():
    loop = Explained()
    loop.status("n0", "down")
    loop.node("n1", availability="drain")
    assert loop.change(replicas=4) == ["n1 is being drained; n0 is down; it should have 4 replicas, and has 2"]


def test_what_the_plan_leaves_alone_is_no_reason():
    """No node satisfies the constraint, so no replica leaves because of it."""
    changed = Explained().change(replicas=2, placement={"constraints": ["node.labels.zone == a"]})
    assert changed == ["it should have 2 replicas, and has 3"]


def test_a_node_that_missed_the_update_of_a_global_service_is_named():
    loop = Explained(mode="global")
    loop.node("n2", availability="pause")
    loop.change(image="new")
    loop.pass_time(10)
    loop.node("n2", availability="active")
    assert loop.reasons() == ["n2 missed its last update"]


def test_both_sides_of_a_preemption_name_each_other():
    loop = Explained(reservations={"slots": 100})
    loop.do(c.ChangeSettings(preemption=True))
    loop.put("db", priority=90)
    reasons = explain_preemption(plan_preemption(loop.state))
    assert {name: describe_reasons(found) for name, found in reasons.items()} == {
        "web": "db has a higher priority and needs the room",
        "db": "it takes the room of web because of its higher priority",
    }
