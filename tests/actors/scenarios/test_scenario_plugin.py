"""The pytest plugin, in a pytest run of its own."""

import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

pytestmark = pytest.mark.release("long-tests")

pytest_plugins = ["pytester"]

PASSES = "scenario: a leader is found\nversion: 1\nseed: 3\nsteps:\n  - eventually: leader is not None\n"
FAILS = "scenario: two leaders\nversion: 1\nsteps:\n  - eventually: {leaders: 2}\n    within: 2s\n"
FIXTURE = """\
import pytest

def test_the_service_survives(cluster):
    cluster.eventually("leader is not None")
    cluster.submit({"container": {"name": "web", "replicas": 10}}, within="5s")
    cluster.isolate("leader", for_="3s")
    cluster.eventually(replicas={"web": 10}, within="5s")

@pytest.mark.parametrize("cluster", [{"nodes": 3}], indirect=True)
def test_of_three(cluster):
    cluster.eventually(nodes=3)
"""


@pytest.fixture
def folder(pytester: pytest.Pytester) -> Path:
    """A folder with nothing in it, where pytest is run in this process."""
    pytester.makeini("[pytest]\n")
    return pytester.path


def test_scenario_files_are_tests_whose_failure_is_their_story(pytester: pytest.Pytester, folder: Path):
    (folder / "one.scenario.yaml").write_text(PASSES)
    (folder / "two.scenario.yaml").write_text(FAILS)
    (folder / "wrong.scenario.yaml").write_text("scenario: x\nversion: 1\nsteps:\n  - heel: all\n")
    (folder / "foreign.scenario.yaml").write_text("name: login\nsteps:\n  - visit: /\n")
    (folder / "plain.yaml").write_text("no scenario")
    ran = pytester.runpytest_inprocess("--scenario-seed", "7", "--junit-xml", "report.xml")
    ran.assert_outcomes(passed=1, failed=2)
    text = ran.stdout.str()
    assert "FAILED  two leaders" in text and "--seed 7" in text
    assert "wrong.scenario.yaml:4:5: unknown word 'heel'; did you mean 'heal'?" in text
    assert "Traceback" not in text and "runtest" not in text
    report = ElementTree.parse(folder / "report.xml")
    assert {p.get("value") for p in report.iterfind(".//property[@name='seed']")} == {"7"}


def test_seeds_by_option_for_files_and_for_the_fixture(pytester: pytest.Pytester, folder: Path):
    (folder / "one.scenario.yaml").write_text(PASSES)
    (folder / "test_mine.py").write_text(FIXTURE)
    pytester.runpytest_inprocess("--scenario-seeds", "2").assert_outcomes(passed=6)


def test_a_promise_that_breaks_in_a_test_is_told_once_and_one_at_its_end_too(pytester: pytest.Pytester, folder: Path):
    begun = '    cluster.eventually("leader is not None")\n    cluster.always("now < 60")\n'
    (folder / "test_mine.py").write_text(
        f"def test_breaks(cluster):\n{begun}    cluster.wait('70s')\n\n"
        f"def test_ends(cluster):\n{begun}    cluster.isolate('leader', for_='70s')\n"
    )
    ran = pytester.runpytest_inprocess()
    ran.assert_outcomes(failed=1, passed=1, errors=1)
    assert ran.stdout.str().count("ERROR at teardown of test_ends") == 1


def test_a_warning_of_the_final_checks_points_to_the_test(pytester: pytest.Pytester, folder: Path):
    (folder / "test_mine.py").write_text(
        "import pytest\n"
        "@pytest.mark.parametrize('cluster', [{'nodes': 1, 'capacity': 1}], indirect=True)\n"
        "def test_too_many(cluster):\n"
        "    cluster.update({'web': {'image': 'nginx', 'replicas': 2}})\n"
    )
    ran = pytester.runpytest_inprocess("-W", "default")
    ran.stdout.fnmatch_lines(["*test_mine.py:2: UserWarning: the update at * has failed: *"])


def run(folder: Path, *words: str) -> str:
    ran = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *words],
        cwd=folder,
        capture_output=True,
        stdin=subprocess.DEVNULL,
        text=True,
    )
    return ran.stdout


@pytest.mark.campaign
def test_the_plugin_works_with_xdist(folder: Path):
    (folder / "one.scenario.yaml").write_text(PASSES)
    (folder / "test_mine.py").write_text(FIXTURE)
    assert "9 passed" in run(folder, "-n2", "--scenario-seeds", "3")


def test_the_plugin_loads_nothing_heavy_where_it_is_not_used(folder: Path):
    (folder / "test_plain.py").write_text(
        "import sys\n\ndef test_light():\n"
        "    assert 'raftyard.actors.scenarios.plugin' in sys.modules\n"
        "    ours = [name for name in sys.modules if name.startswith('raftyard')]\n"
        "    assert len(ours) <= 5, ours\n"
        "    assert not {'numpy', 'pykka', 'msgspec', 'yaml'} & set(sys.modules)\n"
    )
    assert "1 passed" in run(folder)


