"""One project that lives the same days under Docker Compose and under Raftyard."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import pytest
from engine_case import engine_socket
from moving_project import MovingProject
from waiting import until
from yard_process import ROOT, free_base

PATIENCE_S = 90


class TwinServer:
    """Raftyard's server, with a data directory. Its `environment` leads commands to it and to Docker."""

    def __init__(self, folder: Path) -> None:
        self.port, self._folder = free_base(), folder
        folder.mkdir()
        self.environment = os.environ | {
            "DOCKER_HOST": engine_socket("docker"),
            "PORT": str(self.port),
            "NODES": "1",
            "TOKEN": "secret",
            "RUNTIME": "container",
        }
        self.start()

    def start(self) -> None:
        with (self._folder / "log").open("ab") as log:
            command = [sys.executable, str(ROOT / "run.py")]
            self._process = subprocess.Popen(command, env=self.environment, cwd=self._folder, stdout=log, stderr=log)
        until(lambda: self._run("stack", "list") == 0, PATIENCE_S)

    def stop(self) -> None:
        """End the server and its programs, such as the proxy, which run in its data directory."""
        self._process.terminate()
        self._process.wait(30)
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if (process / "cwd").readlink().is_relative_to(self._folder / "data"):
                    os.kill(int(process.name), signal.SIGKILL)

    def reboot(self, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Stop and start everything in the order of systemd. `meanwhile` comes before the server's start."""
        self.stop()
        restart_docker("TERM")
        meanwhile()
        self.start()

    def close(self) -> None:
        self.stop()
        self._run("replicas", "remove", str(self._folder / "data"), "--yes")
        print((self._folder / "log").read_text())  # pytest shows it if the test fails.

    def _run(self, *words: str) -> int:
        command = [Path(sys.executable).with_name("raftyard"), *words]
        return subprocess.run(command, env=self.environment, cwd=self._folder, capture_output=True).returncode


class TwinProject(MovingProject):
    """A project that runs under `program`."""

    def __init__(self, program: str, folder: Path, environment: dict[str, str]) -> None:
        super().__init__(folder, environment)
        self.program = program

    def up(self, options: str = "") -> None:
        self.run(f"{self.program} up -d --wait {options}" + (" --yes" if self.program == "raftyard" else ""))

    def try_to(self, command: str) -> str | None:
        """Return the output of a command, or None if it fails."""
        process = self.start(command)
        output = process.communicate()[0].strip()
        return None if process.returncode else output

    def inspect(self, container: str) -> dict:
        return json.loads(self.try_to(f"docker inspect {container}") or "[{}]")[0]


@pytest.fixture
def server(tmp_path: Path) -> Iterator[TwinServer]:
    with closing(TwinServer(tmp_path / "server")) as running:
        yield running


@pytest.fixture
def without_live_restore() -> Iterator[None]:
    restart_docker("TERM")
    yield
    subprocess.run([ROOT / ".ci/engines", "restart", "docker", "TERM"], check=True)


def play(twins: list, *events: Callable) -> None:
    with ThreadPoolExecutor() as both:
        for event in events:
            under_compose, under_raftyard = both.map(event, twins)
            print(f"== {event.__name__}: {under_compose}")
            assert under_raftyard == under_compose, f"{event.__name__}: {under_raftyard}, not {under_compose}"


def restart_docker(how: str) -> None:
    subprocess.run([ROOT / ".ci/engines", "restart", "docker", how, "--live-restore=false"], check=True)
