"""`raftyard serve` with real runtimes, as a user starts it."""

import contextlib
import json
import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from raftyard.cli import main as raftyard

from . import cpu_s_of
from .rest import PORTS, free_ports

ROOT = Path(__file__).parent.parent
SLEEP = ("sleep", "100000")
PATIENCE_S = 300.0


class Server:
    """In a process and a directory of its own; what it runs ends with it."""

    def __init__(self, runtime: str, nodes: int = 5) -> None:
        self._folder = TemporaryDirectory()
        self._port = free_ports(PORTS)
        self._runtime = runtime
        self._settings = {"PORT": str(self._port), "TOKEN": "benchmark", "LOG_LEVEL": "ERROR", "NODES": str(nodes)}

    def __enter__(self) -> Self:
        self._start()
        return self

    def _start(self) -> None:
        self._process = subprocess.Popen(
            [sys.executable, str(ROOT / "run.py"), "--runtime", self._runtime],
            cwd=self._folder.name,
            env=os.environ | self._settings,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self._process.stdout is not None
        if not any("leads cluster 0" in line for line in self._process.stdout):
            raise RuntimeError("the server did not start; its own words are above")

    def client_environment(self) -> dict[str, str]:
        """Return the environment in which commands find this server."""
        return os.environ | {"RAFTYARD_API": f"http://127.0.0.1:{self._port}", "RAFTYARD_TOKEN": "benchmark"}

    def restart(self) -> None:
        """Its replicas keep running."""
        self._process.terminate()
        self._process.communicate(timeout=30)
        self._start()

    def __exit__(self, *_: object) -> None:
        self._process.terminate()
        self._process.communicate(timeout=30)
        with contextlib.redirect_stdout(None):
            raftyard(["replicas", "remove", f"{self._folder.name}/data", "--yes"], standalone_mode=False)
        self._folder.cleanup()

    def put(self, name: str, **spec: Any) -> None:
        """Create or change a service."""
        self._ask("PUT", f"services/{name}", spec)

    def running(self, name: str) -> int:
        """How many replicas of a service run."""
        return int(self._ask("GET", f"services/{name}")["running"])

    def is_updated(self, name: str) -> bool:
        """Whether all replicas have the current version."""
        update = self._ask("GET", f"services/{name}").get("update", {"state": "completed"})
        return bool(update["state"] == "completed")

    def start_s(self, replicas: int, **spec: Any) -> float:
        """Until so many replicas of a new service run. They are removed again."""
        spec |= {"command": SLEEP, "stop_signal": "SIGKILL"}
        begin = time.monotonic()
        self.put("many", replicas=replicas, **spec)
        until(lambda: self._ask("GET", "services/many")["running"] == replicas)
        took_s = time.monotonic() - begin
        self.put("many", replicas=0, **spec)
        until(lambda: not self._ask("GET", "services/many/tasks")["results"])
        return took_s

    def cpu_s(self) -> float:
        """CPU seconds of the server so far, all its threads."""
        return cpu_s_of(self._process.pid)

    def memory_mib(self) -> float:
        """The resident memory of the server."""
        pages = int(Path(f"/proc/{self._process.pid}/statm").read_text(encoding="ascii").split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20

    def _ask(self, method: str, path: str, body: Any = None) -> Any:
        request = urllib.request.Request(
            f"http://127.0.0.1:{self._port}/clusters/0/{path}",
            None if body is None else json.dumps(body).encode(),
            {"Authorization": "Bearer benchmark", "Content-Type": "application/json"},
            method=method,
        )
        with urllib.request.urlopen(request, timeout=30) as answer:
            return json.load(answer)


def until(holds: Callable[[], bool]) -> None:
    """Wait for a condition. Raises RuntimeError if it does not come to that."""
    begin = time.monotonic()
    while not holds():
        waited_s = time.monotonic() - begin
        if waited_s > PATIENCE_S:
            raise RuntimeError(f"not within {PATIENCE_S:g} s")
        # Asking costs the server time that it needs to get there.
        time.sleep(max(0.02, waited_s / 50))


def read_page(port: int) -> str:
    """Return the front page on a local port, or an empty string if nobody answers. A connection is given up quickly,
    because the kernel only repeats its first packet after a second, which would count as downtime."""
    with suppress(OSError, HTTPException), closing(HTTPConnection("127.0.0.1", port, timeout=0.05)) as connection:
        connection.connect()
        connection.sock.settimeout(30)
        connection.request("GET", "/")
        return connection.getresponse().read().decode()
    return ""
