"""Docker Swarm as a peer on the same engine: one node, and tasks that are killed at once when they stop."""

import os
import subprocess
import time
from pathlib import Path
from typing import Self

from . import talk
from ._server import SLEEP

RESTART_DELAY_S = 0.1
"""From the end of a replica to its successor: ours after a first end. Swarm's own default is 5 s."""
SCRIPT = Path(__file__).parent.parent / ".ci/engines"


class Swarm:
    """The engine in swarm mode, as a context manager; `is_there` is False where it cannot be."""

    def __init__(self, url: str) -> None:
        self._url = url
        self.is_there = "RAFTYARD_ENGINES" in os.environ
        if not self.is_there:
            talk("Swarm's figures are null: .ci/engines run python -m benchmarks runtimes")

    def __enter__(self) -> Self:
        if self.is_there:
            # Docker refuses swarm mode together with --live-restore.
            self._restart("--live-restore=false")
            self._docker("swarm", "init", "--advertise-addr", "127.0.0.1", "--listen-addr", "127.0.0.1:2377")
        return self

    def __exit__(self, *_: object) -> None:
        if self.is_there:
            self._docker("swarm", "leave", "--force")
            self._restart()

    def start_s(self, replicas: int) -> float:
        """Until so many tasks of a new service run. They are removed again."""
        begin = time.monotonic()
        self._create("many", ("--replicas", str(replicas)), SLEEP)
        while self._states("many").count("Running") < replicas:
            time.sleep(0.05)
        took_s = time.monotonic() - begin
        self._docker("service", "rm", "many")
        while self._docker("ps", "--all", "--quiet", "--filter", "label=com.docker.swarm.service.name=many"):
            time.sleep(0.1)
        return took_s

    def serve(self, port: int, *command: str) -> None:
        """A service of one replica with a port of the machine. Without IPVS, only a port of the host works."""
        publish = f"published={port},target=80,mode=host"
        delay = f"{RESTART_DELAY_S}s"
        self._create("web", ("--publish", publish, "--restart-delay", delay), command)

    def _create(self, name: str, options: tuple[str, ...], command: tuple[str, ...]) -> None:
        usual = ("--detach", "--no-resolve-image", "--stop-signal", "KILL", "--name", name)
        self._docker("service", "create", *usual, *options, "busybox:1", *command)

    def _states(self, service: str) -> str:
        return self._docker("service", "ps", service, "--format", "{{.CurrentState}}")

    def _docker(self, *words: str) -> str:
        command = ["docker", "--host", self._url, *words]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def _restart(self, *options: str) -> None:
        subprocess.run([SCRIPT, "restart", "docker", "TERM", *options], check=True, stdout=subprocess.DEVNULL)
