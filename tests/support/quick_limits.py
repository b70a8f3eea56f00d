"""Keeps the quick tests quick. The limits count work, because times differ between machines."""

import os
import re
import subprocess
from collections import Counter
from collections.abc import Generator
from typing import Any

import pytest
from tiers import is_quick_run, stage_of

from raftyard.actors.system import Virtual

EACH = {"messages": 25_000, "programs": 15, "servers": 1}
TOGETHER = {"messages": 350_000, "programs": 80, "servers": 1}
"""What a quick test may do, and all of them together. Messages are those in virtual time."""
SERVER = re.compile(r"\brun\.py\b|raftyard\W+(serve|init|join)\b")
EVERYTHING = ".venv/bin/pip install -e '.[test-all]' && .venv/bin/pytest --all"


def excess(work: Counter[str], limits: dict[str, int]) -> str:
    """The limits that are exceeded, if any."""
    return ", ".join(f"{work[kind]:,} {kind} (limit: {most:,})" for kind, most in limits.items() if work[kind] > most)


class QuickLimits:
    """A plugin of pytest."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._cells: list[Any] = []
        self._programs: list[str] = []
        self._work: dict[str, Counter[str]] = {}
        make_context, start = Virtual._make_context, subprocess.Popen.__init__

        def note_actor(system: Virtual, cell: Any) -> Any:
            self._cells.append(cell)
            return make_context(system, cell)

        def note_program(process: Any, args: Any, *more: Any, **options: Any) -> None:
            self._programs.append(str(args))
            start(process, args, *more, **options)

        self._counting = {(Virtual, "_make_context"): note_actor, (subprocess.Popen, "__init__"): note_program}

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """A quick test is counted together with the fixtures that it sets up. The limits are for the usual seeds."""
        with pytest.MonkeyPatch.context() as patch:
            if stage_of(item) == "quick" and "RAFTYARD_SEED" not in os.environ:
                for (owner, name), counting in self._counting.items():
                    patch.setattr(owner, name, counting)
            try:
                return (yield)
            finally:
                self._cells.clear()
                self._programs.clear()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None]:
        yield
        work = Counter(
            messages=sum(cell.handled for cell in dict.fromkeys(self._cells)),
            programs=len(self._programs),
            servers=sum(bool(SERVER.search(command)) for command in self._programs),
        )
        item.user_properties.append(("work", dict(+work)))
        if too_much := excess(work, EACH):
            pytest.fail(f"too much for a quick test: {too_much}. Add @pytest.mark.slow", pytrace=False)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if work := dict(report.user_properties).get("work"):
            self._work[report.nodeid] = Counter(work)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._too_much() and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if too_much := self._too_much():
            terminalreporter.write_line(f"The quick tests have too much work: {too_much}. Mark some as slow:", red=True)
            for kind in TOGETHER:
                costs = Counter({test: work[kind] for test, work in self._work.items() if work[kind]})
                for test, count in costs.most_common(5):
                    terminalreporter.write_line(f"  {count:,} {kind}: {test}")
        if is_quick_run(self._config):
            terminalreporter.write_line(f"These were the quick tests. To include the slow ones: {EVERYTHING}")

    def _too_much(self) -> str:
        return excess(sum(self._work.values(), Counter()), TOGETHER)
