"""Replicas run on nodes that support their runtime, and the reasons why they ended are reported."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.leader.answers.questions import answer_question
from raftyard.actors.messages import Question
from raftyard.actors.state.queries.waiting_reasons import explain
from raftyard.actors.state.tables import restarts
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState


class Loop(ControlLoop):
    def offer(self, node, *runtimes):
        return self.do(c.Observe(node=node, runtimes=runtimes))

    def end(self, task, code=1, reason=""):
        """The task's agent says why it ended, and then that it did."""
        record = next(one for one in self.state.tasks_of_service("web") if one.id == task)
        ended = (c.Ended(task=task, exit_code=code, reason=reason),)
        outcome = self.do(c.Observe(node=record.node, ended=ended))
        updates = report_updates([(task, TaskState.FAILED)])
        self.do(c.ReportTasks(node=record.node, incarnation=1, updates=updates))
        return outcome

    def shown(self, about, name="web"):
        question = Question(about=about, name=name)
        return answer_question(self.state, question, lambda node: node)


def test_a_container_goes_where_there_is_an_engine_and_a_process_where_there_are_processes():
    loop = Loop(3)
    loop.offer("n1", "container")
    loop.offer("n2", "process")
    loop.put("web", image="nginx", replicas=6, runtime="container")
    loop.put("tool", command=["tool"], replicas=6, runtime="process")
    loop.put("sleep", replicas=3)
    loop.settle()
    assert loop.state.load_distribution("web") == {"n1": 6}
    assert loop.state.load_distribution("tool") == {"n2": 6}
    assert loop.state.load_distribution("sleep") == {"n0": 3}


def test_nodes_that_offer_nothing_simulate_whatever_does_not_insist():
    loop = Loop(1)
    loop.put("web", image="nginx")
    loop.put("tool", command=["tool"])
    loop.settle()
    assert loop.state.load_distribution("web") == loop.state.load_distribution("tool") == {"n0": 1}


def test_a_service_that_no_node_can_run_waits_with_the_reason():
    loop = Loop(5)
    loop.offer("n4", "process")
    loop.put("web", image="nginx", runtime="container")
    loop.settle()
    told = explain(loop.state, "web")
    assert told.summary == "no suitable node (no container engine on 5 nodes)"
    assert told.pending.reason == "no suitable node: 1 of 1 replicas is waiting; no container engine on 5 nodes"
    assert dict(told.nodes)["n0"] == "no container engine (it offers simulated replicas only)"
    assert dict(told.nodes)["n4"] == "no container engine (it offers process)"
    loop.offer("n3", "container")
    loop.settle()
    assert loop.state.load_distribution("web") == {"n3": 1}


def test_replicas_leave_a_node_that_has_lost_its_engine():
    loop = Loop(2)
    for node in ("n0", "n1"):
        loop.offer(node, "container")
    loop.put("web", image="nginx", runtime="container", replicas=4)
    loop.settle()
    loop.offer("n0")
    loop.settle()
    assert loop.state.load_distribution("web") == {"n1": 4}


def test_a_global_service_is_on_the_nodes_that_can_run_it():
    loop = Loop(3)
    loop.put("web", mode="global", image="nginx", runtime="container")
    loop.settle()
    assert loop.state.service("web").replicas == 0
    loop.offer("n1", "container")
    loop.settle()
    assert loop.state.load_distribution("web") == {"n1": 1}


def test_the_reason_why_a_replica_ended_is_in_its_slot_and_in_the_history():
    loop = Loop(1)
    loop.offer("n0", "container")
    loop.put(image="nginx", replicas=2)
    loop.settle()
    first = loop.tasks()[1][1]
    assert loop.end(first, 3, "starting\nno such table").events[0].kind == "replica-exited"
    waits = loop.state.pending_of("web").reason
    assert waits.endswith("last exit code 3: no such table")
    loop.pass_time(60)
    loop.settle()
    slots = {task["slot"]: task for task in loop.shown("tasks")["results"]}
    assert slots[1]["last_exit"] == {"id": first, "exit_code": 3, "reason": "starting\nno such table"}
    assert "last_exit" not in slots[2]
    (past,) = loop.shown("service")["history"]
    assert (past["exit_code"], past["reason"]) == (3, "starting\nno such table")
    assert loop.do(c.Observe(node="n0", ended=(c.Ended(task=first, exit_code=9),))).duplicate


