"""Logs of any length, read in pages."""

from collections.abc import Iterator
from typing import Any

import pytest

from raftyard.actors.messages.replicas import ALL_LINES, ReadOutput
from raftyard.actors.runtimes import output_reading
from raftyard.actors.runtimes.interface import (
    EndedRun,
    EngineRefused,
    ObservedReplica,
    OutputLine,
    OutputSources,
    ReplicaKey,
)
from raftyard.actors.runtimes.log_rotation import Rotation


@pytest.fixture(autouse=True)
def small_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in ("MAX_PAGE_LINES", "MAX_PAGE_BLOCKS", "MAX_SHORT_TAIL"):
        monkeypatch.setattr(output_reading, limit, 5)


def replica(task: int, slot: int = 1, **fields: Any) -> ObservedReplica:
    usual: dict[str, Any] = {"kind": "container", "state": "running", "digest": "", "service": "web"}
    return ObservedReplica(id=str(task), key=ReplicaKey("home", "0", task), slot=slot, **usual, **fields)


def lines_at(times: range) -> tuple[OutputLine, ...]:
    return tuple(OutputLine(time_ns=time, text=f"Line {time}") for time in times)


def ended(task: int, times: range) -> EndedRun:
    return EndedRun(replica=replica(task), last_ns=times[-1], lines=lines_at(times))


class Engine:
    """Has a line at each of these times, and counts the lines that are read."""

    def __init__(self, logs: dict[ObservedReplica, range | EngineRefused], *remembered: EndedRun) -> None:
        self._logs = {seen.id: times for seen, times in logs.items()}
        self._sources = OutputSources(present=tuple(logs), remembered=remembered)
        self.lines_read = 0
        self.rotation: Rotation | None = None

    def _read_blocks(self, id: str, since_ns: int, _tail: int | None) -> Iterator[list[OutputLine]]:
        if isinstance(times := self._logs[id], EngineRefused):
            raise times
        for start in range(0, len(times), 3):
            block = lines_at(times[start : start + 3])
            self.lines_read += len(block)
            yield [line for line in block if line.time_ns > since_ns]

    def pages(self, **asked: Any) -> Iterator[Any]:
        readings = output_reading.OutputReadings(find_rotation=lambda _: self.rotation)
        question = ReadOutput(ref=1, reply_to="", cluster="0", reading="r", **{"tail": ALL_LINES} | asked)
        yield (page := readings.begin(1, question, self._sources, self._read_blocks))
        while page["has_more"]:
            yield (page := readings.next_page(1))

    def read(self, field: str = "time_ns", **asked: Any) -> list[Any]:
        return [line[field] for page in self.pages(**asked) for line in page["lines"]]


def test_replicas_and_ended_runs_are_merged_by_time_and_read_once() -> None:
    engine = Engine({replica(2): range(1, 91, 3), replica(3, slot=2): range(2, 91, 3)}, ended(1, range(3, 91, 3)))
    assert engine.read() == list(range(1, 91))
    assert engine.lines_read == 60


@pytest.mark.parametrize("asked", [{}, {"search": "nothing"}, {"search": "line", "tail": 2}, {"tail": 100}])
def test_a_page_reads_only_a_part_of_a_long_log(asked: dict[str, Any]) -> None:
    engine = Engine({replica(1): range(1, 10**9)})
    assert next(engine.pages(**asked))["has_more"]
    assert engine.lines_read < 20


@pytest.mark.parametrize("tail", [0, 2, 5, 6, 10, 11, 12])
def test_a_tail_of_any_length_counts_matches_and_says_if_there_are_more(tail: int) -> None:
    engine, matches = Engine({replica(1): range(1, 99)}), [1, *range(10, 20)]
    assert engine.read(search="LINE 1", tail=tail) == matches[max(11 - tail, 0) :]
    assert any(page["has_earlier"] for page in engine.pages(search="LINE 1", tail=tail)) == (tail < 11)


def test_a_container_that_was_started_again_has_the_lines_of_all_its_runs_once() -> None:
    container = replica(7, first_task=1, resumed_ns=6)
    engine = Engine({container: range(1, 9)}, ended(1, range(3, 5)), ended(4, range(5, 7)))
    assert engine.read("task", with_ended=True) == [1, 1, 1, 1, 4, 4, 7, 7]
    assert engine.read(after=((4, 5),)) == [6, 7, 8]
    assert engine.read(task=7) == [7, 8]
    assert engine.read(is_previous=True) == [5, 6]


def test_stored_lines_precede_a_log_that_was_rotated() -> None:
    engine = Engine({replica(7, first_task=1, resumed_ns=4): range(3, 7)}, ended(1, range(1, 5)))
    assert engine.read(with_ended=True) == [1, 2, 3, 4, 5, 6]


def test_a_log_that_cannot_be_read_is_named_and_hides_no_other() -> None:
    [page] = Engine({replica(1, slot=3, number=1): EngineRefused("no driver"), replica(2, 2): range(1, 2)}).pages()
    assert [line["name"] for line in page["lines"]] == ["web.2"]
    assert page["omitted"] == ["the log of web.1 cannot be read: no driver"]


def test_a_replica_that_was_just_removed_has_its_stored_lines() -> None:
    assert Engine({replica(1): EngineRefused("gone", is_gone=True)}, ended(1, range(1, 3))).read() == [1, 2]


@pytest.mark.parametrize(("tail", "first"), [(ALL_LINES, 1), (2, 19), (8, 13)])
def test_a_period_ends_before_the_tail_is_counted_and_the_rest_is_not_read(tail: int, first: int) -> None:
    engine = Engine({replica(1): range(1, 10**9)})
    assert engine.read(until_ns=20, tail=tail) == list(range(first, 21))


def test_a_period_also_ends_the_lines_of_ended_runs() -> None:
    assert Engine({}, ended(1, range(1, 9))).read(since_ns=2, until_ns=4) == [3, 4]


def test_a_search_ignores_colour_codes() -> None:
    line = OutputLine(time_ns=1, text="sent \x1b[1;32mmail\x1b(B\x1b[m for order 4")
    engine = Engine({}, EndedRun(replica=replica(1), last_ns=1, lines=(line,)))
    assert engine.read("text", search="sent mail for") == [line.text]
    assert engine.read(search="32m") == []


@pytest.mark.parametrize(
    ("rotation", "asked", "is_reported"),
    [
        (Rotation(min_bytes=300), {}, True),
        (Rotation(min_bytes=300), {"search": "nothing", "since_ns": 30}, True),
        (Rotation(min_bytes=300), {"until_ns": 30}, True),
        (Rotation(min_bytes=300), {"since_ns": 55}, False),
        (Rotation(min_bytes=300, begun_ns=40), {"until_ns": 30}, False),
        (Rotation(min_bytes=3_000), {}, False),
        (Rotation(begun_ns=60), {}, False),
    ],
)
def test_rotation_is_reported_if_it_concerns_the_period(rotation: Rotation, asked: Any, is_reported: bool) -> None:
    engine = Engine({replica(1): range(50, 99)})
    engine.rotation = rotation
    omitted = [text for page in engine.pages(with_ended=True, **asked) for text in page["omitted"]]
    note = "the log of web.1 begins at 1970-01-01T00:00:00Z; rotation may have deleted earlier lines"
    assert omitted == [note] * is_reported
