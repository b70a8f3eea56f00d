"""A plugin of pytest that lists the tests that have passed in a file, and leaves them out of the next run.

The tests of a file with the marker `story` continue each other. They end at their first failure, and are only left out
once all of them have passed.
"""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--passed", type=Path, metavar="FILE", help="leave out the tests in this list, and add to it")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Stories())
    if config.option.passed:
        config.pluginmanager.register(PassedTests(config))


def file_of(test_id: str) -> str:
    return test_id.partition("::")[0]


class Stories:
    def __init__(self) -> None:
        self._failed_files: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self._failed_files.add(file_of(report.nodeid))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if item.get_closest_marker("story") and file_of(item.nodeid) in self._failed_files:
            pytest.skip("an earlier test of this story has failed")


class PassedTests:
    def __init__(self, config: pytest.Config) -> None:
        self._file = config.invocation_params.dir / config.option.passed
        self._earlier = set(self._file.read_text("utf-8").splitlines()) if self._file.exists() else set()
        self._is_worker = hasattr(config, "workerinput")  # The main process of xdist gets the reports of all.
        self._awaiting_teardown: set[str] = set()

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item], config: pytest.Config) -> None:
        due = {item.nodeid for item in items} - self._earlier
        open_files = set(map(file_of, due))
        chapters = [item.nodeid for item in items if item.get_closest_marker("story")]
        due |= {chapter for chapter in chapters if file_of(chapter) in open_files}
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in due])
        items[:] = [item for item in items if item.nodeid in due]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed and not self._is_worker:
            self._save_failure(report)
        if self._is_worker or not report.passed:
            return
        if report.when == "call":
            self._awaiting_teardown.add(report.nodeid)
        elif report.when == "teardown" and report.nodeid in self._awaiting_teardown:
            with self._file.open("a", encoding="utf-8") as file:
                file.write(f"{report.nodeid}\n")

    def _save_failure(self, report: pytest.TestReport) -> None:
        """pytest only explains failures at its end, which may be an hour away, or never come."""
        with self._file.with_suffix(".failures").open("a", encoding="utf-8") as file:
            file.write(f"== {report.nodeid} ({report.when})\n{report.longreprtext}\n\n")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._earlier and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
