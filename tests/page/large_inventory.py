"""Twelve hosts with hundreds of volumes and some domains: the real page, with answers that never change."""

from importlib.metadata import version
from typing import Any

from large_cluster import LargeCluster

from raftyard.actors import requests as m
from raftyard.actors.problems.headline import health_of
from raftyard.actors.problems.kinds import problem

HOSTS, VOLUMES = 12, 300
VERSION = version("raftyard")
LOST = 7
DAY_S = 86_400
LONG = "_with_a_name_that_is_much_longer_than_any_column"
NAMES = ("db", "uploads", "cache", "search", "mail")


class LargeInventory(LargeCluster):
    """One host is lost, one is drained, and one has a full disk."""

    def __init__(self) -> None:
        super().__init__(HOSTS, is_simulated=False)
        self.place(services=20, replicas=3)
        self.measured = 0
        """How often engines would have looked at all files."""

    def _health(self) -> dict[str, Any]:
        lost = problem("nodes-unreachable", what="fra-8 (node_7) is unreachable", running="255 replicas are running")
        return health_of([lost], None)

    def ask(self, cluster: str, message: Any, within_s: float = 1.0) -> dict[str, Any]:
        match message:
            case m.DescribeMachines():
                results = [_machine(i) for i in range(HOSTS)]
            case m.DescribeVolumes(sizes=sizes):
                self.measured += sizes
                results = [_volume(i, sizes) for i in range(VOLUMES)]
            case m.ListDomains():
                results = [_domain(i) for i in range(12)]
            case m.DescribeDrains():
                drained = {"id": "node_2", "state": "succeeded", "remaining": [], "can_reboot": True}
                return {"nodes": [drained]}
            case _:
                return super().ask(cluster, message, within_s)
        return {"metadata": {"count": len(results)}, "results": results}


def _name(volume: int) -> str:
    return f"customer{volume // len(NAMES):02}_{NAMES[volume % len(NAMES)]}{LONG if volume == 1 else ''}"


def _machine(i: int) -> dict[str, Any]:
    own = [volume for volume in range(i, VOLUMES, HOSTS) if i > 2]
    loss = {"stops": [_name(volume) for volume in own], "interrupts": ["blog_site"] if i % 2 else []}
    usage = {"cores": 8, "cpu_percent": 7.5 * i, "memory_mib": 1_100 * (i + 1), "memory_total_mib": 16_000}
    usage |= {"disk_free_mib": 2_300 if i == 4 else 150_000 - 9_000 * i, "disk_total_mib": 160_000}
    return {
        "host": f"{i:08x}",
        "engine": "",
        "hostname": "ip-172-31-40-105.eu-central-1.compute.internal" if i == 10 else f"fra-{i + 1}",
        "address": f"10.0.0.{i + 1}",
        "version": VERSION,
        "role": "voter" if i < 5 else "worker",
        "nodes": [f"node_{i}"],
        "is_here": i == 0,
        "is_reachable": i != LOST,
        "holds_majority": False,
        "availability": "drain" if i == 2 else "active",
        "replicas": 0 if i in (2, LOST) else 20 + i,
        "loss": loss | {"without_backup": [_name(volume) for volume in own if volume % len(NAMES) == 2]},
    } | ({} if i == LOST else {"usage": usage})


def _volume(i: int, sizes: bool) -> dict[str, Any]:
    node, is_lost = f"node_{i % HOSTS}", i % HOSTS == LOST
    copy = {"nodes": [node], "data": "current", "is_reachable": not is_lost}
    backups = {
        "count": 11,
        "age_s": 3 * DAY_S if is_lost else 600 * (i + 1) % DAY_S,
        "is_overdue": is_lost,
        "checked_age_s": DAY_S * (i % 6 + 2),
        "under_way": "",
        "problem": "",
        "check_problem": "a pack is damaged" if i == 5 else "",
        "restore_problem": "",
    }
    return {
        "name": _name(i),
        "nodes": [node],
        "where": f"on {node}",
        "services": [_name(i)],
        "copies": [copy | ({"size_mib": 37 * i * i % 9_000 + 12} if sizes and not is_lost else {})],
        "move": None,
    } | ({} if i % len(NAMES) == 2 else {"backups": backups})


def _domain(i: int) -> dict[str, Any]:
    name = f"www.customer{i:02}.example.com{'/api' if i == 3 else ''}"
    certificate = {"name": name, "source": "own" if i == 4 else "acme", "expires_in_s": DAY_S * (5 if i == 4 else 70)}
    ends = {"certificate_problem": f"The certificate of {name} expires in 5 days."} if i == 4 else {}
    service = f"customer{i:02}_web"
    state, problem = ("fails", f"No replica of {service} is running.") if i == LOST else ("answers", "")
    facts = {"name": name, "url": f"https://{name}", "service": service, "state": state, "problem": problem}
    return facts | {"certificate": certificate} | ends
