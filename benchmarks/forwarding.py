"""What encryption between hosts costs: CPU time of both proxies for a client that one forwards to the other, next to
the unencrypted forwarding that is used with hosts of earlier versions.

The load is that of the benchmark `proxy`, and datagrams that a replica sends back. Linux only, since it reads the CPU
clocks of other processes.
"""

import contextlib
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import msgspec

from raftyard.actors.ingress.ports import proxy_process
from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.state.specs.service import HostPort

from . import Options, UsageError, cpu_s_of, number, sample, talk
from ._http import LARGE, Servers, download, requests
from .proxy import CLIENTS, GIB, REPLICAS

DATAGRAMS = 500
SMALL, FULL = 100, 1200
"""Sizes of datagrams, as of DNS and of QUIC."""


class Pair(msgspec.Struct):
    """Two proxies. Clients connect to the ports of the first, and the second has the replicas."""

    tcp: int
    udp: int
    processes: list[int]

    def cpu_s_per(self, load: Callable[[Pair], float]) -> float:
        """For each unit of the load, which returns their number."""
        before = sum(map(cpu_s_of, self.processes))
        count = load(self)
        return (sum(map(cpu_s_of, self.processes)) - before) / count


@contextlib.contextmanager
def pair(replicas: list[int], echo: int, *, encrypts: bool) -> Iterator[Pair]:
    with TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        folders = [Path(folder, name) for name in ("near", "far")]
        near, far = (ProxyProcess(one) for one in folders)
        stack.callback(near.end)
        stack.callback(far.end)
        ports = [
            PublishedPort(
                cluster="0",
                service="web",
                port=HostPort(published=0, target=80, mode="ingress", protocol=protocol),
                backends=tuple(Backend(host="127.0.0.1", port=port) for port in numbers),
            )
            for protocol, numbers in (("tcp", replicas), ("udp", [echo]))
        ]
        far.admit("127.0.0.1", 0, ())
        gate = far.serve(tuple(ports), True).gate
        assert gate is not None
        gates = (gate if encrypts else msgspec.structs.replace(gate, certificate=""),)
        state = near.serve(tuple(msgspec.structs.replace(port, backends=(), elsewhere=gates) for port in ports), True)
        processes = [int((one / ".proxy/lock").read_text()) for one in folders]
        yield Pair(state.ports[0].number, state.ports[1].number, processes)


def exchange(port: int, echo: socket.socket, size: int) -> int:
    """Send datagrams one by one, and back. Returns their number."""
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(10)
        client.connect(("127.0.0.1", port))
        for _ in range(DATAGRAMS):
            client.send(bytes(size))
            echo.sendto(*echo.recvfrom(size))
            client.recv(size)
    return DATAGRAMS


def gibs(port: int) -> float:
    """Download one large answer. Returns its size in GiB."""
    received = download(port)
    if received < LARGE:
        raise RuntimeError(f"a transfer was cut short after {received} bytes")
    return received / GIB


def loads(echo: socket.socket, for_s: float) -> dict[str, Callable[[Pair], float]]:
    """Each returns what its CPU seconds are divided by."""
    return {
        "cpu_us_per_request": lambda to: requests(to.tcp, CLIENTS, for_s) / 1e6,
        "cpu_us_per_lone_request": lambda to: requests(to.tcp, 1, for_s) / 1e6,
        "cpu_us_per_connection": lambda to: requests(to.tcp, CLIENTS, for_s, anew=True) / 1e6,
        "cpu_us_per_small_datagram": lambda to: exchange(to.udp, echo, SMALL) / 1e6,
        "cpu_us_per_full_datagram": lambda to: exchange(to.udp, echo, FULL) / 1e6,
        "cpu_s_per_gib": lambda to: gibs(to.tcp),
    }


def run(options: Options) -> dict[str, Any]:
    """`--runs 7 --seconds 1`: both kinds, in turn. `--before FOLDER`: the unencrypted proxies are those of another
    checkout, and this folder contains its package `proxy`."""
    runs, for_s = number(options, "runs", 7), float(number(options, "seconds", 1))
    code = proxy_process._CODE
    if "before" in options:
        before = Path(str(options["before"])).resolve()
        if not (before / "proxy/main.py").exists():
            raise UsageError(f"--before {before}: expected the folder that contains proxy/main.py")
        code = code.replace("sys.argv[1]", repr(str(before)))
    found: dict[str, dict[str, Any]] = {"encrypted": {}, "unencrypted": {}, "ratio": {}}
    with Servers(REPLICAS) as servers, socket.socket(type=socket.SOCK_DGRAM) as echo, contextlib.ExitStack() as stack:
        echo.bind(("127.0.0.1", 0))
        echo.settimeout(10)
        new = stack.enter_context(pair(servers.ports, echo.getsockname()[1], encrypts=True))
        with patch.object(proxy_process, "_CODE", code):
            old = stack.enter_context(pair(servers.ports, echo.getsockname()[1], encrypts=False))
        for proxies in (new, old):
            requests(proxies.tcp, CLIENTS, 2 * for_s)  # OpenSSL is loaded, and tunnels are opened.
        for key, load in loads(echo, for_s).items():
            taken = [(new.cpu_s_per(load), old.cpu_s_per(load)) for _ in range(runs)]
            found["encrypted"][key] = sample(one for one, _ in taken)
            found["unencrypted"][key] = sample(other for _, other in taken)
            found["ratio"][key] = sample(one / other for one, other in taken)
            talk(f"forwarding: {key}")
    return {"runs": runs} | found
