"""Reading and searching a long log with `raftyard logs`, beside `docker compose logs` of the same container."""

import json
import os
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, Any

from raftyard.actors.projects.loader import reference_loader

from . import Options, UsageError, number, sample, talk
from ._server import Server, until

_MARK = b"HTTP/1.1"
"""Every line has it once."""
_FIRST = "payment-failed"
_WRITER = (
    f"echo {_FIRST} HTTP/1.1; seq 2 $$0 | sed 's|.*|192.0.2.7 - - GET /products/& HTTP/1.1 200 5120 Mozilla/5.0|'; "
    "echo finished; exec sleep 9999"
)
_PROBE_S = 0.1
_RAFTYARD = str(Path(sys.executable).with_name("raftyard"))


def run(options: Options) -> dict[str, Any]:
    """--runs (3), --lines (100000; it also measures ten times as many)"""
    runs, fewer = number(options, "runs", 3), number(options, "lines", 100_000)
    compose = reference_loader()
    if compose is None or "RAFTYARD_TEST_DOCKER" not in os.environ:
        raise UsageError("this needs Docker and Docker Compose: .ci/engines run .venv/bin/python -m benchmarks logs")
    os.environ["DOCKER_HOST"] = os.environ["RAFTYARD_TEST_DOCKER"]
    short, long = [_measure(compose, lines, runs) for lines in (fewer, 10 * fewer)]
    growth = {f"{job}_growth": _ratio(long[f"{job}_s"], short[f"{job}_s"]) for job in ("read", "search")}
    return {"runs": runs, "short": short, "long": long} | growth


def _measure(compose: Sequence[str], lines: int, runs: int) -> dict[str, Any]:
    times: dict[str, list[float]] = defaultdict(list)
    with Server("container") as server, _deploy_writer(server, lines) as folder:
        count = partial(_count_in_command, folder, server.client_environment())
        until(lambda: count([*compose, "logs", "--tail", "1"], b"finished") == 1)
        jobs = {
            "compose_s": (partial(count, [*compose, "logs"]), lines),
            "read_s": (partial(count, [_RAFTYARD, "logs", "--tail", "all"]), lines),
            "search_s": (partial(count, [_RAFTYARD, "logs", "--grep", _FIRST]), 1),
        }
        probes = _Probes(server)
        for _ in range(runs):
            for name, (count_lines, expected) in jobs.items():
                times[name].append(probes.time(count_lines, expected))
            talk(f"{lines:,} lines: " + ", ".join(f"{name} {values[-1]:.2f}" for name, values in times.items()))
    samples = {name: sample(values) for name, values in times.items()}
    return samples | {
        "lines": lines,
        "read_of_compose": _ratio(samples["read_s"], samples["compose_s"]),
        "search_of_compose": _ratio(samples["search_s"], samples["compose_s"]),
        "server_growth_mib": round(max(probes.memory_mib) - probes.memory_mib[0], 1),
        "other_request_s": sample(probes.answer_s),
    }


class _Probes:
    """Watches the server's memory, and how fast it answers another client."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self.memory_mib = [server.memory_mib()]
        self.answer_s: list[float] = []

    def time(self, count_lines: Callable[[], int], expected: int) -> float:
        """Return how long a reader takes. Raises RuntimeError if it does not get the expected number of lines."""

        def timed() -> float:
            began_s = time.monotonic()
            if (count := count_lines()) != expected:
                raise RuntimeError(f"{count:,} lines were read instead of {expected:,}")
            return time.monotonic() - began_s

        with ThreadPoolExecutor(1) as pool:
            reader = pool.submit(timed)
            while wait([reader], _PROBE_S).not_done:
                asked_s = time.monotonic()
                self._server.running("logs_web")
                self.answer_s.append(time.monotonic() - asked_s)
                self.memory_mib.append(self._server.memory_mib())
            return reader.result()


@contextmanager
def _deploy_writer(server: Server, lines: int) -> Iterator[str]:
    """Run a project that writes so many lines, and yield its directory."""
    web = {
        "image": "busybox:1",
        "command": ["sh", "-c", _WRITER, str(lines)],
        "stop_signal": "SIGKILL",
        "logging": {"driver": "json-file", "options": {"max-size": "2g"}},
    }
    with TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(json.dumps({"name": "logs", "services": {"web": web}}), "utf-8")
        command = [_RAFTYARD, "up"]
        subprocess.run(command, cwd=folder, env=server.client_environment(), input=b"", capture_output=True, check=True)
        yield folder


def _count_in_command(folder: str, environment: Mapping[str, str], command: Sequence[str], mark: bytes = _MARK) -> int:
    with subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        return _count(process.stdout, mark)


def _count(stream: IO[bytes], mark: bytes) -> int:
    count, data = 0, b""
    while chunk := stream.read(1 << 18):
        data = data[1 - len(mark) :] + chunk
        count += data.count(mark)
    return count


def _ratio(measured: dict[str, float], reference: dict[str, float]) -> float:
    return round(measured["median"] / reference["median"], 2)
