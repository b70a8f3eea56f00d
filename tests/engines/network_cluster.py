"""A cluster with one server on each of several hosts with a real network."""

import re
import shutil
from collections.abc import Sequence
from typing import NamedTuple

from network_hosts import PATIENCE_S, NetworkHost
from waiting import until

JOIN = re.compile(r"to add a host, run there: (raftyard join .*)")


def join_command(host: NetworkHost) -> str:
    """As the host prints it."""
    return until(lambda: JOIN.search(host.log()), PATIENCE_S)[1]


def start_cluster(hosts: Sequence[NetworkHost]) -> None:
    first, *others = hosts
    first.serve("raftyard init")
    for host in others:
        host.serve(join_command(first))
    wait_for_agreement(hosts)


class HostView(NamedTuple):
    """What one host knows of the cluster."""

    leader: str
    """The address of its host, or nothing."""
    voters: int
    services: dict[str, int]
    """Their replicas."""


def view_at(host: NetworkHost) -> HostView:
    cluster = host.call("GET", "/clusters/0/stats")
    if cluster is None:
        return HostView("", 0, {})
    leader = (cluster["leader"] or "").partition(":")[0]
    voters = sum(bool(node["votes"]) for node in cluster["nodes"])
    return HostView(leader, voters, {service["name"]: service["replicas"] for service in cluster["services"]})


def leader_of(hosts: Sequence[NetworkHost]) -> NetworkHost:
    """Once the first of them knows it."""
    address = until(lambda: view_at(hosts[0]).leader, PATIENCE_S)
    return next(host for host in hosts if host.address == address)


def wait_for_agreement(hosts: Sequence[NetworkHost], acknowledged: dict[str, int] | None = None) -> None:
    """Until all hosts know the same leader, a voter on each, and the same services with all acknowledged ones."""

    def agree() -> bool:
        view = view_at(hosts[0])
        if not view.leader or view.voters != len(hosts):
            return False
        is_complete = view.services.items() >= (acknowledged or {}).items()
        return is_complete and all(view_at(host) == view for host in hosts[1:])

    until(agree, PATIENCE_S)


def replace_disk(lost: NetworkHost, helper: NetworkHost) -> None:
    """As docs/hosts.md says: remove the host through another one, and join again with an empty folder."""
    shutil.rmtree(lost.folder / "data")
    join = until(lambda: re.search("raftyard join .*", helper.shell("raftyard host token", code=None)), PATIENCE_S)[0]
    refusal = re.compile(r"is the address of host (\w+)")
    id = until(lambda: refusal.search(lost.shell(join, code=2)), PATIENCE_S)[1]

    def is_removed() -> bool:
        helper.shell(f"raftyard host remove {id}", code=None)
        known = helper.call("GET", "/clusters/0/hosts")
        return known is not None and id not in [host["id"] for host in known["results"]]

    until(is_removed, PATIENCE_S)
    lost.serve(join)
