"""What servers do for drills: they undo the faults of a runner that has gone, and take hosts off the network."""

from collections.abc import Iterator

import pytest
from scenario_texts import scenario

from raftyard.actors.errors import Conflict
from raftyard.actors.messages import LinkPolicy
from raftyard.actors.messages.drills import LinkBefore
from raftyard.actors.requests import (
    DescribeConnections,
    DescribeLinkRequest,
    RenewDrill,
    SetConnections,
    StartOutage,
    UpdateNodeRequest,
)
from raftyard.actors.scenarios import Simulation, StepFailed, WrongScenario
from raftyard.actors.scenarios.existing_cluster import check_outside, list_risks

pytestmark = pytest.mark.slow

DRAINED = {"node_2": {"availability": "active"}}


@pytest.fixture
def hosts() -> Iterator[Simulation]:
    with Simulation(hosts=3, always=()) as sim:
        yield sim


def count_cuts(sim: Simulation) -> int:
    return sum(not up for row in sim.ask(DescribeConnections(), "links").values() for up in row.values())


def read_availability(sim: Simulation) -> str:
    return sim.ask(UpdateNodeRequest(node="node_2", body={}), "node")["availability"]


def test_faults_last_while_their_lease_is_renewed_and_end_even_without_a_leader() -> None:
    with Simulation(nodes=3, always=()) as sim:
        sim.eventually("leader is not None")
        sim.drain("node_2")
        sim.delay("5ms", links="node_0->node_1")
        sim.cut("all")
        links = [LinkBefore(source=one.source, target=one.target, was_connected=True) for one in sim.view.links]
        links += [LinkBefore(source="node_0", target="node_1", policy=LinkPolicy())]
        for _ in range(3):
            sim.ask(RenewDrill(drill="d", for_s=5, links=tuple(links), nodes=DRAINED), "lease")
            sim.wait("4s")
            assert count_cuts(sim) == 6

        sim.wait("5s")

        assert (count_cuts(sim), read_availability(sim)) == (0, "active")
        assert sim.ask(DescribeLinkRequest(source="node_0", target="node_1"), "link").status.policy == LinkPolicy()
        assert sim.view.happened("drill-expired") == 1


def test_a_drill_that_has_ended_undoes_nothing_later() -> None:
    with Simulation(nodes=3, always=()) as sim:
        link = LinkBefore(source="node_0", target="node_1", was_connected=True)
        sim.ask(RenewDrill(drill="d", for_s=2, links=(link,)), "lease")
        sim.ask(RenewDrill(drill="d"), "release")
        sim.cut("node_0->node_1")
        sim.wait("5s")

        assert count_cuts(sim) == 1


def test_the_other_hosts_undo_the_faults_if_the_one_that_was_asked_is_lost_with_the_runner(hosts: Simulation) -> None:
    links = tuple(LinkBefore(source=a, target=b, was_connected=True) for a, b in (("node_1", "node_2"),))
    hosts.ask(RenewDrill(drill="d", for_s=5, links=links, nodes=DRAINED), "lease")
    hosts.drain("node_2")
    hosts.ask(SetConnections(matrix={"node_1": {"node_2": 0}}), "cut")

    hosts.lose("host_0")
    hosts.wait("12s")

    assert (count_cuts(hosts), read_availability(hosts)) == (0, "active")


def test_an_outage_blocks_the_other_hosts_and_visitors_but_not_ssh_or_rest(hosts: Simulation) -> None:
    hosts.update({"web": {"image": "web", "replicas": 3, "ports": [{"published": 8080, "target": 80}]}}, within="30s")

    hosts.ask(StartOutage(host="host_1", for_s=20), "outage")
    hosts.wait("1s")

    assert hosts.hosts is not None
    first, [outage], last = [host.engine.outages for host in hosts.hosts.hosts]
    assert (first, last) == ([], [])
    assert (outage.for_s, outage.peers) == (20, ("10.0.0.1", "10.0.0.3"))
    assert (outage.spared_ports, outage.closed_ports) == ((22, 8000), (8080,))


def test_an_outage_is_refused_for_the_host_that_is_asked_and_for_one_that_cannot_do_it(hosts: Simulation) -> None:
    with pytest.raises(StepFailed, match=r"is the host that answers this request .*10\.0\.0\.2:8000") as caught:
        hosts.ask(StartOutage(host="node_0"), "outage")
    assert isinstance(caught.value.__cause__, Conflict)
    hosts.break_part("node_1", "engine")
    with pytest.raises(StepFailed, match="node_1 cannot be taken out: the simulated engine is away"):
        hosts.ask(StartOutage(host="node_1"), "outage")


@pytest.mark.parametrize("step", ["lose: node_1", "isolate: node_1", "{lose: node_1, for: 1h}"])
def test_a_real_host_is_only_taken_out_for_a_limited_time(step: str) -> None:
    with pytest.raises(WrongScenario, match="write `for` with 1s to 15m"):
        check_outside(scenario(f"- {step}", "cluster: {hosts: 3}"))


def test_the_risks_of_a_scenario_are_its_lasting_changes_and_its_outages() -> None:
    steps = "- {cut: all, for: 1s}\n- wait: 1s\n- remove: node_1\n- scale: {web: 9}\n- {lose: node_2, for: 9s}"
    read = scenario(steps, "cluster: {hosts: 3}")
    lasting = [
        "remove: node_1 (permanent)",
        "scale: {web: 9} (permanent)",
        "lose: node_2 (off the network for 9s, with its applications)",
    ]

    assert list_risks(read, with_passing=False) == lasting
    assert list_risks(read, with_passing=True) == ["cut: all", *lasting]
