"""The output of containers as engines send it."""

import struct
from itertools import takewhile
from pathlib import Path
from types import SimpleNamespace

import pytest
from fake_engine import Asked, FakeEngine, wanted

from raftyard.actors.messages import ReadOutput
from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.runtimes.containers.logs import frames as logs
from raftyard.actors.runtimes.containers.logs.damage import can_search_log
from raftyard.actors.runtimes.interface import OutputSources

LONG = "{" + "ä" * 20_000 + "}"
SIZE = 16 << 10


def stored(*lines: str | tuple[str, bool]) -> list[tuple[int, bytes]]:
    """(stream, piece) as Docker stores these lines; with False, a line that does not end."""
    found = []
    for one in lines:
        line, is_whole = (one, True) if isinstance(one, str) else one
        text = line.encode()
        cuts = range(0, len(text) or 1, SIZE)
        found += [(1, text[at : at + SIZE] + (b"\n" if at == cuts[-1] and is_whole else b"")) for at in cuts]
    return found


def timed(pieces: list[tuple[int, bytes]]) -> list[tuple[int, bytes]]:
    return [(stream, b"2026-01-01T00:00:00.%09dZ " % i + piece) for i, (stream, piece) in enumerate(pieces, 1)]


def framed(pieces: list[tuple[int, bytes]]) -> bytes:
    return b"".join(struct.pack(">BxxxL", stream, len(piece)) + piece for stream, piece in pieces)


def read(
    tmp_path: Path, content: bytes | None, pieces: list[tuple[int, bytes]], tail: int | None, since_ns: int = 0
) -> list[str]:
    def answer(asked: Asked) -> tuple[int, bytes]:
        count = asked.query["tail"]
        return 200, framed(pieces if count == "all" else pieces[-int(count) :]) if content is None else content

    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"GET /containers/{id}/logs"] = answer
        return [line.text for line in runtime.logs(id, since_ns, tail)]


@pytest.mark.slow
@pytest.mark.parametrize("tail", [None, 1, 2, 3, 10])
def test_a_long_line_is_one_line(tmp_path: Path, tail: int | None) -> None:
    lines = ["first", LONG, "", LONG, "last"]
    assert read(tmp_path, None, timed(stored(*lines)), tail) == lines[-(tail or 0) :]


def test_long_lines_of_both_streams_can_alternate(tmp_path: Path) -> None:
    first, *others = stored(LONG)
    pieces = [first, *((2, piece) for _, piece in stored("error")), *others]
    assert read(tmp_path, None, timed(pieces), None) == ["error", LONG]


def test_output_that_ends_without_a_line_break_is_shown(tmp_path: Path) -> None:
    assert read(tmp_path, None, timed(stored("a", ("Killed", False))), None) == ["a", "Killed"]


@pytest.mark.parametrize("is_running", [True, False])
def test_the_last_output_of_an_ended_container_is_complete_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_running: bool
) -> None:
    pieces = timed(stored(("no database", False)))
    written_ns = logs.nanoseconds("2026-01-01T00:00:00.000000001Z")
    monkeypatch.setattr(logs, "time", SimpleNamespace(time_ns=lambda: written_ns + 1))
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"GET /containers/{id}/json"] = 200, {"State": {"Running": is_running}}
        engine.answers[f"GET /containers/{id}/logs"] = 200, framed(pieces)
        assert [line.text for line in runtime.logs(id, 0, None)] == ([] if is_running else ["no database"])


def test_a_long_line_of_a_terminal_is_one_line(tmp_path: Path) -> None:
    content = b"".join(piece for _, piece in timed(stored("short", LONG, "2026-01-01T00:00:00.1Z is a time")))
    expected = ["short", LONG, "2026-01-01T00:00:00.1Z is a time"]
    assert read(tmp_path, content.replace(b"\n", b"\r\n"), [], None) == expected


@pytest.mark.slow
@pytest.mark.parametrize("newer", [0, 127, 128, 129, 8_500])
def test_all_lines_after_a_time_are_read(tmp_path: Path, newer: int) -> None:
    lines = [str(number) for number in range(9_000)]
    since_ns = logs.nanoseconds("2026-01-01T00:00:00Z") + len(lines) - newer
    assert read(tmp_path, None, timed(stored(*lines)), None, since_ns) == lines[len(lines) - newer :]


GAP = "some lines before 2026-01-01T00:00:00Z are missing"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("damaged", "since", "tail", "shown", "omitted"),
    [
        (3, 0, ALL_LINES, "12456", [GAP]),
        (3, 0, 4, "2456", [GAP]),
        (3, 2, ALL_LINES, "456", [GAP]),
        (1, 0, ALL_LINES, "23456", [GAP]),
        (6, 0, ALL_LINES, "12345", ["its last lines are missing"]),
        (3, 0, 2, "56", []),
        (3, 4, ALL_LINES, "56", []),
    ],
)
def test_a_damaged_line_hides_no_later_ones_and_is_reported(tmp_path, damaged, since, tail, shown, omitted) -> None:
    pieces = timed(stored(*"123456"))
    since_ns = logs.nanoseconds("2026-01-01T00:00:00Z") + since

    def answer(asked: Asked) -> tuple[int, bytes]:
        count = asked.query["tail"]
        selected = pieces if count == "all" else pieces[-int(count) :]
        return 200, framed(list(takewhile(lambda piece: piece != pieces[damaged - 1], selected)))

    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, "running")
        engine.answers["GET .*/logs"] = answer
        asked = ReadOutput(ref=1, reply_to="", cluster="0", service="shop_web", since_ns=since_ns, tail=tail)
        page = runtime.begin_reading(1, asked, OutputSources(present=runtime.list_replicas()))
        quoted = runtime.logs(id, since_ns, tail)

    assert [line["text"] for line in page["lines"]] == [line.text for line in quoted] == list(shown)
    assert [omission.partition("; ")[2] for omission in page["omitted"]] == omitted


@pytest.mark.parametrize(("driver", "is_searched"), [("json-file", True), ("local", False), ("journald", False)])
def test_only_json_files_are_searched_for_damage(driver: str, is_searched: bool) -> None:
    assert can_search_log({"HostConfig": {"LogConfig": {"Type": driver}}}) == is_searched
