"""The output of ended replicas on the disk of their host."""

import gzip
import random
import sqlite3
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from raftyard.actors.messages import ReadOutput
from raftyard.actors.messages.replicas import OutputPage
from raftyard.actors.runtimes.interface import ObservedReplica, OutputLine, OutputSources, ReplicaKey
from raftyard.actors.runtimes.output_reading import OutputReadings
from raftyard.actors.runtimes.output_store import OutputLimits, OutputStore

DAY_NS = 86_400 * 10**9


class Disk:
    """A store whose clock is set by the test."""

    def __init__(self, folder: Path, **limits: int) -> None:
        self.file = folder / "output.sqlite"
        self.now_ns = 100 * DAY_NS
        self.store = self.opened(**limits)

    def opened(self, **limits: int) -> OutputStore:
        return OutputStore(self.file, OutputLimits(**limits), lambda: self.now_ns)

    def end(self, task: int, *texts: str, slot: int = 1, service: str = "web", stack: str = "") -> None:
        seen = ObservedReplica(
            id=f"c{task}",
            key=ReplicaKey("home", "0", task),
            kind="process",
            state="ended",
            digest="",
            service=service,
            slot=slot,
            stack=stack,
            version=task + 10,
        )
        self.now_ns += 1
        self.store.keep(seen, tuple([OutputLine(time_ns=self.now_ns, text=text) for text in texts]))

    def read(self, there: tuple[int, ...] = (), **asked: Any) -> OutputPage:
        """Read a page. The tasks `there` still run, and have the stored lines in their own logs."""
        fields = {"cluster": "0", "with_ended": True} | ({} if "task" in asked else {"service": "web"}) | asked
        question = ReadOutput(ref=1, reply_to="", **fields)
        runs = {str(run.task): run for run in self.store.find(question) if run.task in there}
        sources = OutputSources(present=tuple(replace(run.replica, id=id, state="running") for id, run in runs.items()))
        return OutputReadings(self.store).begin(1, question, sources, lambda id, *_: [self.store.read_lines(runs[id])])

    def texts(self, there: tuple[int, ...] = (), **asked: Any) -> dict[int, list[str]]:
        page = self.read(there, **asked)
        tasks = sorted([task for _, task in page["ended"]], reverse=True)
        return {task: [line["text"] for line in page["lines"] if line["task"] == task] for task in tasks}


@pytest.fixture
def disk(tmp_path: Path) -> Disk:
    return Disk(tmp_path)


def test_the_version_of_a_replica_is_stored_with_its_output(disk: Disk) -> None:
    disk.end(1, "a")
    disk.store = disk.opened()

    assert [line["version"] for line in disk.read()["lines"]] == [11]


def test_output_is_found_by_service_task_slot_stack_and_time(disk: Disk) -> None:
    disk.end(1, "a", slot=1, stack="shop")
    before_ns = disk.now_ns
    disk.end(2, "b", "c", slot=2)
    disk.end(3, "d", service="api")
    assert disk.texts() == {2: ["b", "c"], 1: ["a"]}
    assert disk.texts(task=3) == {3: ["d"]}
    assert disk.texts(slot=2, tail=1) == {2: ["c"]}
    assert disk.texts(stacks=("shop", "'")) == {1: ["a"]}
    assert disk.texts(since_ns=before_ns) == {2: ["b", "c"]}
    assert disk.texts(cluster="1") == disk.texts(service="%") == {}


def test_text_is_found_whatever_its_case_before_the_last_lines_are_counted(disk: Disk) -> None:
    disk.end(1, "Error: ÄPFEL", "error (2", "fine")
    assert disk.texts(search="ERROR", tail=1) == {1: ["error (2"]}
    assert disk.texts(search="äpfel") == {1: ["Error: ÄPFEL"]}
    assert disk.texts(search="(2") == {1: ["error (2"]}
    assert disk.texts(search="nothing") == {1: []}


@pytest.mark.parametrize("text", ['say "no"', "C:\\new", "a/b", "tab\there", "\x1b[31mred", "[x]", "~", "ß", "a b"])
def test_any_text_is_found(disk: Disk, text: str) -> None:
    disk.end(1, "before", f"<{text}>")
    assert disk.texts(search=text) == {1: [f"<{text}>"]}


def test_the_previous_replica_of_a_slot_is_the_last_one_that_is_gone(disk: Disk) -> None:
    for task, slot in ((1, 1), (2, 2), (3, 1), (4, 1)):
        disk.end(task, f"end {task}", slot=slot)
    assert disk.texts(is_previous=True) == {4: ["end 4"], 2: ["end 2"]}
    assert disk.texts(there=(4,), is_previous=True) == {3: ["end 3"], 2: ["end 2"]}


