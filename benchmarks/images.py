"""Measures how many bytes another host receives for a release that changes a small part of a large image.

The image is built on one host, and runs on two. Everything that arrives at the second host's network interface counts.
Requires `.ci/engines run`.
"""

import os
import subprocess
from pathlib import Path
from typing import Any

from . import Options, UsageError, number
from ._host_cluster import HostCluster
from ._hosts import IMAGE, Host, three_hosts
from ._server import SLEEP, until

MB = 1_000_000


def build(host: Host, base: str, tag: str, megabytes: int) -> str:
    """Add a layer with so much random data, and return the ID of the image."""
    dockerfile = f"FROM {base}\nRUN head -c {megabytes * MB} /dev/urandom >/{tag}\n"
    command = ("docker", "--host", host.engine_url, "build", "--quiet", "--no-cache", "--tag", tag, "-")
    return subprocess.run(command, input=dockerfile, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def received_bytes(host: Host) -> int:
    rows = (line.split() for line in Path(f"/proc/{host.pid}/net/dev").read_text().splitlines())
    return next(int(row[1]) for row in rows if row[0] == "lan:")


def release(cluster: HostCluster, changed_mb: int) -> int:
    """The bytes that the second host receives until it runs a new image."""
    builder, receiver = cluster.hosts
    id, before = build(builder, "libraries", "site", changed_mb), received_bytes(receiver)
    spec = {"image": "site", "command": SLEEP, "stop_signal": "SIGKILL", "mode": "global"}
    cluster.ask(builder, "PUT", "services/site", spec)
    running = ("ps", "--no-trunc", "--filter", "label=raftyard.service=site", "--format", "{{.Image}}")
    until(lambda: all(host.docker(*running) == id for host in cluster.hosts))
    return received_bytes(receiver) - before


def run(options: Options) -> dict[str, Any]:
    """`--mb 200 --changed-mb 1`"""
    size_mb, changed_mb = number(options, "mb", 200), number(options, "changed_mb", 1)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks images")
    with three_hosts(count=2) as hosts:
        cluster = HostCluster(hosts)
        build(hosts[0], IMAGE, "libraries", size_mb - changed_mb)
        first, second = (release(cluster, changed_mb) for _ in range(2))
        archive = hosts[0].folder / "site.tar"
        hosts[0].docker("save", "--output", str(archive), "site")
        saved = archive.stat().st_size
    sizes = {"first_release_mb": first, "next_release_mb": second, "docker_save_mb": saved}
    return {key: round(size / MB, 1) for key, size in sizes.items()} | {"percent": round(100 * second / saved, 2)}
