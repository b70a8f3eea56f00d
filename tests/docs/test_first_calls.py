"""The calls of the README, and those for the original's open tasks, show what the pages say."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from waiting import until
from yard_process import ROOT, YardProcess

from raftyard.cli import main

pytestmark = pytest.mark.slow

CALLS = re.findall(r"^curl .*", (ROOT / "README.md").read_text("utf-8"), re.MULTILINE)
TASKS = re.findall(r"\| `((?:curl|raftyard) [^`]*)` \|", (ROOT / "docs/original.md").read_text("utf-8"))


@pytest.fixture
def yard(tmp_path: Path) -> Iterator[YardProcess]:
    running = YardProcess(tmp_path)
    try:
        running.wait_for_line("leads cluster 0")
        yield running
    finally:
        running.stop()


def list_events(command: str, kinds: str) -> list[tuple[str, str]]:
    """Run a scenario, and return the events of these kinds, each with the word that follows its node."""
    ran = CliRunner().invoke(main, command.split()[1:])
    assert ran.exit_code == 0, ran.output
    return re.findall(rf"^ +[\d.]+ s  ({kinds}) +\S+ +(?:term=\d+ )?(call=\w+|term=\d+)", ran.output, re.MULTILINE)


def test_the_calls_of_the_readme_print_a_few_short_lines_and_move_the_replicas_of_node_3(yard: YardProcess) -> None:
    submit, show_formatted, transfer, cut = CALLS
    show, pipe = show_formatted.split(" | ")
    assert len(repr(yard.curl(submit))) < 130
    call = until(lambda: body if (body := yard.curl(show).body)["status"] == "executed" else None)
    assert list(call["load_distribution"].values()) == [5] * 5
    assert pipe == "python3 -m json.tool"
    assert len(json.dumps(call, indent=4).splitlines()) < 24
    for _ in range(2):  # It may be the leader already.
        assert yard.curl(transfer).body["leader"] == f"localhost:{yard.base + 2}"
    assert yard.curl(cut).body[f"localhost:{yard.base + 2}"] == 0

    def count_replicas() -> dict[str, int]:
        [service] = yard.get("/clusters/0/stats").body["services"]
        return service["load_distribution"]

    until(lambda: sum(count for node, count in count_replicas().items() if node != "node_3") == 25)


def test_the_calls_show_placement_log_entries_and_a_nested_cluster(yard: YardProcess) -> None:
    placement, _, _, log, nesting = TASKS
    assert list(yard.curl(placement).body["load_distribution"].values()) == [1] * 5
    until(lambda: "ExecuteCall" in [entry["type"] for entry in yard.curl(log).body["log"]])
    assert yard.curl(nesting).body["cluster"] == {"id": "0.inner"}
    until(lambda: yard.get("/clusters/0.inner").body.get("leader"))
    assert yard.get("/clusters/0.inner/hosts").body["results"] == []


def test_the_first_of_two_leaders_steps_down() -> None:
    assert list_events(TASKS[1], "leader-elected|leader-stepped-down") == [
        ("leader-elected", "term=1"),
        ("leader-elected", "term=2"),
        ("leader-stepped-down", "term=1"),
    ]


def test_waiting_calls_are_executed_in_order() -> None:
    events = list_events(TASKS[2], "call-submitted|call-executed")
    assert [kind for kind, _ in events] == ["call-submitted"] * 3 + ["call-executed"] * 3
    assert [call for _, call in events[:3]] == [call for _, call in events[3:]]
