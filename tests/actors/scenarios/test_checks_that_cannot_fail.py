"""A check warns if it has had no time to watch, or if something that is always true stands for a truth value."""

import pytest
from scenario_texts import played

from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.verbs.truth_values import find_fixed_part

LED = "- eventually: leader is not None\n"
UPDATE = "- update: {web: {image: nginx, replicas: 2}}\n"


@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        ("service('web').running == 99, leader is None", "a tuple is always true"),
        ("leader == 'node_0' or 'node_1'", "'node_1' is a constant"),
        ("not (leader is None and 0)", "0 is a constant"),
        ("1 == 1", "1 == 1 is a constant"),
        ("all((n.term > 1, n.load > 1) for n in nodes)", "a tuple is always true"),
        ("any(n.role == 'down' or 'leader' for n in nodes)", "'leader' is a constant"),
        ("[n.role == 'leader' for n in nodes]", "is true whatever its items are"),
        ("now > 1 and [leader is None]", "is never empty"),
        ("service('web')", "service('web') is always true"),
    ],
)
def test_a_part_that_is_always_the_same_is_found(condition: str, reason: str) -> None:
    assert reason in (find_fixed_part(condition) or "")


@pytest.mark.parametrize(
    "condition",
    [
        "leader",
        "leader in ('node_0', 'node_1')",
        "(leader or 'nobody') != 'node_1'",
        "leader == 'node_1' if now > 5 else True",
        "count(1 for n in nodes if n.load) > 1",
        "not [n for n in nodes if n.role == 'down']",
    ],
)
def test_constants_and_tuples_are_fine_as_values(condition: str) -> None:
    assert find_fixed_part(condition) is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "warning"),
    [
        ("- expect: now > 99, leader is None", "a tuple is always true"),
        ("- crash: leader\n- wait: 5s\n- never: leader is None", "has watched for no time"),
        (f"{UPDATE}- wait: 20s\n- never: leader is None\n- log: done", "has watched for no time"),
        ("- never: leader is None\n- wait: 10ms", None),
        ("- {never: leader is None, for: 1s}", None),
        (f"{UPDATE}- never: leader is None", None),
    ],
)
@pytest.mark.parametrize("always", ["raft", "converges"])
def test_a_file_warns_of_a_check_that_cannot_fail(steps: str, warning: str | None, always: str) -> None:
    if always == "converges" and "crash" in steps:
        warning = None  # It watches the crashed node return.

    outcome = played(LED + steps, f"cluster: {{nodes: 3}}\nalways: [{always}]")

    assert outcome.failure is None
    assert [warning in text for text in outcome.warnings if warning] == ([True] if warning else [])
    assert warning or not outcome.warnings


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        (lambda view: (view.now > 99, view.leader is None), "a tuple is always true"),
        (lambda view: (node.term > 99 for node in view.nodes), "it returns a generator"),
        (lambda view: [view.now > 99, view.leader is None], "it returns a list of truth values"),
        (lambda view: view.leader == "node_7" or "node_8", "'node_8' is a constant"),
        (lambda view: view.now >= 0, "has watched for no time"),
    ],
)
def test_python_gets_the_same_warnings(condition, reason) -> None:
    with Simulation(nodes=1) as sim:
        watched = sim.always(condition)
        sim.wait("0s" if "no time" in reason else "10ms")

        with pytest.warns(UserWarning, match=reason):
            watched.undo()