def test_a_replica_that_was_stored_before_a_crash_is_stored_once(disk: Disk) -> None:
    disk.end(1, "a")
    disk.store = disk.opened()
    disk.end(1, "a", "b")
    assert disk.texts() == {1: ["a", "b"]}
    assert disk.texts(there=(1,)) == {1: ["a", "b"]}


def test_output_is_deleted_after_its_time(disk: Disk) -> None:
    disk.end(1, "old")
    disk.now_ns += 6 * DAY_NS
    disk.end(2, "new")
    assert list(disk.texts()) == [2, 1]
    disk.now_ns += DAY_NS
    assert list(disk.texts()) == [2]
    disk.end(3, "newest")
    with sqlite3.connect(disk.file) as database:
        assert database.execute("SELECT task FROM output ORDER BY task").fetchall() == [(2,), (3,)]
    database.close()


@pytest.mark.slow
def test_ten_times_the_limit_leaves_the_newest_output(tmp_path: Path) -> None:
    disk, chance = Disk(tmp_path, total_mib=1), random.Random(1)
    for task in range(1, 201):
        disk.end(task, *[chance.randbytes(500).hex() for _ in range(100)])
    left = list(disk.texts(tail=1))
    assert left == list(range(200, 200 - len(left), -1)) and 10 < len(left) < 30
    assert sum(file.stat().st_size for file in tmp_path.glob("output*") if "-" not in file.name) <= 1.1 * 2**20


def test_of_a_long_output_the_end_is_stored(tmp_path: Path) -> None:
    disk = Disk(tmp_path, replica_mib=1)
    disk.end(1, "first", "x" * 600_000, "y" * 600_000, "last")
    assert [text[:5] for text in disk.texts()[1]] == ["yyyyy", "last"]
    assert set(disk.read(search="first")["omitted"]) == {"only the last lines of ended replicas of web are stored"}
    assert not disk.read(tail=1)["omitted"]


def test_each_engine_of_a_host_finds_only_its_own_output(disk: Disk) -> None:
    disk.end(1, "a")
    asked = ReadOutput(ref=1, reply_to="", cluster="0", service="web")
    [run] = disk.store.find(asked, "process")
    disk.store.keep(run.replica, disk.store.read_lines(run), "container")
    assert (disk.store.find(asked, "container"), disk.store.find(asked, "process")) == ([run], [])


def test_damaged_output_is_left_out(disk: Disk) -> None:
    for task in (1, 2):
        disk.end(task, "text")
    with sqlite3.connect(disk.file) as database:
        database.execute("UPDATE output SET lines = x'00' WHERE task = 1")
    database.close()
    assert disk.texts() == {2: ["text"], 1: []}
    assert disk.read()["omitted"] == ["the stored log of an ended web.1 cannot be read"]


@pytest.mark.parametrize("damage", [b"", b"no database" * 1_000])
def test_a_damaged_file_is_replaced_and_stays_beside_the_new_one(disk: Disk, damage: bytes) -> None:
    disk.file.write_bytes(damage)
    assert disk.texts() == {}
    disk.end(1, "a")
    disk.end(2, "b")
    assert 2 in disk.texts()
    if damage:
        assert disk.file.with_name("output.sqlite.damaged").read_bytes() == damage


def test_a_disk_that_cannot_be_written_loses_no_removal(tmp_path: Path) -> None:
    disk = Disk(tmp_path / "missing")
    disk.end(1, "a")
    assert disk.texts() == {}


def test_nothing_is_stored_for_no_days_and_only_the_owner_reads_the_rest(tmp_path: Path) -> None:
    disk = Disk(tmp_path, days=0)
    disk.end(1, "a")
    assert not disk.file.exists()
    disk.store = disk.opened()
    disk.end(1, "a")
    assert {file.stat().st_mode & 0o777 for file in tmp_path.iterdir()} == {0o600}


def test_a_file_of_version_0_6_keeps_its_numbers_cuts_and_engines(tmp_path: Path) -> None:
    disk = Disk(tmp_path)
    disk.file.write_bytes(gzip.decompress(Path(__file__).with_name("recorded_output.sqlite.gz").read_bytes()))
    asked = ReadOutput(ref=1, reply_to="", cluster="0", service="web")

    [run] = disk.store.find(asked, "container")

    assert (run.replica.version, run.replica.number, run.is_cut) == (7, 3, True)
    assert [line.text for line in disk.store.read_lines(run)] == ["tick"] * 10_000
    assert disk.store.find(asked, "process") == []
