"""The CPU time until a killed server executes a service call again, while it is new and after it has been used.

It always has five nodes and the same single service. A restart applies the entries since the last snapshot, so the used
server is killed at several ages. `used_of_new` compares the slowest of these restarts with the median of a new server.
"""

from contextlib import closing
from tempfile import TemporaryDirectory
from typing import Any

from . import Options, number, sample
from .rest import SERVICE, Connection, Server, post

CALLS_BETWEEN_KILLS = 11


def run(options: Options) -> dict[str, Any]:
    """--runs N (5), --calls N (1200) after which the server counts as used."""
    runs, calls = number(options, "runs", 5), number(options, "calls", 1200)
    with TemporaryDirectory() as folder:
        _serve_until_killed(folder, 0)
        new = sample(_serve_until_killed(folder, 0) for _ in range(runs))
        _serve_until_killed(folder, calls)
        used = sample(_serve_until_killed(folder, CALLS_BETWEEN_KILLS) for _ in range(runs))
    return {"runs": runs, "new_cpu_s": new, "used_cpu_s": used, "used_of_new": round(used["max"] / new["median"], 2)}


def _serve_until_killed(folder: str, further_calls: int) -> float:
    """Return the CPU seconds that a server needs until it has executed its first call."""
    server = Server("--data", folder)
    try:
        server.wait()
        with closing(Connection(server.port)) as connection:
            connection.ask(_request_replicas(server, 20))
            start_s = server.cpu_s()
            for call in range(further_calls):
                connection.ask(_request_replicas(server, 20 if call % 2 else 25))
        return start_s
    finally:
        server.kill()


def _request_replicas(server: Server, replicas: int) -> bytes:
    return post(f"{SERVICE}?wait=executed&timeout=25s", server.port, {"container": {"id": 5, "replicas": replicas}})
