"""Clusters in the networks of providers: NAT, private beside public, only IPv6, and a booted snapshot."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from itertools import permutations
from pathlib import Path

import pytest
from provider_networks import Internet
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("providers")]

PATIENCE_S = 60.0
SERVICE = """
  web{number}:
    image: busybox:1
    init: true
    command: sh -c 'seq 50000 >/tmp/index.html; exec httpd -f -h /tmp'
    ports: ["808{number}:80"]
    deploy: {{placement: {{constraints: [node.id == node_{number}]}}}}
"""
IN_CONNECTOR = "docker exec $(docker ps -qf name=raftyard-connector)"


class Server:
    """A host whose only interfaces are those of the test."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.settings = {"DEFAULT_HOST": "0.0.0.0", "TOKEN": "secret", "RUNTIME": "container"}
        self.settings |= {"DOCKER_HOST": host.engine_url, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        host.run("ip", "link", "delete", "lan")

    def run(self, command: str) -> subprocess.CompletedProcess[str]:
        words = self.host.inside("env", f"--chdir={self.host.folder}", "sh", "-c", f"exec 2>&1; {command}")
        ran = subprocess.run(words, env=os.environ | self.settings, stdout=subprocess.PIPE, text=True, check=False)
        print(f"{self.host.folder.name}$ {command}\n{ran.stdout}")
        return ran

    def wait_for(self, command: str) -> None:
        until(lambda: self.run(command).returncode == 0, PATIENCE_S)

    def serve(self, *words: str) -> None:
        self.host.start(["raftyard", *words], "raftyard.log", **self.settings)
        self.wait_for("raftyard host list | grep 'node_.*yes'")

    def join(self, other: Server, address: str) -> None:
        self.serve("join", f"{address}:7999", "--token", other.run("raftyard host token").stdout.split()[-1])

    def stop(self) -> None:
        self.run("id=$(cat data/lock); kill $id; tail --pid $id -f /dev/null")


@pytest.fixture
def servers(new_hosts: list[Host]) -> list[Server]:
    return [Server(host) for host in new_hosts]


@pytest.fixture
def internet(new_hosts: list[Host]) -> Iterator[Internet]:
    with closing(Internet()) as made:
        yield made


def deploy(*servers: Server) -> None:
    """One service on each of them."""
    services = "".join(SERVICE.format(number=number) for number in range(len(servers)))
    (servers[0].host.folder / "compose.yaml").write_text(f"services:{services}")
    servers[0].wait_for("raftyard stack deploy compose.yaml shop --wait --timeout 50")


def wait_until_connected(*servers: Server) -> None:
    """Each host reaches the service of each other one, by its name and through its published port."""
    for here, there in permutations(range(len(servers)), 2):
        replica = f"$(docker ps -qf label=raftyard.service=shop_web{here})"
        servers[here].wait_for(f"docker exec {replica} wget -q -T 3 -O- web{there} | grep -x 50000")
        servers[here].wait_for(f"curl -sS -m 3 127.0.0.1:808{there} | grep -x 50000")
    servers[0].wait_for("raftyard status --exit-code")


def test_hosts_at_two_providers_find_each_other(servers: list[Server], internet: Internet) -> None:
    behind_nat, two_interfaces, elsewhere = servers
    internet.plug_in(behind_nat.host.pid, "10.0.0.1", provider="first")
    internet.translate("10.0.0.1", "203.0.113.1")
    internet.plug_in(two_interfaces.host.pid, "203.0.113.2")
    internet.plug_in(two_interfaces.host.pid, "10.0.0.2", "10.0.0.0/8", provider="first")
    internet.plug_in(elsewhere.host.pid, "172.31.0.3", provider="second")
    internet.translate("172.31.0.3", "203.0.113.3")
    behind_nat.serve("init")
    two_interfaces.join(behind_nat, "10.0.0.1")
    deploy(behind_nat, two_interfaces)
    assert "203.0.113.2:" not in two_interfaces.run("ss -lnt").stdout

    elsewhere.join(behind_nat, "203.0.113.1")
    deploy(*servers)

    wait_until_connected(*servers)
    assert "0.0.0.0:7998" in two_interfaces.run("ss -lnt").stdout
    seen_from_inside = elsewhere.run("DEFAULT_HOST=203.0.113.2 raftyard host list").stdout
    assert "203.0.113.3" in seen_from_inside and "203.0.113.1" not in seen_from_inside
    for server in servers:
        server.stop()
    for server in servers:
        server.host.start(["raftyard", "serve"], "raftyard.log", **server.settings)
    elsewhere.wait_for("raftyard service restart shop_web2 --wait")
    wait_until_connected(*servers)


def test_hosts_with_only_ipv6_connect_their_services(servers: list[Server], internet: Internet) -> None:
    first, second, _ = servers
    internet.plug_in(first.host.pid, "2001:db8:1::1")
    internet.plug_in(second.host.pid, "2001:db8:2::1")
    first.serve("init")
    second.join(first, "[2001:db8:1::1]")
    deploy(first, second)
    wait_until_connected(first, second)

    first.stop()
    first.serve("serve")
    second.wait_for("docker restart -t 0 $(docker ps -qf name=raftyard-connector)")
    wait_until_connected(first, second)


def test_a_booted_snapshot_does_not_call_other_hosts(servers: list[Server], internet: Internet) -> None:
    first, second, _ = servers
    internet.plug_in(first.host.pid, "203.0.113.1")
    internet.plug_in(second.host.pid, "203.0.113.2")
    first.serve("init")
    second.join(first, "203.0.113.1")
    deploy(first, second)
    wait_until_connected(first, second)
    # Beside running replicas, a connector needs no server.
    second.stop()
    second.wait_for("docker restart -t 0 $(docker ps -qf name=raftyard-connector)")
    second.wait_for(f"{IN_CONNECTOR} wg show all persistent-keepalive | grep '25$'")

    second.host.restart()  # The same disk, at another address.
    internet.plug_in(second.host.pid, "203.0.113.9")

    second.wait_for(f"{IN_CONNECTOR} wg show all endpoints | grep none")
    assert "has the address 203.0.113.2, but this machine does not" in second.run("raftyard serve").stdout
    assert "(none)" in second.run(f"{IN_CONNECTOR} wg show all endpoints").stdout

    second.settings["PEER_HOST"] = "203.0.113.9"
    second.serve("serve")
    wait_until_connected(first, second)
