"""Clusters on hosts with a real network: the guide, partitions, lost packets, power failures and lost disks."""

import re
import shlex
import shutil
import signal
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from network_cluster import (
    HostView,
    join_command,
    leader_of,
    replace_disk,
    start_cluster,
    view_at,
    wait_for_agreement,
)
from network_hosts import PATIENCE_S, Direction, NetworkHost, network, skip_without_namespaces
from reader import Block, Told, blocks_of, commands_of, is_shown
from waiting import until

# A busy machine may take long; nothing here is timed.
pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

VARIES = re.compile(r"\b[0-9a-f]{8}\b|(?<=entry )\d+|(?<= )\d+\.\d+\.\d+(?= )")
"""IDs of hosts, positions in the log, and versions of Raftyard."""


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[list[NetworkHost]]:
    skip_without_namespaces()
    with network(tmp_path, 3) as made:
        yield made


def create(host: NetworkHost, name: str, replicas: int) -> dict[str, int]:
    """Ask this host until it acknowledges the service."""
    until(lambda: host.call("PUT", f"/clusters/0/services/{name}", {"replicas": replicas}), PATIENCE_S)
    return {name: replicas}


def change_without_leader(hosts: Sequence[NetworkHost], fault: str, *lost: Direction) -> dict[str, int]:
    """Cut off the leader's host, change services on the others, and heal. Returns what was acknowledged."""
    leader = leader_of(hosts)
    others = [host for host in hosts if host is not leader]
    acknowledged: dict[str, int] = {}
    with ThreadPoolExecutor() as pool, leader.losing(*lost):
        # The old leader cannot acknowledge this before it reaches the others again.
        late = pool.submit(leader.call, "PUT", f"/clusters/0/services/{fault}-late", {"replicas": 1})
        for number, host in enumerate(others):
            acknowledged |= create(host, f"{fault}-{number}", number + 1)
        until(lambda: all(view_at(host).leader not in ("", leader.address) for host in others), PATIENCE_S)
        assert not late.done() or late.result() is None
    return acknowledged if late.result() is None else acknowledged | {f"{fault}-late": 1}


def test_acknowledged_changes_survive_when_the_leader_is_cut_off(hosts: list[NetworkHost]) -> None:
    start_cluster(hosts)
    acknowledged = change_without_leader(hosts, "partition", "input", "output")
    wait_for_agreement(hosts, acknowledged)
    acknowledged |= change_without_leader(hosts, "hears-nothing", "input")
    wait_for_agreement(hosts, acknowledged)
    acknowledged |= change_without_leader(hosts, "is-not-heard", "output")
    wait_for_agreement(hosts, acknowledged)


@pytest.mark.release("long-host-tests")
def test_five_hosts_tolerate_one_that_hangs_and_one_that_is_cut_off(tmp_path: Path) -> None:
    skip_without_namespaces()
    with network(tmp_path, 5) as hosts:
        start_cluster(hosts)
        leader = leader_of(hosts)
        lost, *others = [host for host in hosts if host is not leader]
        with leader.paused(), lost.losing("input", "output"):
            acknowledged = create(others[0], "web", 4)
            until(lambda: all(view_at(host).leader not in ("", leader.address) for host in others), PATIENCE_S)
        wait_for_agreement(hosts, acknowledged | create(leader, "api", 2))


@pytest.mark.release("long-host-tests")
def test_hosts_return_after_a_power_failure_and_with_an_empty_disk(hosts: list[NetworkHost]) -> None:
    start_cluster(hosts)
    acknowledged = create(hosts[1], "web", 4)
    for host in hosts:
        host.end(signal.SIGKILL)
    for host in hosts:
        host.serve("raftyard serve")
    wait_for_agreement(hosts, acknowledged)

    first, _, lost = hosts
    lost.end(signal.SIGKILL)
    replace_disk(lost, first)
    wait_for_agreement(hosts, acknowledged | create(lost, "api", 2))


def prints(told: Told, printed: str) -> bool:
    return is_shown(VARIES.sub("#", told.shown or ""), VARIES.sub("#", printed))


def follow(host: NetworkHost, block: Block, token: str = "") -> None:
    """Type the commands of a block on this host, with its own address, and compare what they print."""
    for told in commands_of(block):
        command = re.sub(r"(?<=DEFAULT_HOST=)\S+", host.address, told.command)
        command = command.replace("TOKEN=…", "TOKEN=secret").replace("RY1-…", token)
        if command.startswith("export "):
            host.environment |= dict(word.split("=", 1) for word in shlex.split(command)[1:])
        elif command.startswith(("raftyard init", "raftyard join")):
            host.serve(command)
            until(lambda told=told: not told.shown or prints(told, host.log()), PATIENCE_S)
        elif command == "raftyard host list":  # A reader types it when the hosts have long joined.
            until(lambda told=told, command=command: prints(told, host.shell(command, code=None)), PATIENCE_S)
        else:
            printed = host.shell(command)
            assert prints(told, printed), f"{told.place}: $ {command}\nprints:\n{printed}"


def test_the_guide_for_three_machines_works_as_written(hosts: list[NetworkHost]) -> None:
    for host in hosts:
        del host.environment["DEFAULT_HOST"], host.environment["TOKEN"]
    found, join, control, worker, recover, restore = [
        block for block in blocks_of("docs/hosts.md") if block.kind == "console"
    ]
    first, second, third = hosts
    follow(first, found)
    token = join_command(first).rpartition(" ")[2]
    for host in (second, third):
        follow(host, join, token)
    wait_for_agreement(hosts)
    follow(third, control)
    wait_for_agreement(hosts, {"web": 9})
    follow(first, worker)
    first.shell("raftyard backup monday.raftyard")

    second.end(signal.SIGKILL)
    third.end(signal.SIGKILL)
    first.end(signal.SIGTERM)
    follow(first, recover)
    first.shell("raftyard recover --accept-loss")
    first.serve("raftyard serve")
    alone = HostView(first.address, 1, {"web": 9})
    until(lambda: view_at(first) == alone, PATIENCE_S)

    first.end(signal.SIGKILL)
    shutil.rmtree(first.folder / "data")
    follow(first, restore)
    until(lambda: view_at(first) == alone, PATIENCE_S)
