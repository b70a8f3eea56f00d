"""The connector of networks that span hosts, on a single engine."""

import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import ENGINES, HOME, PODMAN, clear, engine_socket, output, seen, wanted
from msgspec.structs import replace
from waiting import until
from yard_process import ROOT

from raftyard.actors.runtimes.containers.networks import (
    connector_container,
    connector_request,
    local_replicas,
    spanning_networks,
)
from raftyard.actors.runtimes.containers.networks.engine_firewall import is_masqueraded
from raftyard.actors.runtimes.containers.networks.shared_addresses import Mode, NetworkPlace
from raftyard.actors.runtimes.containers.networks.spanning_networks import asks_in_internal
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import Routing
from raftyard.actors.state.specs.containers import Network, Subnet

pytestmark = pytest.mark.engines


class TwoHosts:
    """Another host exists, but never answers. Without `others`, this is the first host."""

    others = True
    mode: Mode = "unencrypted"
    port = 7999
    private_key = ""

    def is_ready(self) -> bool:
        return True

    @property
    def is_standalone(self) -> bool:
        return False

    def has_others(self) -> bool:
        return self.others

    def needs_ipv6(self) -> bool:
        return False

    def find_host_in(self, subnet: object) -> str:
        return ""

    def has_room_for(self, network: str) -> bool:
        return True

    def path_mtu(self) -> int:
        return 1500

    def place_of(self, network: str) -> NetworkPlace | None:
        return NetworkPlace(range="10.64.0.0/10", network=int(network == "shop_front"), me=1)

    def known(self) -> tuple[str, ...]:
        return ()

    def release(self, network: str) -> None:
        raise AssertionError(network)


@pytest.fixture
def engine() -> str:
    return "docker"


@pytest.fixture
def runtime(engine: str, tmp_path: Path) -> Iterator[DockerRuntime]:
    found = DockerRuntime(engine_socket(engine), HOME, tmp_path)
    found.networks.addresses = TwoHosts()
    yield found
    clear(found)


def finds_itself(runtime: DockerRuntime, problem: str = "") -> None:
    """Whether a replica finds another one by name, and its network has this problem."""
    first = runtime.create(wanted(1, image="busybox:1", kind="container"))
    until(lambda: (one := seen(runtime, first)) and one.state == "running")
    asks = ("sh", "-c", "nslookup web | grep -v :53 | grep -q Address.*10 && echo found")
    [line] = output(runtime, runtime.create(wanted(2, *asks, image="busybox:1", kind="container")))
    assert line == "found"

    def told() -> str:
        one = seen(runtime, first)
        assert one is not None
        return dict(one.networks)["shop_default"]

    until(lambda: problem in told() if problem else not told())


def test_replicas_find_each_other_through_the_connector_which_leaves_with_the_last_network(
    runtime: DockerRuntime,
) -> None:
    finds_itself(runtime)
    clear(runtime)
    with runtime._api.client() as client:
        assert not client.containers(all=True, filters={"label": [connector_request.LABEL]})
        assert not client.networks(filters={"label": [connector_request.LABEL]})


def test_a_name_in_an_internal_network_leads_to_healthy_replicas_only(runtime: DockerRuntime) -> None:
    serves = ("sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp")
    inside = {"image": "busybox:1", "kind": "container", "networks": {"back": Network(internal=True)}}
    ill, well = [runtime.create(wanted(task, *serves, **inside)) for task in (1, 2)]
    runtime.observe(Routing(health={ill: False}), {})

    def answers() -> set[str]:
        runtime.list_replicas()
        with runtime._api.client() as client:
            command = client.exec_create(ill, ["sh", "-c", "for n in $(seq 20); do wget -q -O - http://web; done"])
            return set(client.exec_start(command["Id"]).decode().split())

    # Where the connector cannot answer, Docker still resolves the name, but knows nothing of health.
    allowed = {well[:12]} if asks_in_internal(runtime._api) else {ill[:12], well[:12]}
    until(lambda: set() < answers() <= allowed)


def printed(runtime: DockerRuntime, container: str, command: str) -> str:
    runtime.list_replicas()
    with runtime._api.client() as client:
        return str(client.exec_start(client.exec_create(container, command)["Id"]).decode().strip())


