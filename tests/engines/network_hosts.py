"""Hosts as network namespaces that a bridge connects, for what only a real network does.

A namespace exists as long as a process in it. `cat` holds each one until the test process closes its input or ends in
any way; then the kernel removes the namespace with its interfaces and rules. Nothing is visible outside.
"""

import os
import shutil
import signal
import subprocess
import sysconfig
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Literal

import pytest
from program import request
from waiting import until

from benchmarks._host_cluster import installed_settings

PROGRAMS = ("ip", "nft", "nsenter", "setpriv", "unshare")
Direction = Literal["input", "output"]
PATIENCE_S = 120.0
"""For whatever the hosts are to reach, on a machine that has much else to do. It takes a few seconds."""


def skip_without_namespaces() -> None:
    if "RAFTYARD_ENGINES" not in os.environ:
        pytest.skip("hosts in network namespaces run in `.ci/engines run COMMAND`")
    if os.geteuid() != 0:
        pytest.skip("network namespaces need root")
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing:
        pytest.skip(f"no {', '.join(missing)}: apt-get install iproute2 nftables util-linux")


class Namespace:
    """A network of its own, with nothing but loopback."""

    def __init__(self) -> None:
        self._holder = subprocess.Popen(
            ["unshare", "--net", "cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
        )
        assert self._holder.stdin is not None and self._holder.stdout is not None
        self._holder.stdin.write("ready\n")
        assert self._holder.stdout.readline() == "ready\n", "unshare --net does not work here"
        self.pid = self._holder.pid
        self.run("ip", "link", "set", "lo", "up")

    def inside(self, *command: str) -> list[str]:
        """The command, run in this network. It is killed when the test process ends."""
        return ["nsenter", f"--net=/proc/{self.pid}/ns/net", "setpriv", "--pdeathsig", "KILL", *command]

    def run(self, *command: str, text: str = "") -> None:
        ran = subprocess.run(self.inside(*command), input=text, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, f"{' '.join(command)}: {ran.stderr or ran.stdout}"

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Within, this thread makes its connections in this network."""
        with open("/proc/thread-self/ns/net") as outside, open(f"/proc/{self.pid}/ns/net") as inside:
            os.setns(inside)
            try:
                yield
            finally:
                os.setns(outside)

    def close(self) -> None:
        self._holder.communicate()


class NetworkHost(Namespace):
    """One machine: its network, its disk and the server that runs on it."""

    def __init__(self, number: int, folder: Path) -> None:
        super().__init__()
        self.address = f"10.0.0.{number}"
        self.folder = folder
        self.folder.mkdir()
        self.environment = installed_settings(self.address) | {
            "PATH": f"{sysconfig.get_path('scripts')}:{os.environ['PATH']}",
            "HOME": str(folder),
            "TOKEN": "secret",
        }
        self._server: subprocess.Popen[bytes] | None = None

    def shell(self, command: str, code: int | None = 0) -> str:
        """What a command line prints. It has to end with this code (None: any)."""
        ran = subprocess.run(
            self.inside("sh", "-c", command),
            cwd=self.folder,
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert code in (None, ran.returncode), f"{self.address}$ {command}\nends with {ran.returncode}: {ran.stdout}"
        return ran.stdout

    def serve(self, command: str) -> None:
        """Start a server, and wait until it answers."""
        assert self._server is None
        with (self.folder / "log").open("ab") as log:
            self._server = subprocess.Popen(
                self.inside("sh", "-c", f"exec {command}"),
                cwd=self.folder,
                env=self.environment,
                stdout=log,
                stderr=log,
            )
        until(lambda: self._answers(command), PATIENCE_S)

    def _answers(self, command: str) -> bool:
        assert self._server is not None
        assert self._server.poll() is None, f"{self.address}$ {command}\nended: {self.log().splitlines()[-2:]}"
        return self.call("GET", "/clusters") is not None

    def log(self) -> str:
        """What its servers have printed."""
        file = self.folder / "log"
        return file.read_text() if file.exists() else ""

    def end(self, number: int = signal.SIGKILL) -> None:
        """By SIGKILL the server ends as in a power failure."""
        if self._server is not None:
            self._server.send_signal(number)
            self._server.wait(PATIENCE_S)
            self._server = None

    @contextmanager
    def killed(self) -> Iterator[None]:
        """Afterwards, the server starts again."""
        self.end()
        try:
            yield
        finally:
            self.serve("raftyard serve")

    @contextmanager
    def paused(self) -> Iterator[None]:
        assert self._server is not None
        self._server.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._server.send_signal(signal.SIGCONT)

    def ask(
        self, method: str, path: str, body: Any = None, key: str | None = None, timeout_s: float = 30.0
    ) -> tuple[int, Any]:
        """One request from this host to its own server: the status and the answer; (0, None) if there is none."""
        with self.entered():
            headers = {"Authorization": "Bearer secret"}
            return request(f"http://{self.address}:8000{path}", method, body, key, timeout_s, headers)

    def call(self, method: str, path: str, body: Any = None) -> Any:
        """The same: the answer, or None if there is none or an error."""
        status, answer = self.ask(method, path, body)
        return answer if 200 <= status < 300 else None

    @contextmanager
    def losing(self, *directions: Direction) -> Iterator[None]:
        """Lose all packets from other hosts (input) or to them (output)."""
        names = {"input": "iifname", "output": "oifname"}
        chains = [
            f"chain {each} {{ type filter hook {each} priority 0; {names[each]} != lo drop; }}" for each in directions
        ]
        self.run("nft", "-f", "-", text="\n".join(["table inet faults {", *chains, "}", ""]))
        try:
            yield
        finally:
            self.run("nft", "delete", "table", "inet", "faults")


@contextmanager
def network(folder: Path, count: int) -> Iterator[list[NetworkHost]]:
    """Hosts 10.0.0.1, 10.0.0.2 and so on, which reach each other and nothing else."""
    with ExitStack() as stack:
        switch = Namespace()
        stack.callback(switch.close)
        switch.run("ip", "link", "add", "bridge", "up", "type", "bridge")
        hosts = []
        for number in range(1, count + 1):
            host = NetworkHost(number, folder / f"host-{number}")
            stack.callback(host.close)
            stack.callback(host.end)
            port = f"port{number}"
            switch.run("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", str(host.pid))
            switch.run("ip", "link", "set", port, "master", "bridge", "up")
            host.run("ip", "address", "add", f"{host.address}/24", "dev", "eth0")
            host.run("ip", "link", "set", "eth0", "up")
            hosts.append(host)
        try:
            yield hosts
        finally:
            for host in hosts:
                print(f"--- {host.address}\n{host.log()}")  # pytest shows it if the test fails.
