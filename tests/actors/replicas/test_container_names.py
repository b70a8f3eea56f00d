"""Containers get their `container_name`, or the names that Compose would give them."""

from collections.abc import Iterator
from random import Random

import pytest
from engine_bench import Bench, replica
from msgspec.structs import replace

from raftyard.actors.replicas.engine.names import RETRY_S
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.values.like_compose import LikeCompose
from raftyard.actors.system import Virtual

NAME = "shop-web-1"


class WatchedEngine(SimulatedEngine):
    """Notes which task has the name whenever a container starts or stops."""

    def __init__(self) -> None:
        super().__init__(Random(1))
        self.renamings, self.holders_at_starts, self.holders_at_stops = 0, [], []
        self.renaming_s = 0

    def begin(self, step, now_ns):
        if step.kind == "rename":
            self.renamings += 1
        if step.kind in ("start", "stop"):
            (self.holders_at_starts if step.kind == "start" else self.holders_at_stops).append(self.find_holder())
        call_ms = 1_000 * self.renaming_s if step.kind == "rename" and self.renaming_s else self.good.call_ms
        self.faults = replace(self.good, call_ms=call_ms)
        return super().begin(step, now_ns)

    def find_holder(self):
        return next((container.key.task for container in self.seen() if container.name == NAME), None)


@pytest.fixture(params=["like Compose", "container_name"])
def bench(request: pytest.FixtureRequest) -> Iterator[Bench]:
    """Each of the tasks 1 and 2 has its own slot, and both want the same name."""
    with Virtual(seed=1, raise_crashes=True) as system:
        bench = Bench(system, WatchedEngine())
        if request.param == "like Compose":
            like = {"stack": "shop", "service": "shop_web", "like_compose": LikeCompose(is_single=True)}
            bench.named = {task: replace(replica(task), **like) for task in (1, 2)}
        else:
            bench.named = {task: replica(task, container_name=NAME) for task in (1, 2)}
        yield bench


def run(bench: Bench, *tasks: int) -> None:
    bench.wanted |= bench.named
    bench.want(*tasks)
    bench.until(dict.fromkeys(tasks, "RUNNING"))
    bench.system.run(2)


def test_the_successor_has_the_name_before_the_old_container_stops(bench: Bench) -> None:
    run(bench, 1)
    run(bench, 1, 2)
    assert bench.engine.find_holder() == 1
    run(bench, 2)
    assert bench.engine.holders_at_stops == [2]


def test_the_old_container_also_waits_while_it_has_its_temporary_name(bench: Bench) -> None:
    run(bench, 1)
    run(bench, 1, 2)
    bench.engine.renaming_s = 2
    bench.want(2)
    bench.system.run(60)
    assert bench.engine.holders_at_stops == [2]


def test_a_container_that_has_lost_its_name_to_a_failed_successor_gets_it_back_at_once(bench: Bench) -> None:
    run(bench, 1)
    run(bench, 1, 2)
    first, second = bench.engine._replicas.values()
    first.name, second.name = "", NAME
    run(bench, 1)
    assert bench.engine.find_holder() == 1


def test_the_name_of_a_foreign_container_is_rarely_asked_for_and_holds_up_nothing(bench: Bench) -> None:
    bench.engine.foreign_names.add(NAME)
    run(bench, 1, 2)
    run(bench, 2)
    assert (bench.engine.find_holder(), bench.engine.renamings) == (None, 2)
    bench.engine.foreign_names.clear()
    bench.system.run(RETRY_S + 10)
    assert bench.engine.find_holder() == 2


def test_the_replacement_of_a_crashed_container_has_the_name_at_its_start(bench: Bench) -> None:
    run(bench, 1)
    [crashed] = bench.engine.seen()
    bench.engine.kill(bench.system.now_ns)
    bench.until({1: "FAILED"})
    bench.wanted |= bench.named
    bench.want(1, 2)
    bench.until({1: "FAILED", 2: "RUNNING"})
    assert bench.engine.holders_at_starts == [1, 2]
    assert bench.engine.seen()[0].name == f"{crashed.id}_{NAME}"


def test_a_name_is_not_taken_from_another_service(bench: Bench) -> None:
    bench.named[2] = replace(replica(2, container_name=NAME), service="other", slot=1)
    run(bench, 1)
    run(bench, 1, 2)
    assert (bench.engine.find_holder(), bench.engine.renamings) == (1, 0)
