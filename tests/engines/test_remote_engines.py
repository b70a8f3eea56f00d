"""Nodes whose container engine is on another machine."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from channel_client import ChannelClient
from engine_case import HOME, ask_engine, clear, output, seen, wanted
from network_hosts import skip_without_namespaces
from remote_engine import HERE, PATIENCE_S, THERE, RemoteEngine, make_certificate, remote_engine
from waiting import until
from yard_process import YardProcess, free_base

from raftyard.actors.replicas.engine.probes import probe
from raftyard.actors.runtimes.containers.client.api import Identity
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineAway, EngineRefused
from raftyard.actors.state.specs.containers import Healthcheck, Mount, MountedFile
from raftyard.actors.state.specs.service import HostPort

pytestmark = [pytest.mark.engines, pytest.mark.release("other-engines")]
MODES = ("encrypted", "unencrypted")
NEIGHBOUR = "10.9.0.3"
"""Another machine in the network of the engine."""


@pytest.fixture(scope="module")
def engine() -> Iterator[RemoteEngine]:
    skip_without_namespaces()
    with remote_engine() as engine:
        yield engine


def container(*command: str, **spec: Any) -> Any:
    return wanted(1, *command, kind="container", image="busybox:1", **spec)


@pytest.fixture(scope="module")
def ssh(engine: RemoteEngine) -> Iterator[None]:
    """The user's `ssh` knows the engine's machine as `remote`."""
    folder = engine.serve_ssh()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
        yield


@pytest.mark.parametrize("url", [f"tcp://{THERE}:2376", "ssh://remote"])
@pytest.mark.usefixtures("ssh")
def test_containers_on_another_machine_work_as_local_ones_do(engine: RemoteEngine, tmp_path: Path, url: str) -> None:
    runtime = DockerRuntime(url, HOME, tmp_path, certs=str(engine.certs))
    server = container(
        *("sh", "-c", "cat /etc/greeting; exec httpd -f -p 8080 -h /etc"),
        ports=(HostPort(published=80, target=8080, mode="ingress"),),
        configs=(MountedFile(target="/etc/greeting", content="hello"),),
    )
    try:
        id = runtime.create(server)
        one = seen(runtime, id)
        assert one is not None and one.address == THERE
        until(lambda: not probe(one, Healthcheck(http="/greeting")), PATIENCE_S)
        assert runtime.is_healthy(one, Healthcheck(test=("CMD", "test", "-e", "/etc/greeting"))) == ""
        assert "ended with 1" in runtime.is_healthy(one, Healthcheck(test=("CMD", "false")))
        data = os.urandom(1 << 21)
        command = ChannelClient(runtime, one, "sh", "-c", "cat; exit 7", stdin=True)
        assert (command.exchange(data), command.buffers.problem) == ((7, data, b""), "")
        assert ChannelClient(runtime, one, "echo", "quick", stdin=True).exchange(b"") == (0, b"quick\n", b"")
        runtime.kill(id)
        assert output(runtime, id) == ["hello"]
        with pytest.raises(EngineRefused, match="/srv cannot be mounted, because the container engine is on another"):
            runtime.create(container("true", volumes=(Mount(type="bind", source="/srv", target="/srv"),)))
    finally:
        clear(runtime)


def is_open(address: str, port: int, source: str = HERE) -> bool:
    try:
        socket.create_connection((address, port), timeout=1, source_address=(source, 0)).close()
    except OSError:
        return False
    return True


@pytest.mark.parametrize("url", [f"tcp://{THERE}:2376", "ssh://remote"])
@pytest.mark.usefixtures("ssh")
def test_only_this_host_reaches_the_ports_of_replicas(engine: RemoteEngine, tmp_path: Path, url: str) -> None:
    """The first replica has ports as after an upgrade: the engine has selected them, and nothing protects them."""
    insecure = DockerRuntime(url, HOME, tmp_path, certs=str(engine.certs), allow_insecure=True)
    runtime = DockerRuntime(url, HOME, tmp_path, certs=str(engine.certs))
    command = ("sh", "-c", "httpd -p 81; exec httpd -f -p 80")
    ports = (HostPort(published=80, target=80, mode="ingress"), HostPort(published=40_081, target=81, mode="host"))
    subprocess.run(["ip", "address", "replace", f"{NEIGHBOUR}/24", "dev", "remote"], check=True)
    try:
        older = insecure.create(container(*command, ports=ports))
        older_port = dict(seen(runtime, older).ports)[80]
        until(lambda: is_open(THERE, older_port, NEIGHBOUR))
        address = json.loads(ask_engine(engine.docker()[2], "inspect", older))[0]["NetworkSettings"]["Networks"]
        address = address["shop_default"]["IPAddress"]
        subprocess.run(["ip", "route", "replace", address, "via", THERE], check=True)

        runtime.observe(None, {})
        until(lambda: not is_open(THERE, older_port, NEIGHBOUR), PATIENCE_S)
        assert is_open(THERE, older_port) and is_open(THERE, 40_081, NEIGHBOUR)
        assert not is_open(address, 80, NEIGHBOUR)
        subprocess.run(["ip", "route", "delete", address], check=True)

        engine.run("nft", "delete", "table", "inet", f"raftyard_{HOME}")
        new = runtime.create(wanted(2, *command, kind="container", image="busybox:1", ports=ports[:1]))
        new_port = dict(seen(runtime, new).ports)[80]
        until(lambda: is_open(THERE, new_port))
        assert not is_open(THERE, new_port, NEIGHBOUR) and not is_open(THERE, older_port, NEIGHBOUR)

        insecure.observe(None, {})
        until(lambda: is_open(THERE, new_port, NEIGHBOUR), PATIENCE_S)
    finally:
        clear(runtime)


@pytest.mark.parametrize(("url", "is_source"), [(f"tcp://{THERE}:2376", True), ("ssh://remote", False)])
@pytest.mark.usefixtures("ssh")
def test_volumes_move_to_and_from_another_machine(
    engine: RemoteEngine, tmp_path: Path, url: str, is_source: bool
) -> None:
    there = DockerRuntime(url, HOME, tmp_path, certs=str(engine.certs))
    here = DockerRuntime(os.environ["RAFTYARD_TEST_DOCKER"], HOME, tmp_path)
    source, target = (there, here) if is_source else (here, there)
    volume = Mount(type="volume", source="data", target="/data")
    write = "dd if=/dev/urandom of=/data/large bs=1M count=9 2>/dev/null; md5sum /data/large"
    try:
        written = output(source, source.create(container("sh", "-c", write, volumes=(volume,))))
        settings, reader = source.volumes.send("shop_data")
        writer = target.volumes.receive("shop_data", settings, "0/1")
        reader.write(b"r")
        while (frame := reader.frame(PATIENCE_S)) is not None and frame[0] != b".":
            if frame[0] == b"d":
                writer.write(frame[1])
        assert (frame, writer.frame(PATIENCE_S)) == ((b".", b""), (b".", b""))
        reader.close()
        writer.close()
        assert output(target, target.create(container("md5sum", "/data/large", volumes=(volume,)))) == written
    finally:
        for runtime in (there, here):
            clear(runtime)


def test_an_engine_with_an_unknown_certificate_is_not_trusted(engine: RemoteEngine, tmp_path: Path) -> None:
    make_certificate(tmp_path / "other")
    stranger = DockerRuntime(f"tcp://{THERE}:2376", HOME, tmp_path, certs=str(tmp_path / "other"))
    with pytest.raises(EngineAway, match="certificate verify failed"):
        stranger.list_replicas()


@pytest.mark.usefixtures("ssh")
def test_an_engine_with_two_addresses_is_refused(engine: RemoteEngine, tmp_path: Path) -> None:
    """Otherwise, each of the two connections would remove the replicas of the other."""
    known: dict[Identity, str] = {}
    DockerRuntime("ssh://remote", HOME, tmp_path, known=known).list_replicas()
    second = DockerRuntime(f"tcp://{THERE}:2376", HOME, tmp_path, certs=str(engine.certs), known=known)
    with pytest.raises(EngineRefused, match="and ssh://remote are the same container engine"):
        second.list_replicas()


@pytest.mark.usefixtures("ssh")
def test_the_reason_why_ssh_cannot_connect_is_reported(tmp_path: Path) -> None:
    stranger = DockerRuntime("ssh://nobody@remote", HOME, tmp_path)
    with pytest.raises(EngineAway, match=r"ssh://nobody@remote does not answer: .*Permission denied \(publickey"):
        stranger.list_replicas()


@pytest.mark.timeout(300)
def test_a_service_runs_on_engines_of_two_machines(engine: RemoteEngine, tmp_path: Path) -> None:
    """It answers from both, survives a killed server, moves to the engine that is left, and leaves nothing behind on
    the one that returns."""
    settings = {
        "PORT": str(free_base()),
        "NODES": "2",
        "TOKEN": "",
        "RUNTIME": "container",
        "DOCKER_HOST": os.environ["RAFTYARD_TEST_DOCKER"],
        "ENGINES": f"node_1=tcp://{THERE}:2376?certs={engine.certs}",
    }
    yard = YardProcess(tmp_path, **settings)
    port = yard.base + 50
    try:
        yard.wait_for_line("leads cluster 0")
        for node in ("node_0", "node_1"):
            until(
                lambda node=node: "container" in raftyard(yard, "node", "inspect", node, "-o", "json"),
                PATIENCE_S,
            )
        spec = {"image": "traefik/whoami", "replicas": 4, "stop_signal": "SIGKILL"}
        spec["ports"] = [{"published": port, "target": 80, "mode": "ingress"}]
        (tmp_path / "web.json").write_text(json.dumps(spec))
        raftyard(yard, "service", "create", "web", "--spec", "web.json", "--wait")
        there = containers_of(engine)
        assert len(there) == 2
        until(lambda: answering(port) in there, PATIENCE_S)
        until(lambda: answering(port) not in ("", *there), PATIENCE_S)

        yard.stop(signal.SIGKILL)
        yard = YardProcess(tmp_path, **settings)
        yard.wait_for_line("leads cluster 0")
        until(lambda: len(running(yard)) == 4, PATIENCE_S)
        assert containers_of(engine) == there

        engine.run("ip", "link", "set", "eth0", "down")
        until(lambda: running(yard).count(yard.base + 1) == 4, PATIENCE_S)
        assert answering(port)
        assert containers_of(engine) == there

        engine.run("ip", "link", "set", "eth0", "up")
        until(lambda: not {*there} & {*containers_of(engine)}, PATIENCE_S)
        raftyard(yard, "service", "remove", "web")
        until(lambda: not answering(port) and not containers_of(engine), PATIENCE_S)
    finally:
        print(*yard.lines, yard.stop()[1], sep="\n")


@pytest.mark.parametrize("mode", MODES)
def test_services_on_engines_of_two_machines_find_each_other(engine: RemoteEngine, tmp_path: Path, mode: str) -> None:
    yard = YardProcess(
        tmp_path,
        PORT=str(free_base()),
        NODES="2",
        TOKEN="",
        RUNTIME="container",
        DOCKER_HOST=os.environ["RAFTYARD_TEST_DOCKER"],
        ENGINES=f"node_1=tcp://{THERE}:2376?certs={engine.certs}",
        STACK_NETWORK=mode,
        STACK_ADDRESSES="10.128.0.0/14",
    )
    services = {
        name: {
            "image": "busybox:1",
            "command": ["sh", "-c", f"echo I am {name} >/tmp/index.html; exec httpd -f -p 80 -h /tmp"],
            "stop_signal": "SIGKILL",
            "deploy": {"placement": {"constraints": [f"node.id == {node}"]}},
        }
        for name, node in (("here", "node_0"), ("there", "node_1"))
    }
    (tmp_path / "compose.json").write_text(json.dumps({"services": services}))

    def asks(client: str, name: str) -> str:
        script = f"wget -q -T 2 -O - http://{name} || true"
        return raftyard(yard, "exec", f"far_{client}", "sh", "-c", script).strip()

    try:
        yard.wait_for_line("leads cluster 0")
        raftyard(yard, "stack", "deploy", "compose.json", "far", "--wait")
        until(lambda: asks("here", "there") == "I am there", PATIENCE_S)
        until(lambda: asks("there", "here") == "I am here", PATIENCE_S)
        until(lambda: "All is well" in raftyard(yard, "status"), PATIENCE_S)
        raftyard(yard, "stack", "remove", "far")
        until(lambda: not containers_of(engine), PATIENCE_S)
    finally:
        print(*yard.lines, yard.stop()[1], sep="\n")


@pytest.mark.timeout(300)
def test_a_network_that_becomes_internal_still_connects_two_machines(engine: RemoteEngine, tmp_path: Path) -> None:
    settings = {"NODES": "2", "TOKEN": "", "RUNTIME": "container", "STACK_ADDRESSES": "10.128.0.0/14"}
    here, there = os.environ["RAFTYARD_TEST_DOCKER"], engine.docker()[2]
    yard = YardProcess(
        tmp_path, DOCKER_HOST=here, ENGINES=f"node_1=tcp://{THERE}:2376?certs={engine.certs}", **settings
    )
    server = {"image": "busybox:1", "command": "httpd -f -p 80 -h /etc", "stop_signal": "SIGKILL"}
    services = {
        node: server | {"deploy": {"placement": {"constraints": [f"node.id == {node}"]}}}
        for node in ("node_0", "node_1")
    }

    def find_replica(url: str) -> Any:
        id = ask_engine(url, "ps", "--quiet", "--filter", "label=raftyard.stack=far")
        return json.loads(ask_engine(url, "inspect", id))[0]

    def is_connected() -> bool:
        # Some versions of Docker find no names on other hosts from an internal network.
        address = find_replica(there)["NetworkSettings"]["Networks"]["far_default"]["IPAddress"]
        script = f"wget -q -T 2 -O - http://{address}/passwd || true"
        return "root" in ask_engine(here, "exec", find_replica(here)["Id"], "sh", "-c", script)

    try:
        yard.wait_for_line("leads cluster 0")
        for internal in (False, True):
            file = {"services": services, "networks": {"default": {"internal": internal}}}
            (tmp_path / "compose.json").write_text(json.dumps(file))
            raftyard(yard, "stack", "deploy", "compose.json", "far", "--wait")
            for url in (here, there):
                assert json.loads(ask_engine(url, "network", "inspect", "far_default"))[0]["Internal"] == internal
            until(is_connected, PATIENCE_S)
        raftyard(yard, "stack", "remove", "far")
        until(lambda: not containers_of(engine), PATIENCE_S)
    finally:
        print(*yard.lines, yard.stop()[1], sep="\n")


def containers_of(engine: RemoteEngine) -> list[str]:
    """The host names of the containers there."""
    return subprocess.run(engine.docker("ps", "-q"), capture_output=True, text=True, check=True).stdout.split()


def answering(port: int) -> str:
    """The host name of the replica that answers a request."""
    asked = ["curl", "-s", "--max-time", "20", f"http://127.0.0.1:{port}/cgi-bin/index.cgi"]
    return subprocess.run(asked, capture_output=True, text=True, check=False).stdout.removeprefix("Hostname: ").strip()


def running(yard: YardProcess) -> list[int]:
    """The ports of the nodes of all running replicas."""
    tasks = json.loads(raftyard(yard, "task", "list", "-o", "json"))["results"]
    return sorted(int(task["node"].split(":")[1]) for task in tasks if task["state"] == "RUNNING")


def raftyard(yard: YardProcess, *words: str) -> str:
    """What a command prints that speaks to this server."""
    environment = os.environ | {"PORT": str(yard.base)}
    command = [str(Path(sys.executable).with_name("raftyard")), *words]
    ran = subprocess.run(command, cwd=yard.folder, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout
