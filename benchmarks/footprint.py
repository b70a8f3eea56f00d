"""Measures what an idle host and everyday commands cost, beside Docker Swarm.

The same containers run with Docker alone, with Swarm and with Raftyard, each on its own hosts. All are measured at the
same time, because the speed of a shared machine changes. The CPU time and the private memory of all other processes of
a host count, minus the figures of Docker alone. Raftyard also serves a port and a domain. On a single host, a
further setup has taken the same project, without the domain, over from Docker Compose. Requires `.ci/engines run`.
"""

import os
import statistics
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import yaml

from raftyard.actors.projects.loader import reference_loader

from . import Options, UsageError, cpu_s, cpu_s_of, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import IMAGE, Host, three_hosts
from ._server import SLEEP, until
from .hosts import Swarm

WEB = ("httpd", "-f", "-p", "80", "-h", "/etc")
WEB_REPLICAS, PER_SERVICE = 2, 4
SETTLE_S = 25
COMMAND_RUNS = 25


def services(containers: int) -> Iterator[tuple[str, tuple[str, ...], int]]:
    """The name, command and replicas of a website, and of services that only sleep."""
    yield "web", WEB, WEB_REPLICAS
    for left in range(containers - WEB_REPLICAS, 0, -PER_SERVICE):
        yield f"idle{left}", SLEEP, min(left, PER_SERVICE)


def start_docker(hosts: list[Host], containers: int) -> None:
    for each in range(containers):
        hosts[each % len(hosts)].docker("run", "--detach", IMAGE, *SLEEP)


def start_swarm(hosts: list[Host], containers: int) -> None:
    Swarm(hosts)
    hosts[0].docker("network", "create", "--driver", "overlay", "shop")
    for name, command, replicas in services(containers):
        words = ("--detach", "--no-resolve-image", "--network", "shop", "--endpoint-mode", "dnsrr")  # needs no IPVS
        hosts[0].docker("service", "create", *words, "--replicas", str(replicas), "--name", name, IMAGE, *command)


def compose_file(containers: int) -> dict[str, Any]:
    stack: dict[str, dict[str, Any]] = {
        name: {"image": IMAGE, "command": list(command), "deploy": {"replicas": replicas}}
        for name, command, replicas in services(containers)
    }
    stack["web"] |= {"ports": ["8080:80"], "x-raftyard": {"domains": ["shop.localhost"]}}
    return {"services": stack}


def start_raftyard(hosts: list[Host], containers: int, program: str | None = None) -> None:
    HostCluster(hosts, program=program).ask(hosts[0], "PUT", "stacks/shop", compose_file(containers))


def start_takeover(hosts: list[Host], containers: int) -> None:
    [host], document = hosts, compose_file(containers)
    document["services"]["web"] = {"image": IMAGE, "command": list(WEB), "ports": ["8080:80"]}
    document["services"]["other"] = {"image": IMAGE, "command": list(WEB), "scale": WEB_REPLICAS - 1}
    for service in document["services"].values():
        service["stop_signal"] = "SIGKILL"
    HostCluster(hosts)
    project = host.folder / "shop"
    project.mkdir()
    (project / "compose.yaml").write_text(yaml.safe_dump(document))
    server = {"RAFTYARD_API": f"http://{host.address}:8000", "TOKEN": "benchmark", "PLAIN_HTTP": "1"}
    environment = os.environ | server | {"DOCKER_HOST": host.engine_url}
    if (compose := reference_loader()) is None:
        raise UsageError("the takeover needs Docker Compose")
    for command in ((*compose, "up", "--detach"), (str(Path(sys.executable).with_name("raftyard")), "up", "--yes")):
        subprocess.run(command, cwd=project, env=environment, stdout=sys.stderr, check=True)


def processes(hosts: list[Host]) -> dict[int, str]:
    """Those of the hosts that are not in containers of services, with a short name."""
    spaces = {os.readlink(f"/proc/{host.pid}/ns/pid_for_children") for host in hosts}
    found = {}
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            command = (folder / "cmdline").read_text()
            is_connector = "python" in command and "connector" in command
            if command and runs_in(folder, spaces, or_below=is_connector):
                program = (folder / "comm").read_text().strip()
                found[int(folder.name)] = "connector" if is_connector else program
    return found


def runs_in(process: Path, spaces: set[str], *, or_below: bool) -> bool:
    """Whether a process, or optionally an ancestor, is in one of these PID namespaces. Raises OSError at the top."""
    if os.readlink(process / "ns/pid") in spaces:
        return True
    parent = (process / "stat").read_text().rpartition(")")[2].split()[1]
    return or_below and runs_in(process.with_name(parent), spaces, or_below=True)


