"""The work for a chain of `depends_on` grows with its length, and not faster."""

import pytest
from checked_yard import CheckedYard

from raftyard.actors.requests import ChangeStack, DescribeHealth
from raftyard.actors.state.admission import halts

pytestmark = pytest.mark.slow
LENGTH = 40


@pytest.mark.parametrize(
    "first",
    [{"deploy": {"replicas": 0}}, {"deploy": {"placement": {"constraints": ["node.labels.disk == ssd"]}}}],
    ids=["halted", "waiting"],
)
def test_the_status_examines_each_service_of_a_chain_only_a_few_times(first, monkeypatch) -> None:
    services = {f"s{number}": {"image": "app", "depends_on": [f"s{number - 1}"]} for number in range(LENGTH, 0, -1)}
    examined, find_halt = [], halts.find_halt
    with CheckedYard() as yard:
        yard.begin()
        yard.ask(ChangeStack(stack="shop", body={"services": services | {"s0": {"image": "app"} | first}}))
        yard.run(2)
        monkeypatch.setattr(halts, "find_halt", lambda *arguments: examined.append(1) or find_halt(*arguments))
        yard.ask(DescribeHealth())
    assert LENGTH <= len(examined) <= 4 * LENGTH