@pytest.mark.parametrize("engine", ENGINES)
def test_the_address_of_a_service_on_a_single_host_outlasts_its_replica_and_the_connector(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(TwoHosts, "others", False)
    monkeypatch.setattr(TwoHosts, "mode", "encrypted")
    serves = ("sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp")
    front = runtime.create(replace(wanted(1, image="busybox:1", kind="container"), service="shop_front"))
    old = runtime.create(wanted(2, *serves, image="busybox:1", kind="container"))
    asks = "sh -c 'nslookup -type=a web | grep -o 10.64.1.*'"
    address = until(lambda: printed(runtime, front, asks))
    new = runtime.create(wanted(3, *serves, image="busybox:1", kind="container"))
    runtime.remove(old)
    monkeypatch.setattr(connector_container, "program_of", lambda _: "the next version")
    until(lambda: printed(runtime, front, f"wget -q -T 1 -O - http://{address}") == new[:12])


def test_the_next_connector_knows_the_primary_before_raftyard_does(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(TwoHosts, "others", False)
    monkeypatch.setattr(TwoHosts, "mode", "encrypted")
    monkeypatch.setattr(local_replicas, "MEMBER", local_replicas.NAMES)  # All replicas are members.
    serves = ("sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp")
    standby, primary = [runtime.create(wanted(task, *serves, image="busybox:1", kind="container")) for task in (1, 2)]
    for ranks in ({standby: "", primary: "1"}, {}):
        runtime.observe(Routing(ranks=ranks), {})
        until(lambda: printed(runtime, standby, "wget -q -T 1 -O - http://web") == primary[:12])
        monkeypatch.setattr(connector_container, "program_of", lambda _: "the next version")


@pytest.mark.release("long-engine-tests")
def test_a_network_with_ipv6_does_not_take_the_default_route_of_the_connector(runtime: DockerRuntime) -> None:
    both = Network(enable_ipv6=True, subnets=(Subnet(subnet="fd00:1::/64"),))
    runtime.create(wanted(1, image="busybox:1", kind="container", networks={"back": both}))
    until(lambda: "dev own0" in printed(runtime, f"raftyard-connector-{HOME}", "ip route"))
    default = printed(runtime, f"raftyard-connector-{HOME}", "ip route").splitlines()[0]
    assert default.startswith(("default via 172.", "default via 192.168.")), "the pools of the engine, not of stacks"


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("others", [True, False])
def test_replicas_from_before_other_hosts_keep_running_and_find_new_ones_and_are_found(
    runtime: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, others: bool
) -> None:
    monkeypatch.setattr(TwoHosts, "others", others)
    before = DockerRuntime(runtime.address, HOME, tmp_path)
    serves = ("sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp")

    def start(task: int, service: str, runtime: DockerRuntime = runtime) -> str:
        one = replace(wanted(task, *serves, image="busybox:1", kind="container"), service=f"shop_{service}")
        id = runtime.create(replace(one, siblings=("shop_web", "shop_db")))
        until(lambda: (found := seen(runtime, id)) and found.state == "running")
        return id

    def ask(id: str, name: str) -> str:
        """Which replica answers another one."""
        runtime.list_replicas()
        with runtime._api.client() as client:
            command = client.exec_create(id, ["wget", "-q", "-O", "-", f"http://{name}"])
            return str(client.exec_start(command["Id"]).decode().strip())

    web, db = start(1, "web", before), start(2, "db", before)
    until(lambda: ask(web, "db") == db[:12])

    new_web = start(3, "web")
    assert ask(new_web, "db") == db[:12]
    assert ask(web, "db") == db[:12]

    new_db = start(4, "db")
    runtime.remove(db)
    until(lambda: ask(web, "db") == ask(new_web, "db") == new_db[:12])

    def problem() -> str:
        [(network, why)] = next(one.networks for one in runtime.list_replicas() if one.id == web)
        assert network == "shop_default"
        return why

    until(lambda: "Restart their services" in problem() if others else not problem())
    runtime.remove(web)

    def networks_left() -> list[str]:
        runtime.prune(frozenset())
        with runtime._api.client() as client:
            return [network["Name"] for network in client.networks(names=["shop_default"])]

    until(lambda: networks_left() == ["shop_default--10.64.0.0"])


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", ENGINES)
def test_a_network_without_replicas_at_a_restart_of_the_server_is_connected_again(
    runtime: DockerRuntime, tmp_path: Path
) -> None:
    def start(runtime: DockerRuntime, task: int, network: str) -> str:
        return runtime.create(wanted(task, image="busybox:1", kind="container", networks={network: Network()}))

    def bridges(runtime: DockerRuntime) -> int:
        runtime.list_replicas()
        with runtime._api.client() as client:
            command = client.exec_create(f"raftyard-connector-{HOME}", "ip -json link show type bridge")
            return int(client.exec_start(command["Id"]).count(b"ifname"))

    start(runtime, 1, "back")
    ended = start(runtime, 2, "front")
    until(lambda: bridges(runtime) == 2)
    runtime.remove(ended)

    restarted = DockerRuntime(runtime.address, HOME, tmp_path)
    restarted.networks.addresses = TwoHosts()
    until(lambda: bridges(restarted) == 1)
    start(restarted, 3, "front")
    until(lambda: bridges(restarted) == 2)


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", ENGINES)
def test_networks_work_on_their_own_host_if_the_connector_cannot_start(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connector_request, "machine_python", lambda: "/usr/bin/no-python")
    finds_itself(runtime, "its connector does not start")


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", ENGINES)
def test_one_failed_start_of_the_connector_does_not_leave_a_network_on_its_own_host(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual, faults = connector_request.connector, [{"Cmd": ["/usr/bin/no-python"]}]
    monkeypatch.setattr(connector_request, "connector", lambda *given: usual(*given) | (faults.pop() if faults else {}))
    finds_itself(runtime)
    assert not faults


def faults_of(runtime: DockerRuntime) -> dict[str, str]:
    runtime.list_replicas()
    return {**runtime.networks.faults.current}


def start_waiting_client(runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch):
    """Start Redis, and a client that keeps a connection to it through the connector."""
    monkeypatch.setattr(TwoHosts, "others", False)
    monkeypatch.setattr(TwoHosts, "mode", "encrypted")
    monkeypatch.setattr(spanning_networks, "_REPORT_S", 1.0)
    server = runtime.create(wanted(1, "redis-server", "--protected-mode", "no", image="redis:7", kind="container"))
    asks = "until redis-cli -h web ping; do sleep 0.2; done; redis-cli -h web blpop last 0 >/tmp/got; sleep 999"
    client = runtime.create(replace(wanted(2, "sh", "-c", asks, image="redis:7", kind="container"), service="shop_job"))
    until(lambda: "blocked_clients:1" in printed(runtime, server, "redis-cli info clients"))
    return server, client


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize(
    ("engine", "fault"), [("docker", "stop"), ("docker", "pause"), pytest.param("podman", "stop", marks=PODMAN.marks)]
)
def test_a_frozen_connector_is_reported_and_replaced_and_connections_continue(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    server, client = start_waiting_client(runtime, monkeypatch)
    with runtime._api.client() as engine:
        frozen = engine.inspect_container(f"raftyard-connector-{HOME}")
        engine.pause(frozen["Id"]) if fault == "pause" else os.kill(frozen["State"]["Pid"], signal.SIGSTOP)
        until(lambda: faults_of(runtime) == {"connector": "its connector does not answer"})
        until(lambda: not faults_of(runtime))
        assert engine.inspect_container(f"raftyard-connector-{HOME}")["Id"] != frozen["Id"]
    printed(runtime, server, "redis-cli rpush last word")
    until(lambda: printed(runtime, client, "cat /tmp/got").split() == ["last", "word"])


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", ["docker"])
def test_an_updated_library_replaces_the_connector_and_connections_continue(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def find_connector() -> str:
        assert not faults_of(runtime)
        with runtime._api.client() as engine:
            return engine.inspect_container(f"raftyard-connector-{HOME}")["Id"]

    library = tmp_path / "libc.so.6"
    library.write_text("old")
    monkeypatch.setattr(connector_container, "_MACHINE_CODE", (str(library),))
    server, client = start_waiting_client(runtime, monkeypatch)
    first = find_connector()
    library.write_text("new")
    until(lambda: find_connector() != first)
    printed(runtime, server, "redis-cli rpush last word")
    until(lambda: printed(runtime, client, "cat /tmp/got").split() == ["last", "word"])


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("flush", ["nft flush ruleset", "iptables -P FORWARD DROP; iptables -F"])
def test_flushed_firewall_rules_are_reported_until_docker_restarts(
    runtime: DockerRuntime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flush: str
) -> None:
    monkeypatch.setattr(spanning_networks, "_REPORT_S", 1.0)
    finds_itself(runtime)
    assert not faults_of(runtime)
    subprocess.run(flush, shell=True, check=True)  # `.ci/engines` has a network of its own.
    restarted = DockerRuntime(runtime.address, HOME, tmp_path)
    restarted.networks.addresses = TwoHosts()
    try:
        until(lambda: [*faults_of(runtime)] == [*faults_of(restarted)] == ["firewall"])
    finally:
        subprocess.run([ROOT / ".ci/engines", "restart", "docker", "TERM"], check=True)
    until(lambda: not faults_of(restarted))


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("engine", [PODMAN])
def test_the_flushed_firewall_rules_of_podman_are_restored(
    runtime: DockerRuntime, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(spanning_networks, "_REPORT_S", 1.0)
    finds_itself(runtime)
    subprocess.run(["nft", "flush ruleset"], check=True)
    try:
        until(lambda: "firewall" in faults_of(runtime))
        until(lambda: not faults_of(runtime))
        assert is_masqueraded("10.64.2.1"), "in the network of the stack, too"
        asking = runtime.create(wanted(3, image="busybox:1", kind="container"))
        until(lambda: "Name:" in printed(runtime, asking, "nslookup -type=a web"))
    finally:
        subprocess.run([ROOT / ".ci/engines", "restart", "docker", "TERM"], check=True)
