"""What published ports and domains cost: CPU time of the proxy per request, per new connection and per GiB, next to
HAProxy, and that of HTTPS, next to HAProxy and Caddy.

Three replicas and 32 clients on loopback, each client sends its next request when it has its answer. HAProxy runs in
the same call, in turn, in TCP mode with one thread, which is what our proxy does. Linux only, since it reads another
process's CPU clock.
"""

import contextlib
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.state.specs.service import HostPort

from . import Options, cpu_s_of, number, sample, talk
from ._http import LARGE, Servers, download, requests
from ._https import caddy as caddy_https, cpu_us_per_request, haproxy as haproxy_https, ours as ours_https

REPLICAS = 3
CLIENTS = 32
GIB = 1 << 30

Figures = dict[str, float]
Proxy = tuple[int, int]
"""The port that it listens on, and its process."""


@contextlib.contextmanager
def ours(ports: list[int], host: str = "127.0.0.1") -> Iterator[Proxy]:
    """The proxy that a Raftyard starts, listening at this address."""
    with TemporaryDirectory() as data:
        proxy = ProxyProcess(Path(data), host)
        backends = tuple(Backend(host="127.0.0.1", port=port) for port in ports)
        port = PublishedPort(
            cluster="0",
            service="web",
            port=HostPort(published=0, target=80, mode="ingress"),
            backends=backends,
            names=tuple([(backend, f"shop_web.{slot}") for slot, backend in enumerate(backends, 1)]),
        )
        status = proxy.serve((port,), True).ports[0]
        try:
            yield status.number, int((Path(data) / ".proxy/lock").read_text())
        finally:
            proxy.serve((), True)
            while proxy.poll().leaving:
                time.sleep(0.01)


@contextlib.contextmanager
def haproxy(ports: list[int]) -> Iterator[Proxy]:
    """HAProxy on a free port."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    servers = "\n".join(f"  server web{at} 127.0.0.1:{at}" for at in ports)
    with TemporaryDirectory() as folder:
        config = Path(folder) / "haproxy.cfg"
        config.write_text(
            "global\n  nbthread 1\ndefaults\n  mode tcp\n  timeout connect 3s\n  timeout client 1h\n"
            f"  timeout server 1h\nlisten web\n  bind 127.0.0.1:{port}\n  balance roundrobin\n{servers}\n"
        )
        process = subprocess.Popen(["haproxy", "-q", "-db", "-f", str(config)])
        try:
            _wait_for(port)
            yield port, process.pid
        finally:
            process.kill()
            process.wait()


def _wait_for(port: int) -> None:
    until = time.monotonic() + 10
    while time.monotonic() < until:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.01)
    raise RuntimeError("HAProxy does not listen")


def one_run(proxy: Proxy, for_s: float) -> Figures:
    """Each kind of load once."""
    port, process = proxy
    begin = cpu_s_of(process)
    kept = requests(port, CLIENTS, for_s)
    between = cpu_s_of(process)
    fresh = requests(port, CLIENTS, for_s, anew=True)
    after = cpu_s_of(process)
    received = download(port)
    if received < LARGE:
        raise RuntimeError(f"a transfer was cut short after {received} bytes")
    return {
        "cpu_us_per_request": 1e6 * (between - begin) / kept,
        "cpu_us_per_connection": 1e6 * (after - between) / fresh,
        "cpu_s_per_gib": (cpu_s_of(process) - after) * GIB / received,
        "requests_per_s": kept / for_s,
    }


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --seconds 2`: ours and the peer's runs, in turn."""
    runs, for_s = number(options, "runs", 5), float(number(options, "seconds", 2))
    has_peer = shutil.which("haproxy") is not None
    if not has_peer:
        talk("haproxy is not installed, so its figures are null: apt-get install -y haproxy")
    mine: list[Figures] = []
    theirs: list[Figures] = []
    with Servers(REPLICAS) as servers, contextlib.ExitStack() as stack:
        proxy = stack.enter_context(ours(servers.ports))
        peer = stack.enter_context(haproxy(servers.ports)) if has_peer else None
        for turn in range(runs):
            mine.append(one_run(proxy, for_s))
            if peer is not None:
                theirs.append(one_run(peer, for_s))
            talk(f"proxy: run {turn + 1} of {runs}")
        https = {} if not has_peer else _https(proxy, servers.ports, runs, for_s)
    return {"runs": runs, "raftyard": _told(mine), "haproxy": _told(theirs) if theirs else None, "https": https}


def _https(proxy: Proxy, ports: list[int], runs: int, for_s: float) -> dict[str, Any]:
    """CPU time per HTTPS request on a kept connection, in turn: of HAProxy, our proxy and the writer of the request log
    together, and of others alone."""
    with contextlib.ExitStack() as stack:
        servers = {"raftyard": stack.enter_context(ours_https(proxy))}
        servers["raftyard_without_log"] = stack.enter_context(ours_https(proxy, has_log=False))
        servers["haproxy"] = stack.enter_context(haproxy_https(ports))
        if shutil.which("caddy"):
            servers["caddy"] = stack.enter_context(caddy_https(ports))
            servers["caddy_with_log"] = stack.enter_context(caddy_https(ports, has_log=True))
        taken: dict[str, list[float]] = {name: [] for name in servers}
        for turn in range(runs):
            for name, server in servers.items():
                taken[name].append(cpu_us_per_request(server, CLIENTS, for_s))
            talk(f"HTTPS: run {turn + 1} of {runs}")
    found = {f"{name}_cpu_us_per_request": sample(figures) for name, figures in taken.items()}
    for name in [name for name in taken if name != "raftyard"]:
        found[f"to_{name}"] = sample([one / other for one, other in zip(taken["raftyard"], taken[name], strict=True)])
    return found


def _told(taken: list[Figures]) -> dict[str, Any]:
    return {key: sample(figures[key] for figures in taken) for key in taken[0]}
