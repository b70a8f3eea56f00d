"""What the leader knows about the parts of hosts that do not work."""

from collections.abc import Iterator, Sequence

from ...messages import EngineOutage
from ...problems.conditions import TroubledHost, condition_problems, describe_conditions
from ...problems.nodes import problem_of_broken_engine
from ...responses import HostHealth, ProblemView
from ...state.values.records import NodeRecord
from ..loop import ControlLoop


def host_problems(loop: ControlLoop) -> Iterator[ProblemView]:
    """List the conditions of all hosts with nodes, and the engines of broken nodes."""
    leader, monitor = loop.term.leader, loop.controllers.nodes
    outages: dict[str, dict[str, EngineOutage]] = {}
    for node in leader.state.node_table().unwell:
        if node.health == "broken" and (outage := monitor.outages.find(node.name)) is not None:
            outages.setdefault(node.host_id, {})[node.name] = outage
    for host, nodes in outages.items():
        yield problem_of_broken_engine(leader.state, nodes, leader.host_address(host))
    troubled = [
        TroubledHost(leader.host_address(host), names, conditions)
        for host, conditions in leader.host_conditions.items()
        if (names := tuple([node.name for node in leader.state.nodes() if node.host_id == host]))
    ]
    if troubled:
        yield from condition_problems(troubled, {leader.host_address(node.host_id) for node in monitor.steady_nodes()})


def add_health(facts: HostHealth, loop: ControlLoop | None, nodes: Sequence[NodeRecord]) -> None:
    """Add what is wrong with the machine of these nodes. It is shown as broken or degraded even if the log does not say
    so, because no other host could take its replicas."""
    health = min([node.health for node in nodes], key=("broken", "degraded", "healthy").index)
    if health != "healthy":
        facts["health"] = health
    if loop is None:
        return
    leader, monitor = loop.term.leader, loop.controllers.nodes
    outage = next((found.reason for node in nodes if (found := monitor.outages.find(node.name))), "")
    conditions = () if nodes[0].engine else leader.host_conditions.get(nodes[0].host_id, ())
    if any(condition.part == "peers" for condition in conditions):
        steady = {leader.host_address(node.host_id) for node in monitor.steady_nodes()}
        conditions = tuple(
            [condition for condition in conditions if condition.part != "peers" or condition.subject in steady]
        )
    if parts := describe_conditions(conditions, outage):
        facts["health"] = "broken" if outage or health == "broken" else "degraded"
        facts["conditions"] = parts
