"""The output of a process, which writes while it is read."""

import errno
from pathlib import Path

import pytest

from raftyard.actors.runtimes.processes.logs import ProcessLog
from raftyard.actors.state.specs.containers import Logging


def test_a_line_that_is_written_during_a_read_is_returned_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, log = tmp_path / "log", ProcessLog(tmp_path, Logging())
    file.write_text("one\n")
    mark = log._mark

    def mark_and_write() -> None:
        mark()
        file.write_text("one\ntwo\n")

    with monkeypatch.context() as patch:
        patch.setattr(log, "_mark", mark_and_write)
        first = log.lines()

    assert [line.text for line in (*first, *log.lines(first[-1].time_ns))] == ["one", "two"]


def test_a_long_line_is_returned_whole_with_the_lines_before_it(tmp_path: Path) -> None:
    lines = ["first", "x" * 3_000_000, "last"]
    (tmp_path / "log").write_text("\n".join([*lines, ""]))

    assert [line.text for line in ProcessLog(tmp_path, Logging()).lines(tail=1_000)] == lines


@pytest.mark.slow
def test_a_line_that_is_too_long_says_that_it_is_cut(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("x" * 9_000_000 + "\nlast\n")

    cut, last = ProcessLog(tmp_path, Logging()).lines(tail=10)

    assert (cut.text[:42], last.text) == ("[the beginning of this line is omitted] xx", "last")


def test_output_can_be_read_while_the_disk_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse() -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    log = ProcessLog(tmp_path, Logging())
    (tmp_path / "log").write_text("the disk is full\n")
    monkeypatch.setattr(log, "_mark", refuse)
    log.mark()

    assert [line.text for line in log.lines()] == ["the disk is full"]
