"""Raftyard does the same on arm64, under QEMU. `bash .ci/long arm64` installs it there."""

import re
import shutil
import subprocess
import sys
from contextlib import contextmanager

import pytest
from project_paths import ROOT
from waiting import until
from yard_process import RUN, YardProcess

EMULATED = str(ROOT / ".ci/arm64")
CALLS = re.findall(r"^(curl [^|\n]*)", (ROOT / "README.md").read_text("utf-8"), re.MULTILINE)[:3]
MAX_START_S = 600
"""The first start compiles all modules, which is slow under emulation."""

pytestmark = [
    pytest.mark.release("arm64"),
    pytest.mark.skipif(not (ROOT / "build/arm64/root/venv").exists(), reason="`bash .ci/long arm64` prepares it"),
    pytest.mark.timeout(2 * MAX_START_S),
]


@pytest.fixture(autouse=True)
def _run_py(tmp_path):
    """The emulated Python does not see the clone."""
    shutil.copy(RUN, tmp_path)


def output_of(python, folder, *words):
    return subprocess.run([python, *words], cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout


@contextmanager
def serving(python, folder, **environment):
    yard = YardProcess(folder, program=folder / "run.py", python=python, **environment)
    try:
        yard.wait_for_line("leads cluster 0", MAX_START_S)
        yield yard
    finally:
        print(yard.stop()[1])


def running_replicas(yard):
    services = yard.get("/clusters/0/services").body.get("results", ())
    return {service["name"]: service["running"] for service in services}


def test_the_emulated_machine_is_an_arm64(tmp_path):
    assert output_of(EMULATED, tmp_path, "-c", "import platform; print(platform.machine())") == "aarch64\n"


def test_the_server_answers_the_calls_of_the_readme(tmp_path):
    with serving(EMULATED, tmp_path) as yard:
        assert [yard.curl(call).status < 300 for call in CALLS] == [True, True, True]
        until(lambda: running_replicas(yard) == {"id-5": 25})


def test_data_from_this_machine_opens(tmp_path):
    with serving(sys.executable, tmp_path) as yard:
        yard.curl(CALLS[0])
        until(lambda: running_replicas(yard) == {"id-5": 25})
    with serving(EMULATED, tmp_path, PORT=str(yard.base)) as yard:
        until(lambda: running_replicas(yard) == {"id-5": 25})


@pytest.mark.parametrize("story", ["lossy-network", "power-loss", "autoscaling", "copy-takes-over"])
def test_a_scenario_has_the_same_digest(tmp_path, story):
    command = ("run.py", "scenario", "run", story, "--seed", "7")
    here, there = (
        re.findall(r"sha256:\w+", output_of(python, tmp_path, *command)) for python in (sys.executable, EMULATED)
    )
    assert here and there == here
