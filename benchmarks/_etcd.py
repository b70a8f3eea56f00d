"""etcd for comparison: three processes on loopback, by default with its own settings.

This needs Debian's etcd-server, and grpcio for the clients in _clients.py.
"""

import contextlib
import importlib.util
import json
import os
import shutil
import signal
import socket
import subprocess
import time
import urllib.request
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from . import talk

MEMBERS = ("a", "b", "c")
PORTS = iter(range(28_000 + os.getpid() * 20 % 4_000, 32_768))
"""Processes that run at the same time start at different ones."""


class Etcd:
    """The three processes, as a context manager; `is_there` is False when something is missing."""

    def __init__(self, election_ms: int | None = None) -> None:
        self._election_ms = election_ms
        self.is_there = self._is_installed()
        self._processes: dict[str, subprocess.Popen[Any]] = {}
        self._ports: dict[str, int] = {}
        self._peers: dict[str, int] = {}
        self._place: TemporaryDirectory[str] | None = None

    @staticmethod
    def _is_installed() -> bool:
        if shutil.which("etcd") is None:
            talk("etcd is not installed, so its figures are null: apt-get install -y etcd-server")
            return False
        if importlib.util.find_spec("grpc") is None:
            talk("grpcio is not installed, so etcd's figures are null: pip install grpcio")
            return False
        return True

    def __enter__(self) -> Self:
        if not self.is_there:
            return self
        self._place = TemporaryDirectory(dir=".")
        ports = _free_ports(2 * len(MEMBERS))
        self._ports = dict(zip(MEMBERS, ports[::2], strict=True))
        self._peers = dict(zip(MEMBERS, ports[1::2], strict=True))
        for name in MEMBERS:
            self._start(name)
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes.values():
            process.kill()
            process.wait()
        if self._place is not None:
            self._place.cleanup()

    def _start(self, name: str) -> None:
        assert self._place is not None
        cluster = ",".join(f"{member}=http://127.0.0.1:{port}" for member, port in self._peers.items())
        client, peer = f"http://127.0.0.1:{self._ports[name]}", f"http://127.0.0.1:{self._peers[name]}"
        words = ["etcd", "--name", name, "--data-dir", str(Path(self._place.name) / name)]
        words += ["--listen-client-urls", client, "--advertise-client-urls", client]
        words += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
        words += ["--initial-cluster", cluster, "--log-level", "error"]
        if self._election_ms is not None:  # etcd requires five heartbeats in that time.
            words += [f"--election-timeout={self._election_ms}", f"--heartbeat-interval={self._election_ms // 5}"]
        silent = subprocess.DEVNULL
        self._processes[name] = subprocess.Popen(words, stdout=silent, stderr=silent)

    def _leader(self, but: str = "") -> str:
        """Once there is one: a put there needs no forwarding, which is its quickest place."""
        until = time.monotonic() + 30
        while time.monotonic() < until:
            for name, port in self._ports.items():
                if name != but:
                    with contextlib.suppress(OSError, ValueError, KeyError):
                        status = _ask(port, "maintenance/status", {})
                        if status["leader"] == status["header"]["member_id"]:
                            return name
            time.sleep(0.01)
        raise RuntimeError("etcd has had no leader for 30 s")

    def time_failover(self, fault: signal.Signals) -> float:
        """Send the leader's process a signal, and return the time until a put at the next leader was answered. This
        client looks for that leader every 10 ms. The process is restarted afterwards."""
        leader = self._leader()
        begin = time.monotonic()
        self._processes[leader].send_signal(fault)
        _ask(self._ports[self._leader(but=leader)], "kv/put", {"key": "a2V5", "value": "dmFsdWU="})
        took_s = time.monotonic() - begin
        self._processes[leader].kill()
        self._processes[leader].wait()
        self._start(leader)
        self._wait_for(leader)
        return took_s

    def _wait_for(self, name: str) -> None:
        """Until it answers a read, for which it needs everything that was committed before."""
        until = time.monotonic() + 30
        while time.monotonic() < until:
            with contextlib.suppress(OSError, ValueError):
                _ask(self._ports[name], "kv/range", {"key": "a2V5"})
                return
            time.sleep(0.05)
        raise RuntimeError("etcd does not return within 30 s")

    def describe_access(self) -> tuple[str, ...]:
        """Return what a client needs to connect: the address of the leader."""
        return (f"127.0.0.1:{self._ports[self._leader()]}",)

    def list_pids(self) -> list[int]:
        """List the IDs of the processes, the leader's first."""
        leader = self._leader()
        return [self._processes[name].pid for name in sorted(MEMBERS, key=lambda name: name != leader)]


def _free_ports(count: int) -> list[int]:
    """Ports that the system gives to nobody else, so that a killed process finds its own free when it restarts."""
    found: list[int] = []
    while len(found) < count:
        port = next(PORTS)
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            found.append(port)
    return found


def _ask(port: int, method: str, message: dict[str, str]) -> Any:
    """One request to the HTTP gateway. Raises OSError if it fails."""
    url, body = f"http://127.0.0.1:{port}/v3/{method}", json.dumps(message).encode()
    with urllib.request.urlopen(urllib.request.Request(url, body, method="POST"), timeout=1) as answer:
        return json.load(answer)
