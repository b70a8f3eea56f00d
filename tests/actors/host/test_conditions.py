"""Faults become conditions that do not flap."""

import pytest

from raftyard.actors import Virtual
from raftyard.actors.host.conditions import HostConditions
from raftyard.actors.messages.conditions import HOST_CONDITIONS, Condition, ProbeResult, ShareConditions
from raftyard.actors.other_hosts.host_table import HostTable


@pytest.fixture
def system():
    with Virtual(seed=1, raise_crashes=True) as made:
        yield made


@pytest.fixture
def hosts(system):
    table = HostTable()
    system.spawn(HostConditions, HOST_CONDITIONS, table)
    return table


def follow(system, hosts, results):
    """Each second, the probe finds a fault (x), finds none (.), or says nothing. Returns when there is a condition."""
    seen = ""
    for result in results:
        if result != " ":
            system.send(HOST_CONDITIONS, ProbeResult(part="proxy", fault="it hangs" if result == "x" else ""))
        system.run(1.001)
        seen += "x" if hosts.conditions else "."
    return seen


@pytest.mark.parametrize(
    ("results", "conditions"),
    [
        ("xx.xx.xx....", "............"),
        ("xxxx........", "..xxxxxxx..."),
        ("xxx..x..x........", "..xxxxxxxxxxxx..."),
        ("xxx" + " " * 17, ".." + "x" * 15 + "..."),
        ("xxx......xxx" + "." * 22, "..xxxxxx..." + "x" * 21 + ".."),
    ],
    ids=["short faults", "one fault", "flapping", "no longer repeated", "relapse"],
)
def test_a_condition_begins_late_and_ends_late(system, hosts, results, conditions):
    assert follow(system, hosts, results) == conditions


def test_the_conditions_of_a_host_that_falls_silent_expire(system, hosts):
    conditions = (Condition(part="disk", fault="it is full"),)
    system.send(HOST_CONDITIONS, ShareConditions(reply_to=f"{HOST_CONDITIONS}@b", conditions=conditions))
    system.run(14)
    assert hosts.conditions == {"b": conditions}
    system.run(2)
    assert hosts.conditions == {}
