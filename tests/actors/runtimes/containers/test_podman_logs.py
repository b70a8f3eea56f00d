"""The log files of Podman, as it writes and replaces them."""

import shutil
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.runtimes.containers.logs import podman as podman_logs
from raftyard.actors.runtimes.containers.logs.podman import PodmanLogs

NOW_NS = 2_000_000_000 * 10**9


class Podman:
    """The engine's answer to where the file is, and what it does with the file."""

    is_podman, is_remote = True, False

    def __init__(self, file: Path) -> None:
        self.file = file
        self._count = 0

    def client(self) -> Podman:
        return self

    def __enter__(self) -> SimpleNamespace:
        return SimpleNamespace(inspect_container=lambda _: {"LogPath": str(self.file)})

    def __exit__(self, *_: object) -> None:
        pass

    def write(self, *texts: str, stream: str = "stdout", kind: str = "F", at: int = 0) -> None:
        """Lines that arrived together, or a piece of one with the kind P."""
        self._count += 1
        with self.file.open("a") as opened:
            for text in texts:
                opened.write(f"2026-01-01T00:00:00.{at or self._count:09d}+00:00 {stream} {kind} {text}\n")

    def replace(self) -> None:
        """The file is full."""
        fresh = self.file.with_name("fresh")
        fresh.touch()
        fresh.replace(self.file)


@pytest.fixture
def podman(tmp_path: Path) -> Iterator[Podman]:
    folder = tmp_path / "container"
    folder.mkdir()
    yield Podman(folder / "ctr.log")
    shutil.rmtree(folder, ignore_errors=True)  # This ends the thread that watches it.


def read(logs: PodmanLogs, since_ns: int = 0, tail: int | None = None) -> list[str]:
    assert logs.can_read("1")
    return [line.text for block in logs.read_blocks("1", since_ns, tail, NOW_NS) for line in block]


def test_earlier_output_remains_when_podman_replaces_a_full_file(podman: Podman) -> None:
    logs = PodmanLogs(podman)
    logs.prepare("1")
    podman.write("a", "b")
    podman.replace()
    podman.write("c")
    assert read(logs) == ["a", "b", "c"]
    assert read(logs, tail=2) == ["b", "c"]
    podman.replace()
    podman.write("d")
    assert read(logs) == ["c", "d"]


def is_same(one: Path, other: Path) -> bool:
    """False while one of them is being renamed."""
    try:
        return one.samefile(other)
    except FileNotFoundError:
        return False


@pytest.mark.skipif(sys.platform != "linux", reason="Podman runs on Linux")
def test_a_file_that_is_replaced_while_nobody_looks_remains(podman: Podman) -> None:
    logs = PodmanLogs(podman)
    logs.prepare("1")
    second_name = podman.file.with_name("ctr.log.raftyard")
    for text in ("a", "b", "c"):
        podman.write(text)
        podman.replace()
        while not is_same(second_name, podman.file):
            pass
    podman.write("d")
    assert read(logs) == ["c", "d"]


@pytest.mark.parametrize("block", [7, 1 << 16])
@pytest.mark.parametrize("tail", [None, 1, 2, 3, 4])
def test_a_long_line_is_one_line(podman: Podman, monkeypatch: pytest.MonkeyPatch, block: int, tail: int | None) -> None:
    monkeypatch.setattr(podman_logs, "_BLOCK_BYTES", block)
    podman.write("first")
    podman.write("lo", kind="P")
    podman.write("error", stream="stderr")
    podman.write("ng", kind="P")
    podman.write("")
    podman.write("last", "")
    assert read(PodmanLogs(podman), tail=tail) == ["first", "error", "long", "last", ""][-(tail or 0) :]


def test_lines_of_the_same_time_are_told_apart(podman: Podman) -> None:
    logs = PodmanLogs(podman)
    podman.write("a", "b", "c")
    [lines] = logs.read_blocks("1", 0, None, NOW_NS)
    assert lines is not None
    assert read(logs, since_ns=lines[0].time_ns) == ["b", "c"]
    assert read(logs, since_ns=lines[1].time_ns, tail=5) == ["c"]
    podman.write("d")
    assert read(logs, since_ns=lines[2].time_ns) == ["d"]


def test_a_row_that_is_being_written_is_left_for_later(podman: Podman) -> None:
    podman.write("whole")
    with podman.file.open("a") as opened:
        opened.write("2026-01-01T00:00:00.9+00:00 stdout F par")
    assert read(PodmanLogs(podman)) == ["whole"]


def test_files_that_cannot_be_read_here_are_left_to_the_engine(podman: Podman) -> None:
    podman.file = Path("/nowhere/ctr.log")
    assert not PodmanLogs(podman).can_read("1")


def test_nothing_is_watched_after_the_last_container_was_removed(podman: Podman) -> None:
    before = {*threading.enumerate()}
    logs = PodmanLogs(podman)
    logs.prepare("1")
    watching = {*threading.enumerate()} - before
    shutil.rmtree(podman.file.parent)
    for thread in watching:
        thread.join(30)
    assert [thread.is_alive() for thread in watching] == ([False] if sys.platform == "linux" else [])


def test_a_long_log_is_read_from_the_start_of_its_older_file(podman: Podman) -> None:
    logs, texts = PodmanLogs(podman), [str(number) for number in range(1_500)]
    podman.write(*texts[:700])
    logs.keep("1")
    podman.replace()
    podman.write(*texts[700:])
    assert read(logs) == texts
