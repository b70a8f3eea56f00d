"""If the program is killed while it starts a job, the next one completes it, and it runs only once."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from adoption_case import job
from engine_case import wanted
from project_paths import HARNESSES
from waiting import until

from raftyard.actors.replicas.engine.reconcile import reconcile
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineConflict, Runtime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.values.task_states import TaskState

pytestmark = pytest.mark.engines

KILLED = """
import os, signal, sys, threading, time
from pathlib import Path
from adoption_case import job, opened
from raftyard.actors.runtimes.containers import runtime as docker
from raftyard.actors.runtimes.processes import runtime as processes

def killed_at(owner, name, when):
    whole = getattr(owner, name)
    def broken(*arguments, **options):
        if when == "during":  # the engine finishes or abandons what a dead client asked for
            threading.Thread(target=whole, args=arguments, kwargs=options).start()
            time.sleep(0.05)
        elif when == "after":
            whole(*arguments, **options)
        os.kill(os.getpid(), signal.SIGKILL)
    setattr(owner, name, broken)

engine, folder, owner, name, when = sys.argv[1:]
killed_at(eval(owner), name, when)
opened(engine, Path(folder)).create(job(engine))
"""
PROCESS = [
    ("processes", "place_files", "before"),
    ("Path", "rename", "before"),
    ("Path", "rename", "after"),
    ("processes.subprocess", "Popen", "before"),
    ("processes.subprocess", "Popen", "after"),
]
CONTAINER = [
    ("docker.DockerRuntime", "_complete", "before"),
    ("docker.DockerRuntime", "_complete", "after"),
    ("docker.DockerRuntime", "_start", "during"),
    ("docker.DockerRuntime", "_start", "after"),
]


def runs_once(engine: str, folder: Path, runtime: Runtime, moment: tuple[str, str, str]) -> None:
    environment = os.environ | {"PYTHONPATH": HARNESSES}
    killed = subprocess.run([sys.executable, "-c", KILLED, engine, folder, *moment], env=environment, check=False)
    assert killed.returncode == -signal.SIGKILL
    one = job(engine)

    def is_complete() -> bool:
        calls, states = reconcile({one.key: one}, runtime.list_replicas())
        for call in calls:
            try:
                if call.kind == "create":
                    runtime.create(one)
                else:
                    getattr(runtime, call.kind)(call.id)
            except EngineConflict:
                pass  # The list was older than what the engine had still to do.
        return states[one.key] == TaskState.COMPLETE

    until(is_complete)
    assert len(runtime.list_replicas()) == 1


@pytest.mark.parametrize("moment", PROCESS, ids=" ".join)
def test_a_process_runs_once(processes: ProcessRuntime, tmp_path: Path, moment: tuple[str, str, str]):
    runs_once("", tmp_path, processes, moment)
    assert (tmp_path / "volumes" / "shop_runs" / "runs").read_text() == "ran\n"


@pytest.mark.parametrize("moment", CONTAINER, ids=" ".join)
def test_a_container_runs_once(containers: DockerRuntime, tmp_path: Path, moment: tuple[str, str, str]):
    runs_once(containers._api.url, tmp_path, containers, moment)
    volumes = (Mount(source="runs", target="/data"),)
    reader = wanted(2, "cat", "/data/runs", kind="container", image="busybox:1", volumes=volumes)
    id = containers.create(reader)
    until(lambda: containers.logs(id, 0, None))
    assert [line.text for line in containers.logs(id, 0, None)] == ["ran"]
