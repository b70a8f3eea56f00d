"""One cluster of three processes: `raftyard init`, `raftyard join`, and what happens when one is killed."""

import re
import signal
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from itertools import count
from pathlib import Path
from threading import Event

import pytest
from host_processes import HostProcesses
from waiting import until
from yard_process import Reply, YardProcess

pytestmark = pytest.mark.slow

pytest.importorskip("zmq", reason="pip install -e '.[test]'")

NEXT = Path(__file__).with_name("next_version.py")


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[HostProcesses]:
    made = HostProcesses(tmp_path)
    yield made
    for yard in made.yards.values():
        yard.process.kill()
        yard.process.communicate()


def test_each_node_can_have_a_process_and_its_usual_port(tmp_path: Path) -> None:
    yard = YardProcess(tmp_path, "--processes", NODES="2")
    try:
        started = [yard.wait_for_line(f"^node_{number}: process ").split()[-1] for number in range(2)]
        assert len({*started, str(yard.process.pid)}) == 3
        until(lambda: len(yard.get("/clusters/0/nodes").body["results"]) == 2)
        assert [yard.get("/stats", yard.base + 1 + number).body["id"] for number in range(2)] == ["node_0", "node_1"]
    finally:
        assert yard.stop()[0] == 0


def test_three_processes_are_one_cluster_that_outlives_its_leader(hosts: HostProcesses) -> None:
    hosts.begin()
    service = {"replicas": 9, "reservations": {"slots": 1}}
    assert hosts.yards["b"].call("PUT", "/clusters/0/services/web", service).status in (200, 201)

    def shares(name: str) -> list[int]:
        nodes = hosts.yards[name].get("/clusters/0/nodes").body["results"]
        return [node["stats"].get("load", -1) for node in nodes]

    until(lambda: all(shares(name) == [3, 3, 3] for name in "abc"))
    hosts.yards["a"].stop(signal.SIGKILL)
    until(lambda: sorted(shares("b"))[1:] == [4, 5] and shares("b") == shares("c"))
    hosts.start("a").wait_for_line("to add a host")
    until(lambda: shares("a") == shares("b"))


def test_hosts_can_have_ipv6_addresses(hosts: HostProcesses) -> None:
    try:
        with socket.create_server(("::1", 0), family=socket.AF_INET6):
            pass
    except OSError:
        pytest.skip("this machine has no IPv6")
    hosts.start("a", "init", DEFAULT_HOST="::1")
    hosts.start("b", *hosts.join_command("a"), DEFAULT_HOST="::1")
    until(lambda: hosts.votes("a") == 2)
    listed = hosts.yards["b"].get("/clusters/0/hosts").body["results"]
    assert [host["address"] for host in listed] == [f"[::1]:{hosts.yards[name].base - 1}" for name in "ab"]


@pytest.mark.release("long-tests")
def test_all_hosts_can_have_new_addresses_if_one_is_told_to_the_others(hosts: HostProcesses) -> None:
    hosts.start("a", "init")
    hosts.start("b", *hosts.join_command("a"))
    until(lambda: hosts.votes("a") == 2)
    for name in "ab":
        hosts.yards[name].stop()
    hosts.base += 5
    hosts.start("a")
    hosts.start("b", *hosts.join_command("a")).wait_for_line("to add a host")
    until(lambda: hosts.votes("a") == hosts.votes("b") == 2)

    def ports() -> list[int]:
        nodes = hosts.yards["b"].get("/clusters/0/nodes").body["results"]
        return [int(node["address"].rpartition(":")[2]) for node in nodes]

    until(lambda: ports() == [hosts.yards[name].base + 1 for name in "ab"])


@pytest.mark.release("long-tests")
def test_further_and_nested_clusters_are_on_all_hosts_and_outlive_their_creator(hosts: HostProcesses) -> None:
    hosts.begin()
    assert hosts.yards["b"].call("POST", "/clusters", {"id": "extra", "nodes": 3}).status == 201
    inner = {"replicas": 3, "reservations": {"slots": 20}, "cluster": {}}
    assert hosts.yards["b"].call("PUT", "/clusters/0/services/inner", inner).status == 201

    def nodes(name: str) -> list[str]:
        """The addresses at which nodes answer themselves."""
        reply = hosts.yards[name].get("/clusters/extra/nodes")
        found = [node for node in reply.body.get("results", ()) if node["accessible"]]
        ports = {node["id"]: int(node["address"].rpartition(":")[2]) for node in found}
        return [node for node, port in ports.items() if hosts.yards[name].get("/stats", port).body["id"] == node]

    until(lambda: all(nodes(name) == ["node_0", "node_1", "node_2"] for name in "abc"))
    until(lambda: all(hosts.votes(name, "0.inner") == 3 for name in "abc"))
    hosts.yards["b"].stop(signal.SIGKILL)
    paths = [f"/clusters/{cluster}/services/web" for cluster in ("extra", "0.inner")]
    for path in paths:
        until(lambda path=path: hosts.yards["a"].call("PUT", path, {"replicas": 2}).status in (200, 201))
    hosts.start("b").wait_for_line("to add a host")
    until(lambda: [hosts.yards["b"].get(path).status for path in paths] == [200, 200])


@pytest.mark.release("long-tests")
def test_processes_are_upgraded_one_after_the_other_while_clients_go_on(hosts: HostProcesses) -> None:
    """The new version has a command that the old one cannot read."""
    hosts.begin()
    is_over, acknowledged = Event(), set[str]()

    def create_services() -> None:
        for number in count():
            name, host = f"web-{number}", hosts.yards["abc"[number % 3]]
            try:
                if host.call("PUT", f"/clusters/0/services/{name}", {"replicas": 1}).status in (200, 201):
                    acknowledged.add(name)
            except OSError, HTTPException:
                pass  # This host is being upgraded.
            if is_over.wait(0.05):
                return

    def change_settings(name: str) -> Reply:
        return hosts.yards[name].call("PATCH", "/clusters/0/settings", {"preemption": False})

    def upgrade(name: str) -> None:
        before = len(acknowledged)
        assert hosts.yards[name].stop()[0] == 0
        until(lambda: len(acknowledged) > before + 10)
        hosts.start(name, program=NEXT).wait_for_line("to add a host")
        until(lambda: hosts.votes(name) == 3)

    with ThreadPoolExecutor() as pool:
        creating = pool.submit(create_services)
        try:
            upgrade("a")
            refused = pool.submit(change_settings, "a")
            upgrade("b")
            reply = refused.result()
            assert reply.status == 409, reply
            assert "not all hosts support this yet, so nothing was changed" in str(reply)
            upgrade("c")
            until(lambda: all(change_settings(name).status == 200 for name in "abc"))
        finally:
            is_over.set()
        creating.result()

    def has_everything(yard: YardProcess) -> bool:
        versions = [host["version"] for host in yard.get("/clusters/0/hosts").body["results"]]
        found = [yard.get(f"/clusters/0/services/{name}").status == 200 for name in acknowledged]
        return [version.partition("+")[0] for version in versions] == ["99.0"] * 3 and all(found)

    for yard in hosts.yards.values():
        until(lambda yard=yard: has_everything(yard))  # type: ignore[misc]
    newcomer = hosts.join_command("b")
    hosts.yards["a"].stop()
    for name, arguments, told in (
        ("a", (), "requires a newer version than Raftyard .* install the version of its other hosts, 99.0"),
        ("d", newcomer, "incompatible version: it requires a newer version, and runs Raftyard 99.0"),
    ):
        older = hosts.start(name, *arguments)
        assert older.process.wait(60) == 2
        assert re.search(told, older.stop()[1])
