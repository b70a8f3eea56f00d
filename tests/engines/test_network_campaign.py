"""Random faults on three hosts with a real network, while clients call the cluster through any of them.

RAFTYARD_SEED repeats the faults, not what the machine makes of them; RAFTYARD_CAMPAIGN=full has 200 instead of 20.
"""

import os
import random
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest
from calling_clients import Clients
from network_cluster import replace_disk, start_cluster, view_at, wait_for_agreement
from network_hosts import PATIENCE_S, NetworkHost, network, skip_without_namespaces
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("host-campaigns")]


class AnyHost:
    """The REST API, for each request on another host."""

    wait_s = 1.0  # The host may be paused or cut off.

    def __init__(self, hosts: Sequence[NetworkHost]) -> None:
        self._hosts = hosts

    def call(
        self, method: str, path: str, body: Any = None, key: str | None = None, timeout_s: float = 10.0
    ) -> tuple[int, Any]:
        return random.choice(self._hosts).ask(method, path, body, key, timeout_s)


FAULTS: dict[str, Callable[[NetworkHost], AbstractContextManager[None]]] = {
    "cut off": lambda host: host.losing("input", "output"),
    "hears nothing": lambda host: host.losing("input"),
    "is not heard": lambda host: host.losing("output"),
    "paused": NetworkHost.paused,
    "killed": NetworkHost.killed,
}
"""What happens to one host."""
LOST_DISK = "loses its disk"


def hurt(victim: NetworkHost, fault: str, clients: Clients) -> None:
    """The other two hosts are a majority, and have to answer all the time."""
    with FAULTS[fault](victim):
        wait_for_answers(clients)
    wait_for_answers(clients)


def lose_disk(hosts: Sequence[NetworkHost], victim: NetworkHost, clients: Clients) -> None:
    """Until the host votes again there are two voters, both of which are needed."""
    victim.end()
    wait_for_answers(clients)
    replace_disk(victim, next(host for host in hosts if host is not victim))
    until(lambda: all(view_at(host).voters == len(hosts) for host in hosts), PATIENCE_S)


def wait_for_answers(clients: Clients) -> None:
    """Until each client that insists has begun a call and got its answer."""
    sent = {client: client.sent for client in clients.insisting}

    def is_answered() -> bool:
        clients.check_failures()
        return all(len(client.acknowledged) > before for client, before in sent.items())

    until(is_answered, PATIENCE_S)


def check_each_host(hosts: Sequence[NetworkHost], clients: Clients) -> None:
    """The leader answers from its own state, so let each host lead."""
    for host in hosts:
        target = {"target": f"{host.address}:8001"}
        until(lambda target=target: hosts[0].call("POST", "/clusters/0/transfer", target), PATIENCE_S)
        clients.check_acknowledged()


def test_nothing_acknowledged_is_lost_or_applied_twice(tmp_path: Path) -> None:
    skip_without_namespaces()
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance = random.Random(seed)
    rounds = 200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 20
    faults = ([*FAULTS, LOST_DISK] * rounds)[:rounds]
    chance.shuffle(faults)
    with network(tmp_path, 3) as hosts:
        start_cluster(hosts)
        clients = Clients(AnyHost(hosts), insisting=2, giving_up=1, reading=1)
        clients.start()
        for number, fault in enumerate(faults):
            victim = chance.choice(hosts)
            print(f"round {number}: {victim.address} {fault}")
            clients.shared.number = number // 5  # A history is short enough to be checked.
            if fault == LOST_DISK:
                lose_disk(hosts, victim, clients)
            else:
                hurt(victim, fault, clients)
        clients.stop()
        wait_for_agreement(hosts)
        check_each_host(hosts, clients)
        clients.check_history()
