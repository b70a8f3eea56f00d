"""Steps that need an answer of the cluster, while it cannot answer yet."""

import pytest
from scenario_texts import played

from raftyard.actors.scenarios import Simulation, told


@pytest.mark.parametrize("verb", ["add: spare", "remove: follower", "wipe: follower", "drain: follower", "add: node_9"])
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_verb_asks_again_while_the_leader_is_not_known_to_the_cluster_yet(verb: str, seed: int):
    outcome = played(f"- eventually: leader is not None\n- {verb}", seed=seed)
    assert outcome.passed, told(outcome)


def test_a_verb_that_no_leader_answers_for_seconds_says_so():
    outcome = played("- eventually: leader is not None\n- isolate: all\n- wait: 3s\n- {add: spare, within: 2s}")
    assert outcome.failure is not None and "has no leader at the moment" in outcome.failure.reason
    assert 4.5e9 < outcome.failure.t_ns < 6.5e9


@pytest.mark.parametrize("nodes", [0, -1, 1001])
def test_a_simulation_without_nodes_or_with_too_many_is_refused(nodes: int):
    with pytest.raises(ValueError, match=f"a cluster has 1 to 1000 nodes, not {nodes}"):
        Simulation(nodes=nodes)


OUTAGE = "- {update: {web: {replicas: 2}}, within: 1s}\n- {crash: majority, for: 6s}\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    "step",
    [
        *("scale: {web: 3}", "update: {db: {replicas: 1}}", "delete: web", "drain: node_1", "add: spare"),
        *("remove: node_1", "transfer: node_1", "rebalance: 1", "deploy: {stack: s, services: {db: {image: pg}}}"),
    ],
)
def test_a_step_waits_for_a_leader_as_long_as_within_allows(step: str):
    outcome = played(f"{OUTAGE}- wait: 1s\n- {{{step}, within: 60s}}", "cluster: {nodes: 3}")
    assert outcome.passed, told(outcome)


@pytest.mark.slow
def test_a_change_that_must_not_be_repeated_is_made_once_after_the_election():
    steps = "- {restart_service: web, within: 60s}\n- expect: service('web').version == 2"
    outcome = played(OUTAGE + steps, "cluster: {nodes: 3}")
    assert outcome.passed, told(outcome)


@pytest.mark.slow
def test_the_wait_for_a_leader_counts_towards_within():
    outcome = played(OUTAGE + "- {update: {db: {simulate: {start_s: 6}}}, within: 8s}", "cluster: {nodes: 3}")
    assert outcome.failure is not None and "not done within 8 s" in outcome.failure.reason