def private_mib(process: int) -> float:
    rows = (line.split() for line in Path(f"/proc/{process}/smaps_rollup").read_text().splitlines())
    return next(int(row[1]) for row in rows if row[0] == "Pss_Anon:") / 1024


def idle(hosts: list[Host], for_s: int) -> tuple[Counter[str], float]:
    """The CPU time of the average host in percent, by program, and its private memory."""
    found = processes(hosts)
    before_s = {process: cpu_s_of(process) for process in found}
    time.sleep(for_s)
    percent: Counter[str] = Counter()
    memory_mib = 0.0
    for process, program in found.items():
        with suppress(OSError):
            memory_mib += private_mib(process) / len(hosts)
            # All shims collect garbage every two minutes, whoever started them. A window has all of that or none.
            if not program.startswith("containerd-shim"):
                percent[program] += 100 * (cpu_s_of(process) - before_s[process]) / for_s / len(hosts)
    return percent, memory_mib


def command_ms(command: tuple[str, ...], folder: Path, environment: dict[str, str]) -> float:
    """Its CPU time."""
    before_s = cpu_s()
    if subprocess.run(command, cwd=folder, env=os.environ | environment, stdout=subprocess.DEVNULL).returncode:
        raise RuntimeError(f"{' '.join(command)} failed")
    return 1_000 * (cpu_s() - before_s)


def commands(host: Host, containers: int) -> dict[str, int]:
    """Medians. The commands take turns, because the speed of a shared machine changes within seconds."""
    program = str(Path(sys.executable).with_name("raftyard"))
    server = {"RAFTYARD_API": f"http://{host.address}:8000", "TOKEN": "benchmark"}
    with TemporaryDirectory() as name:
        elsewhere, project = Path(name), Path(name, "shop")
        project.mkdir()
        (project / "compose.yaml").write_text(yaml.safe_dump(compose_file(containers)))
        (project / ".env").write_text("TAG=1\n")
        named = {
            "raftyard_help": ((program, "--help"), elsewhere),
            "import_click": ((sys.executable, "-c", "import click"), elsewhere),
            "raftyard_ps": ((program, "ps"), elsewhere),
            "raftyard_ps_in_project": ((program, "ps"), project),
            "raftyard_status": ((program, "status"), project),
            "docker_ps": (("docker", "--host", host.engine_url, "ps"), elsewhere),
        }
        rounds = [{name: command_ms(*each, server) for name, each in named.items()} for _ in range(COMMAND_RUNS)]
    return {f"{name}_cpu_ms": round(statistics.median(one[name] for one in rounds)) for name in named}


def run(options: Options) -> dict[str, Any]:
    """`--hosts 1 --containers 50 --seconds 30 --runs 4`: hosts may be 1 to 3. `--baseline PROGRAM` also measures the
    command `raftyard` of another version."""
    count, containers = number(options, "hosts", 1), number(options, "containers", 50)
    runs, measure = number(options, "runs", 4), partial(idle, for_s=number(options, "seconds", 30))
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks footprint")
    starts: dict[str, Callable[[list[Host], int], None]]
    starts = {"raftyard": start_raftyard, "swarm": start_swarm, "docker": start_docker}
    if count == 1:
        starts["takeover"] = start_takeover
    if "baseline" in options:
        starts["baseline"] = partial(start_raftyard, program=str(options["baseline"]))
    report: dict[str, Any] = {"hosts": count, "containers": containers, "runs": runs}
    with three_hosts(count=count * len(starts)) as all_hosts, ThreadPoolExecutor(len(starts)) as threads:
        groups = {kind: all_hosts[place * count :][:count] for place, kind in enumerate(starts)}
        for kind, hosts in groups.items():
            starts[kind](hosts, containers)
            until(partial(are_running, hosts, containers))
        time.sleep(SETTLE_S)
        results = []
        for _ in range(runs):
            results.append(dict(zip(groups, threads.map(measure, groups.values()), strict=True)))
            for kind, (percent, memory_mib) in results[-1].items():
                programs = ", ".join(f"{name} {used:.2f} %" for name, used in percent.most_common(6))
                talk(f"footprint: {kind}: {memory_mib:.0f} MiB, {programs}")
        report |= commands(groups["raftyard"][0], containers)
    for kind in [kind for kind in starts if kind != "docker"]:
        pairs = [(result[kind], result["docker"]) for result in results]
        report[f"{kind}_idle_cpu_percent"] = sample(own[0].total() - alone[0].total() for own, alone in pairs)
        report[f"{kind}_private_mib"] = sample(own[1] - alone[1] for own, alone in pairs)
    return report


def are_running(hosts: list[Host], containers: int) -> bool:
    return sum(host.running() for host in hosts) >= containers
