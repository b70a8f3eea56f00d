"""The CPU time of `raftyard rehearse` with its defaults, for a stack of ten services and for ten times as many.

The time is that of the whole command with its child processes, including Python's start and Docker Compose.
"""

import json
import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from . import Options, number, sample, talk


def make_application(suffix: int) -> dict[str, Any]:
    """Describe ten services: a proxy, three web services, two workers, a migration, and three stores."""
    db, cache, files, migrate, web = (f"{name}{suffix}" for name in ("db", "cache", "files", "migrate", "web"))
    app = {"image": "app:1", "depends_on": {migrate: {"condition": "service_completed_successfully"}, cache: {}}}
    checked = {"healthcheck": {"test": "true", "interval": "10s"}}
    services = {
        "proxy": {"image": "nginx", "depends_on": [web], "x-raftyard": {"domains": [f"www{suffix}.example.com"]}},
        "web": app | checked | {"deploy": {"replicas": 2, "update_config": {"order": "start-first"}}},
        "api": app | {"x-raftyard": {"domains": [f"api{suffix}.example.com:8000"]}},
        "admin": app,
        "worker": app | {"deploy": {"replicas": 2}},
        "scheduler": app,
        "migrate": {"image": "app:1", "depends_on": {db: {"condition": "service_healthy"}}},
        "db": checked | {"image": "postgres:17", "volumes": [f"{db}:/var/lib/postgresql/data"]},
        "cache": {"image": "redis:7"},
        "files": {"image": "minio/minio", "volumes": [f"{files}:/data"]},
    }
    for service in services.values():
        if isinstance(needs := service.get("depends_on"), dict):
            service["depends_on"] = {name: {"condition": "service_started"} | how for name, how in needs.items()}
    return {"services": {f"{name}{suffix}": one for name, one in services.items()}, "volumes": {db: {}, files: {}}}


def measure_cpu_s(applications: int) -> float:
    """Rehearse a stack with this many times ten services."""
    parts = [make_application(suffix) for suffix in range(applications)]
    document = {key: {name: one for part in parts for name, one in part[key].items()} for key in parts[0]}
    with TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(json.dumps(document), encoding="utf-8")
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        command = [str(Path(sys.executable).with_name("raftyard")), "rehearse", "-p", "app"]
        subprocess.run(command, cwd=folder, stdout=subprocess.DEVNULL, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def run(options: Options) -> dict[str, Any]:
    """`--runs 3 --factor 10`: the larger stack has this many times the services."""
    runs, factor = number(options, "runs", 3), number(options, "factor", 10)
    small, large = [], []
    for done in range(runs):
        small.append(measure_cpu_s(1))
        large.append(measure_cpu_s(factor))
        talk(f"rehearse: run {done + 1} of {runs}")
    return {
        "runs": runs,
        "factor": factor,
        "ten_services_cpu_s": sample(small),
        "more_services_cpu_s": sample(large),
        "ratio": sample([many_s / few_s for few_s, many_s in zip(small, large, strict=True)]),
    }
