"""The scenarios of the package, in real time on five hosts with a real network."""

import os
from collections.abc import Iterator

import pytest
from network_cluster import start_cluster, view_at, wait_for_agreement
from network_hosts import PATIENCE_S, NetworkHost, network, skip_without_namespaces
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("host-campaigns")]

SHORT = """
    handover calls-without-a-leader silenced-leader isolated-leader split-brain old-leader-reads
""".split()
LONG = """
    bad-version bridge drain log-repair lossy-network majority-ring minority-waits snapshot-catch-up
    membership-under-fire
""".split()
"""Those that need neither other settings of the cluster nor access to its processes. Together they take minutes.
The last one leaves hosts without nodes."""
NAMES = SHORT + LONG if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else SHORT


@pytest.fixture(scope="module")
def hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[NetworkHost]]:
    skip_without_namespaces()
    with network(tmp_path_factory.mktemp("hosts"), 5) as made:
        start_cluster(made)
        yield made


def clear(hosts: list[NetworkHost]) -> None:
    """As it was before the first scenario."""
    for name in view_at(hosts[0]).services:
        until(
            lambda name=name: hosts[0].ask("DELETE", f"/clusters/0/services/{name}")[0] in (200, 404),
            PATIENCE_S,
        )
    wait_for_agreement(hosts)


@pytest.mark.parametrize("name", NAMES)
def test_a_scenario_passes(name: str, hosts: list[NetworkHost]) -> None:
    """Scenarios promise times, so this needs an idle machine."""
    asked = hosts[1]
    clear(hosts)
    shown = asked.shell(f"raftyard scenario run {name} --url {asked.address}:8000", code=None)
    assert "passed  " in shown, shown
