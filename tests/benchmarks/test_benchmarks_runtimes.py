"""The benchmark of real runtimes at its smallest size; tests/engines runs it with containers."""

import pytest

from benchmarks import runtimes

pytestmark = pytest.mark.release("long-tests")

PORTS = {"raftyard": {"cpu_us_per_request": {"median": 3.0}}, "haproxy": None}


def test_without_an_engine_processes_are_measured_and_containers_are_null(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("RAFTYARD_TEST_DOCKER", raising=False)
    monkeypatch.setattr(runtimes.proxy, "run", lambda options: PORTS)
    told = runtimes.run({"runs": "1", "replicas": "4"})
    assert told["processes4_start_s"]["median"] > 0
    assert told["processes_alone4_start_s"]["median"] > 0
    assert [told[key] for key in runtimes.container_keys((1, 4))] == [None] * 10
    assert told["proxy_cpu_us_per_request"] == {"median": 3.0}
    assert told["haproxy_cpu_us_per_request"] is None
    assert ".ci/engines run python -m benchmarks runtimes" in capsys.readouterr().err
