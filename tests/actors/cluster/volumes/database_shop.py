"""A shop with a database, and where its replicas and data are."""

from typing import Any

from cluster_hosts import ClusterHosts

from raftyard.actors.requests import DescribeService

SHOP = {
    "services": {
        "db": {"image": "postgres", "volumes": ["data:/var/lib/postgresql/data"]},
        "web": {"image": "web", "deploy": {"replicas": 3}},
    },
    "volumes": {"data": None},
}


def described(hosts: ClusterHosts, by: str, service: str = "shop_db") -> Any:
    return hosts.ask(by, DescribeService(service=service))


def where(hosts: ClusterHosts, by: str, service: str = "shop_db") -> list[str]:
    """The nodes of a service's replicas, by address."""
    return sorted(described(hosts, by, service)["load_distribution"])


def home_of(hosts: ClusterHosts, by: str) -> tuple[str, str]:
    """The host of the database, and another one."""
    [address] = where(hosts, by)
    home = "abc"[int(address[-3])]
    return home, "abc".replace(home, "")[0]
