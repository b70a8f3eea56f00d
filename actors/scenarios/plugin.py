"""A pytest plugin: files that end in `.scenario.yaml` are tests, and the fixture `cluster` provides a cluster.

    def test_the_service_survives(cluster):
        cluster.eventually("leader is not None")
        cluster.submit({"container": {"name": "web", "replicas": 10}}, within="5s")
        with cluster.isolate("leader"):
            cluster.wait("5s")  # Until the cluster has noticed the fault, every check would see the old state.
            cluster.expect(replicas={"web": 10})

`--scenario-seeds N` runs every file, and every test with the fixture, with N seeds (starting at `--scenario-seed`). If
a `sometimes` condition holds with none of these seeds, the test that finishes last reports an error. An actor that
crashes fails the test, unless the test has the marker `expect_crash` or catches the exception itself. A wait that
virtual time refuses also fails the test, even if the program catches the exception. The plugin is part of every pytest
run where Raftyard is installed, so it imports nothing before it is needed.
"""

# Types are checked where pytest is not installed, too.
# mypy: disable-error-code="import-not-found,misc,untyped-decorator"

import re
import warnings
from collections import Counter
from collections.abc import Generator, Iterator
from pathlib import Path
from types import LazyImportType
from typing import Any
lazy from traceback import format_exception, walk_tb

import pytest

from ..crashes import collectors
from . import _sometimes_collectors
lazy from . import play, read_scenario_file
lazy from .document import WrongScenario
lazy from .reports.seed_tally import SeedTally
lazy from .simulation import Simulation
lazy from .stage import ScenarioFailed
lazy from .summary import event_line, told

_END = ".scenario.yaml"
_FAILED_BY = pytest.StashKey[BaseException]()
_CRASHES = pytest.StashKey[dict[int, tuple[str, BaseException]]]()
_SOMETIMES = pytest.StashKey[dict[str, bool]]()
_MAX_CRASHES_SHOWN = 3


def __dir__() -> list[str]:
    """Hide the lazy names from pytest, which would import them all in its search for hooks and fixtures."""
    return [name for name, value in globals().items() if not isinstance(value, LazyImportType)]


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    """Declare the options. This is the first hook, which precedes the imports of any conftest.py."""
    _keep_bytecode(pluginmanager)
    parser.addini("fail_on_actor_crash", "a Raftyard actor that crashes fails the test", type="bool", default=True)
    group = parser.getgroup("raftyard", "Raftyard scenarios")
    group.addoption(
        "--scenario-seed",
        type=int,
        default=None,
        metavar="SEED",
        help="seed for scenarios and the cluster fixture (default: each file's seed, or 0)",
    )
    group.addoption(
        "--scenario-seeds", type=int, default=1, metavar="N", help="run them with N seeds, as one test each"
    )


def _keep_bytecode(pluginmanager: pytest.PytestPluginManager) -> None:
    """Stop pytest from rewriting the assertions in Raftyard's own modules. Otherwise, pytest recompiles the whole
    package of a plugin, which takes seconds. It has no public way to prevent that."""
    hook = getattr(pluginmanager, "rewrite_hook", None)
    marked: set[str] = getattr(hook, "_must_rewrite", set())
    marked -= {name for name in marked if name.partition(".")[0] == "raftyard"}
    getattr(hook, "_marked_for_rewrite_cache", {}).clear()


def pytest_configure(config: pytest.Config) -> None:
    """Start to collect crashes, and the results of `sometimes`."""
    config.addinivalue_line("markers", "expect_crash(raises=BaseException): Raftyard actors may crash with this error")
    config.stash[_CRASHES] = {}
    if config.getini("fail_on_actor_crash"):
        collectors.append(config.stash[_CRASHES])
        config.add_cleanup(_stop_collecting)
    config.stash[_SOMETIMES] = {}
    _sometimes_collectors.append(config.stash[_SOMETIMES])
    config.add_cleanup(_stop_collecting_sometimes)
    config.pluginmanager.register(_SeedCampaigns(config), "raftyard-seed-campaigns")


def _stop_collecting() -> None:
    collectors.pop()


def _stop_collecting_sometimes() -> None:
    _sometimes_collectors.pop()


