"""A cluster of Raftyard with a server on each host."""

import json
import re
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

from dotenv import dotenv_values

from raftyard.cli import install

from ._hosts import Host
from ._server import PATIENCE_S, until

_JOIN = re.compile(r"raftyard (join \S+ --token \S+)")


def installed_settings(address: str) -> dict[str, str]:
    """Those that `raftyard install` writes for a host with this address."""
    written = dotenv_values(Path(install.__file__).with_name("raftyard.env"))
    return {name: value or "" for name, value in written.items()} | {"DEFAULT_HOST": address}


class HostCluster:
    """Its servers have the settings of installed ones, and REST has this port. Several clusters can share the hosts."""

    def __init__(self, hosts: list[Host], port: int = 8000, *, program: str | None = None, **settings: str) -> None:
        """The first host founds the cluster, and the others join it. `program`: the command of another version."""
        self.hosts = hosts
        self.program = program
        self._port = port
        self._settings = settings | {"PORT": str(port), "DATA_DIR": f"data-{port}", "TOKEN": "benchmark"}
        self._settings["PLAIN_HTTP"] = "1"  # The benchmark asks from outside of these networks.
        first, *others = hosts
        self.serve(first, "init")
        log = first.folder / f"raftyard-{port}.log"
        until(lambda: _JOIN.search(log.read_text()) is not None)
        found = _JOIN.search(log.read_text())
        assert found is not None
        self._join_command = found[1].split()
        for host in others:
            self.serve(host, *self._join_command)
        until(lambda: all(self.is_complete(host) for host in hosts))

    def join(self, host: Host) -> None:
        """Add a further host, and wait until all know it."""
        self.hosts = [*self.hosts, host]
        self.serve(host, *self._join_command)
        until(lambda: all(map(self.is_complete, self.hosts)))

    def serve(self, host: Host, *words: str) -> None:
        """Start a server, also again."""
        program = self.program or str(Path(sys.executable).with_name("raftyard"))
        settings = installed_settings(host.address) | {"DOCKER_HOST": host.engine_url} | self._settings
        host.start([program, *words, "--runtime", "container"], f"raftyard-{self._port}.log", **settings)

    def kill(self, host: Host) -> None:
        """Kill the server on this host, and nothing else."""
        command = f"kill -KILL $(cat {host.folder}/data-{self._port}/lock)"
        subprocess.run(host.inside("sh", "-c", command), check=True)

    def stop(self, host: Host) -> None:
        """End the server on this host as its users do."""
        command = f"id=$(cat {host.folder}/data-{self._port}/lock); kill $id; while kill -0 $id; do sleep 0.05; done"
        subprocess.run(host.inside("sh", "-c", command), check=True, stderr=subprocess.DEVNULL)

    def ask(self, host: Host, method: str, path: str, body: Any = None) -> Any:
        """The answer of the server on this host, which may have to wait for a leader first."""
        request = urllib.request.Request(
            f"http://{host.address}:{self._port}/clusters/0/{path}",
            None if body is None else json.dumps(body).encode(),
            {"Authorization": "Bearer benchmark", "Content-Type": "application/json"},
            method=method,
        )
        end_s = time.monotonic() + PATIENCE_S
        while True:
            try:
                with urllib.request.urlopen(request, timeout=30) as answer:
                    return json.load(answer)
            except HTTPError as error:
                if error.code != 503 or time.monotonic() > end_s:
                    raise
                time.sleep(float(error.headers["Retry-After"] or 1))

    def is_complete(self, host: Host) -> bool:
        """Whether all nodes vote, and their engines are known. A service would not use the others."""
        try:
            nodes = self.ask(host, "GET", "stats")["nodes"]
            return len(nodes) == len(self.hosts) and all(
                node["votes"] and "runtimes" in self.ask(host, "GET", f"nodes/{node['id']}") for node in nodes
            )
        except OSError:
            return False
