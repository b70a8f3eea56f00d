"""How fast real replicas start and are replaced, beside their peers on the same engine.

100 processes, and 25 and 100 containers, from the request until all are reported to run. Beside them: the same
processes and containers started without an orchestrator (containers by the library that Raftyard uses, with as many
calls at a time as it makes), and the same service in Docker Swarm. Then a service's only replica is killed, and the
time ends when its successor answers. Last, the CPU time of a request through a published port, beside HAProxy.
"""

import os
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

lazy import docker  # type: ignore[import-untyped, unused-ignore]

from . import Options, number, proxy, sample, talk
from ._server import SLEEP, Server, read_page, until
from ._swarm import RESTART_DELAY_S, Swarm

IMAGE = "busybox:1"
PAGE = ("sh", "-c", "mkdir /www && hostname > /www/index.html && exec httpd -f -p 80 -h /www")
"""Tells who answers."""
AT_ONCE = 8
"""Calls that the engine gets at a time, from Raftyard and in the comparison."""
Take = Callable[[str, float], None]


class Engine:
    """The engine by itself."""

    def __init__(self, url: str) -> None:
        self._client = docker.APIClient(url, version="auto", timeout=120, max_pool_size=AT_ONCE)

    def start_s(self, replicas: int) -> float:
        """Create and start so many containers, and remove them again."""
        with ThreadPoolExecutor(AT_ONCE) as pool:
            begin = time.monotonic()
            started = list(pool.map(self._run, range(replicas)))
            took_s = time.monotonic() - begin
            list(pool.map(lambda id: self._client.remove_container(id, force=True), started))
        return took_s

    def _run(self, _: int) -> str:
        id: str = self._client.create_container(IMAGE, list(SLEEP))["Id"]
        self._client.start(id)
        return id

    def kill(self, label: str) -> None:
        """The one container that has this label, as its user might by hand."""
        (container,) = self._client.containers(filters={"label": label})
        self._client.kill(container["Id"])


def processes_alone_s(many: int) -> float:
    """Start so many processes that nobody looks after."""
    begin = time.monotonic()
    started = [subprocess.Popen(SLEEP) for _ in range(many)]
    took_s = time.monotonic() - begin
    for process in started:
        process.kill()
        process.wait()
    return took_s


def successor_s(engine: Engine, label: str, port: int) -> float:
    """From the end of a service's only replica until the next one answers."""
    until(lambda: bool(read_page(port)))
    before = read_page(port)
    engine.kill(label)
    begin = time.monotonic()
    until(lambda: read_page(port) not in ("", before))
    return time.monotonic() - begin


def run(options: Options) -> dict[str, Any]:
    """`--runs 5 --long-runs 3` (of 100 containers) `--replicas 100`; `.ci/engines run` starts the engine."""
    runs, long_runs = number(options, "runs", 5), number(options, "long_runs", 3)
    many = number(options, "replicas", 100)
    taken: dict[str, list[float]] = {}

    def take(key: str, value: float) -> None:
        taken.setdefault(key, []).append(value)
        talk(f"runtimes: {key} {value:.3g}")

    with Server("process") as server:
        for _ in range(runs):
            take(f"processes{many}_start_s", server.start_s(many))
            take(f"processes_alone{many}_start_s", processes_alone_s(many))
    url = os.environ.get("RAFTYARD_TEST_DOCKER")
    sizes = {many // 4: runs, many: long_runs}
    if url:
        with engine_of(url):
            _containers(url, sizes, runs, take)
    else:
        talk("no engine, so the figures of containers are null: .ci/engines run python -m benchmarks runtimes")
    ports = proxy.run({"runs": str(runs), "seconds": "1"})
    shares = {
        f"{key}_cpu_us_per_request": ports[name] and ports[name]["cpu_us_per_request"]
        for key, name in (("proxy", "raftyard"), ("haproxy", "haproxy"))
    }
    return (
        {"runs": runs}
        | dict.fromkeys(container_keys(sizes))
        | {key: sample(values) for key, values in taken.items()}
        | shares
    )


def container_keys(sizes: Iterable[int]) -> list[str]:
    """The figures that need an engine, and are null without one."""
    started = (
        "engine_alone{}_start_s",
        "containers{}_start_s",
        "containers{}_to_engine_alone",
        "swarm{}_start_s",
    )
    return [key.format(many) for many in sizes for key in started] + ["successor_s", "swarm_successor_s"]


@contextmanager
def engine_of(url: str) -> Iterator[None]:
    """Have Raftyard use this engine."""
    before = os.environ.get("DOCKER_HOST")
    os.environ["DOCKER_HOST"] = url
    try:
        yield
    finally:
        del os.environ["DOCKER_HOST"]
        if before is not None:
            os.environ["DOCKER_HOST"] = before


def _containers(url: str, sizes: dict[int, int], runs: int, take: Take) -> None:
    """Every figure and its peers in turn."""
    with Swarm(url) as swarm, Server("container") as server:
        engine = Engine(url)
        for many, times in sizes.items():
            for _ in range(times):
                alone_s, ours_s = engine.start_s(many), server.start_s(many, image=IMAGE)
                take(f"engine_alone{many}_start_s", alone_s)
                take(f"containers{many}_start_s", ours_s)
                take(f"containers{many}_to_engine_alone", ours_s / alone_s)
                if swarm.is_there:
                    take(f"swarm{many}_start_s", swarm.start_s(many))
        port, swarms_port = _free_port(), _free_port()
        # By default the delay doubles each time that a replica ends soon after its start.
        restart, ports = {"delay_s": RESTART_DELAY_S}, [{"published": port, "target": 80}]
        server.put("web", image=IMAGE, command=PAGE, ports=ports, restart=restart)
        if swarm.is_there:
            swarm.serve(swarms_port, *PAGE)
        for _ in range(runs):
            take("successor_s", successor_s(engine, "raftyard.service=web", port))
            if swarm.is_there:
                label = "com.docker.swarm.service.name=web"
                take("swarm_successor_s", successor_s(engine, label, swarms_port))


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port: int = listener.getsockname()[1]
        return port
