"""Long logs from several hosts and engines."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import TwoEngines

from raftyard.actors.errors import Conflict
from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.requests import ChangeService, DescribeLogs
from raftyard.actors.runtimes import output_reading
from raftyard.actors.runtimes.interface import OutputLine
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine

pytestmark = pytest.mark.slow

QUESTION = partial(DescribeLogs, service="web", tail=ALL_LINES, reading="mine")
TIMES = (range(1, 101, 2), range(2, 101, 2), range(101, 151))


@pytest.fixture(autouse=True)
def small_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output_reading, "MAX_PAGE_LINES", 10)


def write_logs(*engines: SimulatedEngine) -> None:
    replicas = [replica for engine in engines for replica in engine._replicas.values()]
    for replica, times in zip(replicas, TIMES, strict=True):
        replica.output = tuple(OutputLine(time_ns=time, text="") for time in times)


def read_pages(ask: Callable[[DescribeLogs], Any]) -> Iterator[Any]:
    yield (page := ask(QUESTION()))
    while page["has_more"]:
        yield (page := ask(QUESTION(step="continue")))


def times_in(pages: Any) -> list[int]:
    return [line["time_ns"] for page in pages for line in page["lines"]]


def test_the_pages_of_all_hosts_are_merged_and_a_lost_host_is_named() -> None:
    with ClusterHosts(has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", ChangeService(service="web", body={"image": "web", "replicas": 3}))
        hosts.until(lambda: hosts.ask("a", DescribeLogs(service="web"))["replicas"] == 3)
        write_logs(*[host.engine for host in hosts.hosts.values()])

        pages = list(read_pages(partial(hosts.ask, "b")))
        assert times_in(pages) == list(range(1, 151))
        assert max(len(page["lines"]) for page in pages) <= 30
        assert pages[-1]["is_complete"]

        reading = read_pages(partial(hosts.ask, "b"))
        first = next(reading)
        hosts.kill("c")
        pages = [first, *reading]
        assert times_in(pages) == list(range(1, 111))
        assert "does not respond, so its logs are missing" in pages[-1]["omitted"][0]


@pytest.fixture
def two_engines() -> Iterator[TwoEngines]:
    with TwoEngines() as yard:
        yard.serve(replicas=3)
        yard.until(lambda: yard.ask(DescribeLogs(service="web"))["replicas"] == 3)
        write_logs(yard.own, yard.engine)
        yield yard


def test_a_slow_engine_is_waited_for(two_engines: TwoEngines) -> None:
    two_engines.own.faults = EngineFaults(call_ms=6_000)
    assert times_in(read_pages(two_engines.ask)) == list(range(1, 151))


@pytest.mark.parametrize("is_ended", [True, False])
def test_a_reading_that_nobody_continues_is_closed(two_engines: TwoEngines, is_ended: bool) -> None:
    two_engines.ask(QUESTION())
    assert two_engines.own._readings._open
    if is_ended:
        two_engines.ask(QUESTION(step="end"))
    two_engines.system.run(1 if is_ended else 125)
    assert not two_engines.own._readings._open
    with pytest.raises(Conflict):
        two_engines.ask(QUESTION(step="continue"))
