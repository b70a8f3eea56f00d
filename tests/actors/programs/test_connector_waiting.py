"""A connector sleeps until something changes, or is due."""

import subprocess
import sys
from pathlib import Path
from queue import SimpleQueue
from threading import Barrier
from types import SimpleNamespace

import pytest
from connector_replicas import hear_report
from yard_process import ROOT

from raftyard.actors.programs.connector import others
from raftyard.actors.programs.connector.workers import Workers

WATCH = """
import os, sys, threading
from connector.folder_changes import watch
folder, changed = sys.argv[1], threading.Event()
os.mkdir(f"{folder}/watched")
open(f"{folder}/new", "w").close()
watch(f"{folder}/watched", changed.set)
os.replace(f"{folder}/new", f"{folder}/watched/wanted.json")
sys.exit(not changed.wait(30))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="connectors only run on Linux")
def test_a_replaced_file_wakes_it(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-S", "-c", WATCH, str(tmp_path)], cwd=ROOT / "actors/programs", check=True)


def test_it_wakes_when_a_host_becomes_late_silent_or_gone_and_when_it_returns(monkeypatch: pytest.MonkeyPatch) -> None:
    def at(seconds: float) -> others.Others:
        monkeypatch.setattr(others, "time", SimpleNamespace(monotonic=lambda: seconds))
        return hosts

    hosts = others.Others()
    hear_report(at(0.0), 2)
    assert [at(seconds).changes_s() for seconds in (0.0, 2.0, 5.0, 11.0)] == [1.6, 4.0, 10.0, float("inf")]
    for seconds, is_news in ((0.5, False), (3.0, True)):
        hosts.news.clear()
        hear_report(at(seconds), 2)
        assert hosts.news.is_set() == is_news


def test_requests_are_answered_side_by_side_and_one_that_fails_ends_no_thread() -> None:
    workers, both, done = Workers(2), Barrier(2, timeout=30), SimpleQueue[int]()
    workers.run(lambda: 1 / 0)
    for _ in range(2):
        workers.run(lambda: done.put(both.wait()))
    assert {done.get(timeout=30) for _ in range(2)} == {0, 1}