def pytest_collect_file(file_path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    """Collect a scenario file as a source of tests."""
    if not file_path.name.endswith(_END):
        return None
    if not (parent.session.isinitpath(file_path) or _is_ours(file_path)):
        warnings.warn(pytest.PytestCollectionWarning(f"{file_path} is not a Raftyard scenario"), stacklevel=1)
        return None
    return ScenarioFile.from_parent(parent, path=file_path)


def _is_ours(path: Path) -> bool:
    """Whether the file looks like a Raftyard scenario, since other tools use the same suffix. A scenario may contain a
    typo, so it need not have all required keys."""
    content = path.read_bytes().replace(b"\0", b"")  # UTF-16 and UTF-32 have these between the letters.
    keys = set(re.findall(rb"""\b(scenario|version|steps|chaos|cluster|always)["']?:""", content))
    return len(keys) >= (2 if b"scenario" in keys else 3)


def _seeds(config: pytest.Config) -> list[int | None]:
    first, many = config.getoption("--scenario-seed"), config.getoption("--scenario-seeds")
    return [first] if many <= 1 else [(first or 0) + number for number in range(many)]


class ScenarioFile(pytest.File):
    """A scenario, with one test for each seed."""

    def collect(self) -> Iterator[pytest.Item]:
        """Yield one test for each seed. The file is only read when a test runs, so an invalid file fails that test with
        its errors."""
        for seed in _seeds(self.config):
            name = self.path.name.removesuffix(_END) + ("" if seed is None else f"[seed-{seed}]")
            yield ScenarioItem.from_parent(self, name=name, seed=seed)


class ScenarioItem(pytest.Item):
    """A scenario with one seed."""

    def __init__(self, *, seed: int | None, **options: Any) -> None:
        super().__init__(**options)
        self.seed = seed

    def runtest(self) -> None:
        """Run the scenario. Its seed and its digest become properties of the test in JUnit XML."""
        outcome = play(read_scenario_file(self.path), seed=self.seed)
        self.user_properties += [("seed", outcome.seed), ("digest", outcome.digest)]
        self.config.stash[_SOMETIMES].update(outcome.sometimes)
        if outcome.failure is not None:
            lines = "\n".join(event_line(event) for event in outcome.events[-200:])
            self.add_report_section("call", "events", lines)
            raise _Failed(told(outcome))
        for warning in outcome.warnings:
            self.warn(pytest.PytestWarning(warning))

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> Any:
        """The report for the user: the result of the run, or the errors in the file, without a traceback."""
        if isinstance(excinfo.value, _Failed | WrongScenario):
            return str(excinfo.value)
        return super().repr_failure(excinfo, style)

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"scenario: {self.name}"


class _Failed(AssertionError):
    """The report of a failed run."""


class _SeedCampaigns:
    """Treats the seeds of each test as a campaign, which fails if a `sometimes` holds with none of them.

    The process that runs a test attaches its results to the last report. They are counted where all reports arrive,
    which under xdist is another process.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._campaigns: dict[str, str] = {}
        """The name of the campaign of each test that has a seed, by node ID."""
        self._variants: Counter[tuple[str, object]] = Counter()
        self._collected: Counter[str] = Counter()
        self._done: Counter[str] = Counter()
        self._passed: Counter[str] = Counter()
        self._failed_tests: set[str] = set()
        self._tallies: dict[str, SeedTally] = {}

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        """Group the tests that only differ in their seed. Tests that `-k` or `--lf` will deselect count, too."""
        parameters = getattr(getattr(item, "callspec", None), "params", {})
        if isinstance(item, ScenarioItem):
            seed = item.seed
        elif "cluster_seed" in parameters:
            seed = parameters["cluster_seed"]
        else:
            return
        name = item.nodeid.removesuffix(item.name) + getattr(item, "originalname", item.name.partition("[seed-")[0])
        # Each seed meets the sets of other parameters in the same order.
        self._variants[name, seed] += 1
        if self._variants[name, seed] > 1:
            name += f" (parameter set {self._variants[name, seed]})"
        self._campaigns[item.nodeid] = name
        self._collected[name] += 1

    # Not `wrapper=True`, which would break every run of a pytest with pluggy 1.0, such as Debian 12's.
    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any]:
        report = (yield).get_result()
        if report.when != "teardown":
            return
        results = self._config.stash[_SOMETIMES]
        if campaign := self._campaigns.get(item.nodeid):
            seeds = max(self._collected[campaign], self._config.getoption("--scenario-seeds"))
            report.raftyard_seed = campaign, seeds, dict(results)
        elif results:
            report.raftyard_seed = item.nodeid, 1, dict(results)
        results.clear()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_logreport(self, report: Any) -> Generator[None]:
        """Count a seed before other plugins see its report, which may become a failure."""
        if report.failed:
            self._failed_tests.add(report.nodeid)
        if hasattr(report, "raftyard_seed") and not hasattr(self._config, "workerinput"):
            self._count_seed(report, *report.raftyard_seed)
        yield

    def _count_seed(self, report: Any, campaign: str, seeds: int, results: dict[str, bool]) -> None:
        self._done[campaign] += 1
        if report.nodeid not in self._failed_tests:
            self._passed[campaign] += 1
        if results and campaign not in self._tallies:
            self._tallies[campaign] = SeedTally(seeds)
        if tally := self._tallies.get(campaign):
            tally.add_seed(results)
            if reason := tally.why_failed(self._passed[campaign]):
                report.outcome = "failed"
                report.longrepr = reason

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if self._tallies:
            terminalreporter.section("sometimes")
        for campaign in sorted(self._tallies):
            for line in self._tallies[campaign].describe(self._done[campaign]):
                terminalreporter.line(f"{campaign}: {line}")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Parametrize the tests that use the `cluster` fixture with every requested seed."""
    if "cluster_seed" in metafunc.fixturenames and metafunc.config.getoption("--scenario-seeds") > 1:
        metafunc.parametrize("cluster_seed", _seeds(metafunc.config), indirect=True)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> None:
    """Fail a phase of a test in which an actor has crashed. Remember how a test failed, for the end of its fixture."""
    if crashes := item.config.stash[_CRASHES]:
        taken = [crash for key in list(crashes) if (crash := crashes.pop(key, None))]
        if call.excinfo is None:
            try:
                _fail_unless_expected(item, taken)
            except pytest.fail.Exception:
                call.excinfo = pytest.ExceptionInfo.from_current()
    if call.when == "call" and call.excinfo is not None:
        item.stash[_FAILED_BY] = call.excinfo.value


def _fail_unless_expected(item: pytest.Item, crashes: list[tuple[str, BaseException]]) -> None:
    expected = tuple(marker.kwargs.get("raises", BaseException) for marker in item.iter_markers("expect_crash"))
    unexpected = [crash for crash in crashes if not (isinstance(crash[1], expected) or _has_reached(item, crash[1]))]
    reports = [
        f"{f'the actor {name!r} crashed' if name else 'a wait was refused'}: {error!r}\n\n"
        + "".join(format_exception(error))
        for name, error in unexpected[:_MAX_CRASHES_SHOWN]
    ]
    if reports:
        pytest.fail("\n".join([*reports, "If this is intended, add @pytest.mark.expect_crash."]), pytrace=False)


def _has_reached(item: pytest.Item, error: BaseException) -> bool:
    """Whether the error has reached the test function itself, rather than being caught by the program under test."""
    name = getattr(item, "originalname", None)
    return any(frame.f_code.co_name == name for frame, _ in walk_tb(error.__traceback__))


@pytest.fixture
def cluster_seed(request: pytest.FixtureRequest) -> int:
    """The seed of the `cluster` fixture."""
    given = getattr(request, "param", None)
    return int(given if given is not None else request.config.getoption("--scenario-seed") or 0)


@pytest.fixture
def cluster(request: pytest.FixtureRequest, cluster_seed: int) -> Iterator[Any]:
    """A `Simulation` with five nodes on the virtual clock. `@pytest.mark.parametrize("cluster", [{"nodes": 3}],
    indirect=True)` changes its arguments. At the end, all properties are checked."""
    options = {"seed": cluster_seed} | dict(getattr(request, "param", {}))
    # Not with record_property, which causes a warning if a JUnit report is written.
    request.node.user_properties.append(("seed", options["seed"]))
    try:
        with Simulation(**options) as started:
            yield started
            # The test has returned, so the warnings of the final checks would point into pytest.
            started.warn = lambda text: request.node.warn(UserWarning(text))
    except ScenarioFailed as error:
        # If the test has already failed with this, it is not reported again.
        if str(request.node.stash.get(_FAILED_BY, None)) != str(error):
            raise
