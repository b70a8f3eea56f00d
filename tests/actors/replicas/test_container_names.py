"""Containers get the names that Compose would give them, on a simulated engine that has been given names."""

from collections.abc import Iterator
from random import Random

import pytest
from engine_bench import Bench, replica
from msgspec.structs import replace

from raftyard.actors.replicas.engine.names import RETRY_S
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.values.like_compose import LikeCompose
from raftyard.actors.system import Virtual

NAME = "shop-web-1"


class EngineWithNames(SimulatedEngine):
    def __init__(self) -> None:
        super().__init__(Random(1))
        self.names, self.renamings, self.holders_at_stops = {}, 0, []
        self.steps_per_renaming = 1

    def steps(self, method, arguments):
        if method == "rename":
            for _ in range(self.steps_per_renaming):  # It takes time, and the container has to exist.
                yield from super().steps("why_ended", arguments[:1])
            self.renamings += 1
            if arguments[1] in self.names.values():
                raise EngineRefused("the name is taken")
            return self.names.update([arguments])
        if method == "stop":
            self.holders_at_stops.append(self.find_holder())
        result = yield from super().steps(method, arguments)
        if method == "observe":
            named = [replace(one, name=self.names.get(one.id, one.id)) for one in result.replicas]
            return replace(result, replicas=named)
        return result

    def find_holder(self):
        return next((one.key.task for one in self.seen() if self.names.get(one.id) == NAME), None)


@pytest.fixture
def bench() -> Iterator[Bench]:
    with Virtual(seed=1, raise_crashes=True) as system:
        yield Bench(system, EngineWithNames())


def run(bench: Bench, *tasks: int) -> None:
    like = {"stack": "shop", "service": "shop_web", "like_compose": LikeCompose(is_single=True)}
    bench.wanted |= {task: replace(replica(task), **like) for task in tasks}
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
    bench.engine.steps_per_renaming = 100
    bench.want(2)
    bench.system.run(60)
    assert bench.engine.holders_at_stops == [2]


def test_a_container_that_has_lost_its_name_to_a_failed_successor_gets_it_back_at_once(bench: Bench) -> None:
    run(bench, 1)
    run(bench, 1, 2)
    bench.engine.names = {one.id: NAME for one in bench.engine.seen() if one.key.task == 2}
    run(bench, 1)
    assert bench.engine.find_holder() == 1


def test_the_name_of_a_foreign_container_is_rarely_asked_for_and_holds_up_nothing(bench: Bench) -> None:
    bench.engine.names["foreign"] = NAME
    run(bench, 1, 2)
    run(bench, 2)
    assert (bench.engine.find_holder(), bench.engine.renamings) == (None, 2)
    del bench.engine.names["foreign"]
    bench.system.run(RETRY_S + 10)
    assert bench.engine.find_holder() == 2