def test_our_modules_are_not_compiled_again_for_their_assertions(folder: Path):
    (folder / "conftest.py").write_text("import raftyard.actors.units\n")
    (folder / "test_plain.py").write_text(
        "from raftyard.actors import errors, units\n\ndef test_loaders():\n"
        "    assert {type(module.__loader__).__name__ for module in (errors, units)} == {'SourceFileLoader'}\n"
    )
    assert "1 passed" in run(folder)


CRASHES = """\
import logging
import pykka
import pytest
from raftyard.actors import Actor, ActorCrashed, AskInHandler, Live, Probe, Terminated, Virtual

class Fragile(Actor):
    def on_receive(self, message):
        raise ValueError(message)

class Untidy(Actor):
    def on_stop(self):
        raise ValueError("untidy")

class Waiting(pykka.ThreadingActor):
    def wait(self):
        self.actor_ref.ask("anything")

def quietly(wait):
    try:
        wait()
    except Exception:
        pass

@pytest.fixture
def system():
    with Virtual() as system:
        system.spawn(Fragile, "fragile")
        system.spawn(Waiting, "waiting")
        yield system

def crash(system):
    system.send("fragile", "dropped it")
    system.run(1)

def test_fails_in_virtual_time(system):
    crash(system)

def test_fails_in_real_time_without_logs():
    logging.disable()
    try:
        with Live() as system:
            system.spawn(Fragile, "fragile")
            system.send("fragile", "dropped it")
    finally:
        logging.disable(logging.NOTSET)

def test_fails_for_a_future_that_nobody_reads(system):
    system.ref("waiting").proxy().wait()
    system.run(1)

def test_fails_for_a_deadlock_that_the_program_catches(system):
    quietly(system.ref("waiting").proxy().wait().get)

def test_fails_for_a_refusal_that_an_actor_catches(system):
    Probe(system).do(lambda _: quietly(lambda: system.ask("fragile", "asked")))
    system.run(1)

@pytest.mark.expect_crash(raises=KeyError)
def test_fails_with_another_error(system):
    crash(system)

def test_has_an_error_at_its_end(system):
    system.spawn(Untidy, "untidy")

@pytest.mark.xfail(strict=True)
def test_is_known_to_fail(system):
    crash(system)

@pytest.mark.expect_crash
def test_passes_with_the_marker(system):
    crash(system)

@pytest.mark.expect_crash(raises=(KeyError, ValueError))
def test_passes_with_this_error(system):
    crash(system)

def test_passes_if_it_gets_the_error(system):
    with pytest.raises(ActorCrashed):
        system.ask("fragile", "asked")
    with pytest.raises(AskInHandler):
        system.ref("waiting").proxy().wait().get()
    with Virtual(raise_crashes=True) as raising, pytest.raises(ValueError):
        raising.spawn(Fragile, "fragile")
        crash(raising)

def test_passes_with_faults(system):
    system.crash("fragile")
    system.kill("fragile")
"""


def test_an_actor_that_crashes_fails_the_test_unless_it_is_expected(pytester: pytest.Pytester, folder: Path):
    (folder / "test_mine.py").write_text(CRASHES)
    ran = pytester.runpytest_inprocess("--strict-markers")
    ran.assert_outcomes(failed=6, passed=5, errors=1, xfailed=1)
    text = ran.stdout.str()
    assert text.count("FAILED test_mine.py::test_fails_") == 6
    assert "the actor 'fragile' crashed: ValueError('dropped it')" in text and "in on_receive" in text
    unchecked = pytester.runpytest_inprocess("-o", "fail_on_actor_crash=false", "-k", "fails_ and not nobody")
    unchecked.assert_outcomes(passed=5)


SOMETIMES = """\
import pytest

@pytest.mark.parametrize("cluster", [{"nodes": 1}], indirect=True)
@pytest.mark.parametrize("lucky", [1, 99])
def test_luck(cluster, cluster_seed, lucky):
    cluster.sometimes(lambda view: cluster_seed == lucky)
"""


@pytest.mark.parametrize("processes", ["-n0", "-n2"])
def test_a_sometimes_that_holds_with_no_seed_fails_the_session(folder: Path, processes: str):
    (folder / "one.scenario.yaml").write_text(f"{PASSES}  - sometimes: {{leaders: 3}}\n")
    (folder / "test_mine.py").write_text(SOMETIMES)

    shown = run(folder, processes, "--scenario-seeds", "3", "--junit-xml", "report.xml")

    assert "9 passed, 2 errors" in shown
    assert "one.scenario.yaml::one: step 2 (sometimes: {leaders: 3}) held for 0 of 3 seeds" in shown
    assert "test_luck: test_mine.py:6 (sometimes: <lambda>) held for 1 of 3 seeds" in shown
    assert "test_luck (parameter set 2): test_mine.py:6 (sometimes: <lambda>) held for 0 of 3 seeds" in shown
    assert len(ElementTree.parse(folder / "report.xml").findall(".//error")) == 2


@pytest.mark.parametrize("words", [[], ["--scenario-seeds", "3", "-k", "seed-1"]])
def test_a_single_seed_only_reports_a_sometimes(pytester: pytest.Pytester, folder: Path, words: list[str]):
    (folder / "one.scenario.yaml").write_text(f"{PASSES}  - sometimes: {{leaders: 3}}\n")

    ran = pytester.runpytest_inprocess(*words)

    assert ran.ret == 0 and "did not hold with this seed" in ran.stdout.str()
