"""`on_change` tells the program each change once and in order, whatever happens to members, and delays nobody."""

import json
import re
import shutil
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from raftyard.actors import Change, Live, RaftConfig, Replicated, System, Virtual
from raftyard.actors.replicated import change_reports

pytestmark = pytest.mark.slow


class Words:
    def __init__(self) -> None:
        self.words: list[str] = []

    def apply(self, word: str) -> int:
        if not word:
            raise ValueError("no word")
        self.words.append(word)
        return len(self.words)

    def read(self, query: object) -> list[str]:
        return self.words

    def snapshot(self) -> bytes:
        return json.dumps(self.words).encode()

    def restore(self, data: bytes) -> None:
        self.words = json.loads(data)


class Copy(Words):
    """Kept by a program from what it is told."""

    def __init__(self) -> None:
        super().__init__()
        self.changes: list[Change] = []

    def __call__(self, change: Change) -> None:
        self.changes.append(change)
        if change.snapshot is not None:
            self.restore(change.snapshot)
        elif change.error is None:
            self.apply(change.command)


@pytest.mark.parametrize("clock", [Virtual, Live])
def test_a_program_has_the_same_state_from_its_reports(tmp_path: Path, clock: type[System]) -> None:
    expected: list[str] = []
    for life in range(2):
        copy = Copy()
        options: dict[str, Any] = {"raft": RaftConfig(snapshot_entries=5, keep_entries=1), "on_change": copy}
        with clock(seed=1) as system, Replicated(system, "w", Words, data=tmp_path, **options) as group:
            for number in range(12):
                expected.append(f"{life}.{number}")
                group.call(expected[-1])
                if number == 6:
                    group.crash(group.leader())
        assert copy.words == expected
        indexes = [change.index for change in copy.changes]
        assert indexes == sorted(set(indexes))
        told = [change.command for change in copy.changes if change.snapshot is None]
        if life == 0:
            assert told == expected, "a member that restarts applies them again, and they are not told again"
        else:
            assert copy.changes[0].snapshot is not None
            assert told[-12:] == expected[-12:]


def test_the_documented_way_handles_changes_once_though_a_killed_program_gets_them_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    page = (Path(__file__).parents[3] / "docs/state-machine-api.md").read_text(encoding="utf-8")
    block = next(block for block in re.findall(r"```python\n(.*?)```", page, re.DOTALL) if "HANDLED" in block)
    documented: dict[str, Any] = {"__name__": "documentation"}
    exec(block, documented)
    monkeypatch.chdir(tmp_path)
    told: list[Any] = []

    def on_change(change: Change) -> None:
        told.append(change.command)
        documented["on_change"](change)

    with Virtual(seed=1) as system, Replicated(system, "w", Words, data="first", on_change=on_change) as group:
        group.call("a")
        group.call("b")
        shutil.copytree("first", "second")  # what a program that is killed now leaves
    with Virtual(seed=2) as system, Replicated(system, "w", Words, data="second", on_change=on_change) as group:
        group.call("c")
    assert told == ["a", "b", "a", "b", "c"]
    assert capsys.readouterr().out == "new order: a\nnew order: b\nnew order: c\n"


def test_exceptions_of_apply_are_reported_and_those_of_the_callback_are_only_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    told: list[Any] = []

    def on_change(change: Change) -> None:
        told.append(change.error and change.error.kind)
        raise RuntimeError("not my day")

    with Virtual(seed=1) as system, Replicated(system, "w", Words, on_change=on_change) as group:
        group.call("a")
        with pytest.raises(Exception, match="no word"):
            group.call("")
        assert group.call("b") == 2
    assert told == [None, "ValueError", None]
    assert sum("a callback raised an exception callback=on_change w" in line for line in caplog.messages) == 3


def test_a_callback_that_blocks_delays_nobody_and_gets_a_snapshot_instead(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_reports, "WAITING_LIMIT", 5)
    copy, may_go_on, is_done = Copy(), Event(), Event()
    read: list[list[str]] = []

    def on_change(change: Change) -> None:
        may_go_on.wait(30)
        copy(change)
        read.append(group.read())  # It may ask the group.
        if copy.words == words:
            is_done.set()

    words = [str(number) for number in range(20)]
    with Live(seed=1) as system, Replicated(system, "w", Words, on_change=on_change) as group:
        assert [group.call(word) for word in words] == list(range(1, 21))
        may_go_on.set()
        assert is_done.wait(30)
    assert read == [words] * len(copy.changes)
    assert len(copy.changes) < 10
