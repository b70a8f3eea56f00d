"""A shop and a blog for the pictures in the documentation: the real page, with answers that never change."""

from collections.abc import Callable
from math import sin
from typing import Any

from large_cluster import LargeCluster
from problem_examples import EXIT, service as problem_with

from raftyard.actors import requests as m
from raftyard.actors.problems.headline import health_of
from raftyard.actors.requests import DescribeLogs
from raftyard.api.interface import LogLines

SAMPLES = 60
SERVICES = (  # name, image, replicas, version, its age in seconds, CPU in thousandths of a core, MiB, published port
    ("blog_site", "ghost:5", 2, 4, 260_000, 90, 410, None),
    ("blog_db", "mysql:8.4", 1, 1, 1_900_000, 40, 630, None),
    ("shop_api", "registry.example.com/shop/api:2.3", 3, 12, 190, 420, 760, None),
    ("shop_cache", "redis:7", 1, 2, 700_000, 30, 120, None),
    ("shop_db", "postgres:17", 1, 3, 1_200_000, 230, 1_840, None),
    ("shop_web", "nginx:1.27", 3, 8, 7_300, 110, 96, 8080),
    ("shop_worker", "registry.example.com/shop/api:2.3", 4, 11, 86_000, 880, 1_310, None),
)
DOMAINS = {"blog_site": "blog.example.com", "shop_web": "shop.example.com"}


class ExampleShop(LargeCluster):
    """One update has failed, and was rolled back. Everything else is well."""

    def __init__(self) -> None:
        super().__init__(5, is_simulated=False)

    def _health(self) -> dict[str, Any]:
        message = "1 of 3 replicas failed; rolled back"
        failed = problem_with("shop_api", running=3, update="rollback_completed", update_message=message, exit=EXIT)
        activity = {
            "services": len(SERVICES),
            "running": sum(facts[2] for facts in SERVICES),
            "pending": 0,
            "starting": 0,
        }
        return health_of([failed], activity | {"updating": [], "nodes": self.nodes_count, "closed": []})

    def cluster(self, cluster: str, view: str, page: Any) -> dict[str, Any]:
        return super().cluster(cluster, view, page) | {"services": [_load(*facts) for facts in SERVICES]}

    def ask(self, cluster: str, message: Any, within_s: float = 1.0) -> dict[str, Any]:
        match message:
            case m.DescribeServices():
                results = [_summary(*facts) for facts in SERVICES]
                return {"metadata": {"count": len(results)}, "results": results}
            case m.DescribeUsage():
                return {"ages_s": [15 * i for i in range(SAMPLES)][::-1], "services": dict(map(_history, SERVICES))}
        return super().ask(cluster, message, within_s)

    def logs_later(self, _cluster: str, _query: DescribeLogs, done: Callable[[LogLines], None]) -> None:
        """Nothing was written."""
        done(LogLines([], 0, {}))


def _load(name: str, _: str, replicas: int, version: int, _age: float, cpu: int, memory: int, _port: Any) -> Any:
    used = {"cpu_milli": cpu, "memory_mib": memory}
    return {
        "name": name,
        "stack": name.partition("_")[0],
        "mode": "replicated",
        "version": version,
        "replicas": replicas,
        "placed": replicas,
        "running": replicas,
        "pending": 0,
        "completed": 0,
        "given_up": 0,
        "load_distribution": {f"node_{i}": 1 for i in range(replicas)},
        "usage": {metric: {"mean": total / replicas, "total": total} for metric, total in used.items()},
    }


def _summary(
    name: str, image: str, replicas: int, version: int, age_s: float, _cpu: int, _memory: int, port: int | None
) -> Any:
    ports = [{"published": port, "target": 80, "mode": "ingress"}] if port else []
    domains = [{"url": f"https://{DOMAINS[name]}"}] if name in DOMAINS else []
    spec = {"image": image, "ports": ports}
    shown = {"address": "0.0.0.0", "published": port, "target": 80, "protocol": "tcp", "publisher": "proxy"}
    service = {"name": name, "version": version, "version_age_s": age_s, "spec": spec, "domains": domains}
    return service | {"published_ports": [shown] if port else []}


def _history(facts: Any) -> tuple[str, Any]:
    """Load that rises and falls."""
    name, *_, cpu, memory, _port = facts
    waves = [1 + 0.3 * sin(i / 6 + memory) + 0.2 * sin(i / 2.3 + cpu) for i in range(SAMPLES)]
    return name, {
        "cpu_milli": [cpu * wave for wave in waves],
        "memory_mib": [memory * (0.94 + 0.06 * wave) for wave in waves],
    }
