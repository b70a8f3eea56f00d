"""`raftyard serve --processes`: each node of cluster 0 in a process of its own, as hosts of one cluster."""

import signal
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from threading import Event, Thread

from raftyard.server.errors import CannotStart
from raftyard.server.settings import Settings

from ..stop_signals import StopRequest
from .output import TO_JOIN

MOST = 9
REST, PEERS = 10, 20
"""Where the REST ports and the peer ports of the processes begin, as offsets from the first process's port. The nodes'
own ports directly follow that port."""
JOIN = f"{TO_JOIN}raftyard "


def run_processes(settings: Settings, environment: Mapping[str, str]) -> None:
    """Start a process for each node, and stop them all when this program stops. Raises CannotStart."""
    if settings.data_dir is None or settings.clock == "virtual":
        raise CannotStart("processes store their data in directories of their own; omit --ephemeral and --clock")
    if settings.nodes > MOST:
        raise CannotStart(f"NODES={settings.nodes}: at most {MOST} nodes can have a process each; use fewer")
    _Processes(settings, settings.data_dir, environment).run()


class _Processes:
    def __init__(self, settings: Settings, data: Path, environment: Mapping[str, str]) -> None:
        self._settings = settings
        self._data = data
        self._inherited = environment
        self._running: list[subprocess.Popen[str]] = []
        self._command: list[str] = []
        self._stop = StopRequest()

    def run(self) -> None:
        """Run the processes until SIGTERM or Ctrl-C."""
        try:
            for number in range(self._settings.nodes):
                if self._stop.has_arrived:
                    break
                self._start(number)
            self._stop.wait()
        finally:
            for process in self._running:
                process.send_signal(signal.SIGTERM)
            for process in self._running:
                process.wait()

    def _start(self, number: int) -> None:
        """Start the process of one node. New nodes start one after the other, so that each gets the next name."""
        folder = self._data / f"host-{number}"
        is_new = not (folder / "hosts.json").exists()
        words = ["serve"]
        if is_new:
            words = self._command if number else ["init"]
        process = subprocess.Popen(
            [sys.executable, "-c", "from raftyard.cli import main; main()", *words],
            env=self._environment(number, folder),
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,  # Ctrl-C reaches this program, which stops all.
        )
        self._running.append(process)
        ready = Event()
        Thread(target=self._read, args=(number, process, ready), daemon=True).start()
        if is_new:
            ready.wait()

    def _environment(self, number: int, folder: Path) -> Mapping[str, str]:
        port = self._settings.port
        own = {
            "PORT": port + (number and REST + number),
            "PEER_PORT": port + PEERS + number,
            "NODE_PORT": port + 1 + number,
            "DATA_DIR": folder.resolve(),
        }
        return {"LOG_LEVEL": "WARNING"} | dict(self._inherited) | {name: str(value) for name, value in own.items()}

    def _read(self, number: int, process: subprocess.Popen[str], ready: Event) -> None:
        """Read the output of a process until it ends, and watch for the join command. Only the first process's output
        is passed on."""
        assert process.stdout is not None
        for line in process.stdout:
            if line.startswith(JOIN):
                self._command = line.removeprefix(JOIN).split()
                print(f"node_{number}: process {process.pid}", flush=True)
                ready.set()
            elif not number:
                print(line, end="", flush=True)
        code = process.wait()
        ready.set()
        if not self._stop.has_arrived:
            print(f"node_{number}: process {process.pid} has ended with {code}", flush=True)
