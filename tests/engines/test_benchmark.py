"""The benchmark of real runtimes at its smallest size: each figure of containers has its peers beside it."""

import os

import pytest
from engine_case import engine_socket

from benchmarks import runtimes

pytestmark = pytest.mark.engines


@pytest.mark.skipif("RAFTYARD_ENGINES" not in os.environ, reason="restarts the engine: `.ci/engines run COMMAND`")
@pytest.mark.release("long-engine-tests")
def test_containers_are_measured_beside_the_engine_and_swarm(monkeypatch: pytest.MonkeyPatch) -> None:
    engine_socket("docker")
    monkeypatch.setattr(runtimes.proxy, "run", lambda options: {"raftyard": None, "haproxy": None})
    told = runtimes.run({"runs": "1", "long_runs": "1", "replicas": "4"})
    assert all(told[key]["median"] > 0 for key in runtimes.container_keys((1, 4)))