def test_each_slot_keeps_its_last_exit_and_the_end_of_a_long_output():
    loop = Loop(1)
    loop.put(image="nginx", restart={"delay_s": 0})
    for number in range(3):
        loop.settle()
        ((_, task),) = loop.tasks().values()
        loop.end(task, number, "x" * 2_000 + f"end {number}")
    (exit,) = loop.state.exits("web").values()
    assert exit.code == 2 and len(exit.reason) == 1_000 and exit.reason.endswith("end 2")


@pytest.mark.parametrize("runtimes", [(), ("container",)])
def test_a_stopping_replica_that_outlives_the_program_is_awaited(runtimes):
    loop = Loop(1)
    loop.offer("n0", *runtimes)
    loop.put(image="nginx")
    loop.settle()
    loop.all_run("n0")
    loop.put(image="nginx", replicas=0)
    loop.settle()
    # The program, and with it the agent, starts again.
    loop.do(c.ReportTasks(node="n0", incarnation=2, updates=b""))
    assert len(loop.state.tasks_of("n0")) == len(runtimes)
    updates = report_updates([(1, TaskState.SHUTDOWN)])
    loop.do(c.ReportTasks(node="n0", incarnation=2, updates=updates))
    assert loop.state.tasks_of("n0") == ()


@pytest.mark.parametrize(
    ("runtimes", "restart", "seconds"),
    [
        (("container",), {}, [0.1, 0.2, 0.4]),
        (("container",), {"delay_s": 5}, [5, 5, 5]),
        (("container",), {"delay_s": 2}, [2, 2, 2]),
        ((), {}, [5, 5, 5]),
    ],
)
def test_a_container_starts_again_nearly_at_once_unless_its_spec_names_a_delay(runtimes, restart, seconds):
    loop = Loop(1)
    loop.offer("n0", *runtimes)
    loop.put(image="nginx", restart=restart)
    waited = []
    for _ in seconds:
        loop.settle()
        loop.end(loop.tasks()[1][1])
        (row,) = restarts.rows_of(loop.state.restarts("web")).tolist()
        waited.append((row[3] - loop.state.clock_ms()) / 1_000)
        loop.pass_time(waited[-1])
    assert waited == seconds


def told(loop, node="n0"):
    """{slot: task} that a node should run."""
    return {slot: task for task, _, slot in loop.state.assignments(node).tasks()}


def ends(loop, task, node="n0"):
    updates = report_updates([(task, TaskState.SHUTDOWN)])
    return loop.do(c.ReportTasks(node=node, incarnation=1, updates=updates))


def database(nodes=1, **spec):
    """One container that runs."""
    loop = Loop(nodes)
    for node in loop.state.nodes():
        loop.offer(node.name, "container")
    loop.put(image="postgres:15", **spec)
    loop.settle()
    loop.all_run("n0")
    return loop


def test_a_container_starts_once_the_one_that_it_replaces_has_ended():
    loop = database()
    loop.put(image="postgres:16")
    loop.settle()
    assert [task.version for task in loop.state.tasks_of("n0")] == [1, 2]
    assert told(loop) == {}
    assert ends(loop, 1).assignments == ("n0",)
    assert told(loop) == {1: 2}


def test_a_container_of_a_recreated_service_starts_once_the_former_one_has_ended():
    loop = database()
    loop.do(c.RemoveService(name="web"))
    loop.put(image="postgres:16")
    loop.settle()
    assert told(loop) == {}
    ends(loop, 1)
    assert told(loop) == {1: 2}


def test_a_replacement_does_not_wait_for_a_node_that_is_down():
    loop = database(2)
    loop.node("n0", availability="drain")
    loop.settle()
    assert told(loop, "n1") == {}
    assert "n1" in loop.status("n0", "down").assignments
    assert told(loop, "n1") == {1: 2}


def test_a_replica_that_starts_first_waits_for_nobody():
    loop = database(update={"order": "start-first"})
    loop.put(image="postgres:16", update={"order": "start-first"})
    loop.settle()
    assert len(told(loop)) == 2


def test_a_simulated_replacement_starts_at_once():
    loop = Loop(1)
    loop.put(image="a")
    loop.settle()
    loop.all_run("n0")
    loop.put(image="b")
    loop.settle()
    assert told(loop) == {1: 2}
