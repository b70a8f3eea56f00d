"""A single node at rest leaves out ticks, and nothing happens later because of that."""

from __future__ import annotations

from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors import Actor, Virtual
from raftyard.actors.leader.ticks import ControlTick, Ticks
from raftyard.actors.units import NS_PER_MS


class Sleeper(Actor):
    """Rests whenever it may, and notes the time and the count of each tick."""

    def __init__(self, seen: list[tuple[int, int]]) -> None:
        super().__init__()
        self._seen = seen

    def on_start(self) -> None:
        self._ticks = Ticks(self.context, 1)
        self._ticks.wait()

    def on_receive(self, message: Any) -> None:
        if isinstance(message, ControlTick):
            self._ticks.passed()
            self._seen.append((self.context.now_ns() // NS_PER_MS, self._ticks.count))
            self._ticks.wait(is_at_rest=self._ticks.is_calm)
        else:
            self._ticks.wake()


def test_after_news_the_ticks_continue_as_if_none_had_been_left_out() -> None:
    seen: list[tuple[int, int]] = []
    with Virtual(seed=1) as system:
        system.spawn(Sleeper, "sleeper", seen)
        system.run(4.35)
        system.send("sleeper", "news")
        system.run(4.0)
    counts = [*range(1, 21), 30, 40, *range(44, 65), 70, 80]
    assert seen == [(100 * count, count) for count in counts]


def handled_in_ten_seconds(yard: EngineYard) -> int:
    def handled() -> int:
        return max(cell.handled for name, cell in yard.system._cells.items() if name.endswith("/node/node_0"))

    yard.run(10.0)
    before = handled()
    yard.run(10.0)
    return handled() - before


@pytest.mark.parametrize(
    ("nodes", "spec", "rests"),
    [(1, {}, True), (2, {}, False), (1, {"mode": "cron", "schedule": "0 0 1 1 *"}, False)],
    ids=["alone", "with another node", "with a schedule"],
)
def test_only_a_single_node_without_deadlines_rests(nodes: int, spec: dict[str, Any], rests: bool) -> None:
    with EngineYard(nodes=nodes) as yard:
        yard.serve(**spec)
        assert (handled_in_ten_seconds(yard) < 50) == rests
