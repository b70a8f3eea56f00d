"""Processes stay with the data of their volumes, as containers do: two hosts, each with directories of its own."""

import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from host_processes import HostProcesses
from waiting import until
from yard_process import RUN, Reply, YardProcess, send

pytestmark = pytest.mark.slow

WRITES = "echo started >>$RAFTYARD_ROOT/data/log; exec sleep 1000"


class ProcessHosts(HostProcesses):
    """They run real processes."""

    def start(self, name: str, *arguments: str, program: Path = RUN) -> YardProcess:
        (self.folder / name).mkdir(exist_ok=True)
        port = str(self.base + 10 + 20 * "abcd".index(name))
        settings = {"PORT": port, "RUNTIME": "process", "TOKEN": "token"}
        self.yards[name] = yard = YardProcess(self.folder / name, *arguments, program=program, **settings)
        return yard

    def call(self, method: str, path: str, body: Any = None) -> Reply:
        data = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/json", "Authorization": "Bearer token"}
        return send(method, f"http://localhost:{self.yards['a'].base}/clusters/0/{path}", data, headers)

    def deploy(self, **services: Any) -> None:
        """Each writes to its directory /data whenever it starts."""
        command = {"command": ["sh", "-c", WRITES], "stop_grace_period": "0s"}
        specs = {name: command | service for name, service in services.items()}
        reply = self.call("PUT", "stacks/shop", {"services": specs, "volumes": {"data": None}})
        assert reply.status in (200, 201), reply
        until(lambda: all(self.node_of(name) for name, spec in specs.items() if spec.get("scale") != 0))

    def nodes(self) -> list[str]:
        return [node["address"] for node in self.call("GET", "nodes").body.get("results", ())]

    def node_of(self, service: str) -> str:
        """The node of its running replica."""
        tasks = self.call("GET", f"services/shop_{service}/tasks").body.get("results", ())
        return next((task["node"] for task in tasks if task["state"] == "RUNNING"), "")

    def starts(self) -> dict[str, int]:
        """How many replicas have written to a volume, by host."""
        found = {}
        for volumes in sorted(self.folder.glob("*/data/.runtimes/volumes")):
            # Servers delete volumes meanwhile, which os.walk tolerates, unlike Path.glob.
            for folder, _, _ in os.walk(volumes):
                with suppress(FileNotFoundError):
                    found[volumes.parents[2].name] = len(Path(folder, "log").read_text().splitlines())
        return found


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProcessHosts]:
    """They are started once for all tests."""
    made = ProcessHosts(tmp_path_factory.mktemp("hosts"))
    try:
        made.start("a", "init")
        made.start("b", *made.join_command("a"))
        until(lambda: len(made.nodes()) == 2)
        yield made
    finally:
        for yard in made.yards.values():
            yard.process.kill()
            yard.process.communicate()


@pytest.fixture
def hosts(both: ProcessHosts) -> Iterator[ProcessHosts]:
    """Without services and volumes."""
    yield both
    both.call("DELETE", "stacks/shop")
    until(lambda: not [*both.folder.glob("*/data/.runtimes/replicas/0-*")])
    for node in both.nodes():
        both.call("PATCH", f"nodes/{node}", {"availability": "active"})

    def delete_volumes() -> bool:
        for volume in both.call("GET", "volumes").body["results"]:
            for copy in volume["copies"]:
                both.call("DELETE", f"volumes/{volume['name']}/nodes/{copy['nodes'][0]}?accept_loss=true")
        return not both.starts()

    until(delete_volumes)


NAMED, ANONYMOUS = {"volumes": ["data:/data"]}, {"volumes": ["/data"]}


@pytest.mark.parametrize("mount", [NAMED, ANONYMOUS], ids=["named", "anonymous"])
def test_a_process_stays_with_its_data_on_a_host_that_drains(hosts: ProcessHosts, mount: Any) -> None:
    hosts.deploy(db=mount, web={})
    until(hosts.starts)
    home = hosts.node_of("db")
    drained = hosts.call("PATCH", f"nodes/{home}", {"availability": "drain"})
    assert drained.body["drain"]["stays"] == ["shop_db"]
    until(lambda: hosts.node_of("web") not in ("", home))
    hosts.deploy(db=mount | {"environment": {"NEW": "1"}}, web={})
    until(lambda: [*hosts.starts().values()] == [2] and hosts.node_of("db") == home)


@pytest.mark.parametrize("mount", [NAMED, ANONYMOUS], ids=["named", "anonymous"])
def test_a_process_moves_with_its_data(hosts: ProcessHosts, mount: Any) -> None:
    hosts.deploy(db=mount)
    home = hosts.node_of("db")
    hosts.call("PATCH", f"nodes/{home}", {"availability": "drain", "drain": {"move_volumes": True}})
    until(lambda: hosts.node_of("db") not in ("", home))
    until(lambda: [*hosts.starts().values()] == [2])  # It continues the same file, and the old copy is deleted.


def test_users_choose_between_copies_and_delete_them(hosts: ProcessHosts) -> None:
    hosts.deploy(db=NAMED)
    until(hosts.starts)
    home = hosts.node_of("db")
    [other] = [node for node in hosts.nodes() if node != home]
    [volume] = hosts.call("GET", "volumes").body["results"]
    assert (volume["name"], volume["nodes"], volume["copies"][0]["users"]) == ("shop_data", [home], ["shop_db"])
    use = "POST", "volumes/shop_data", {"node": other}
    assert hosts.call(*use).body["detail"].startswith("shop_db uses shop_data on ")
    hosts.deploy(db=NAMED | {"scale": 0})
    until(lambda: hosts.call(*use).status == 200)
    hosts.deploy(db=NAMED | {"scale": 1})
    assert hosts.node_of("db") == other
    until(lambda: [*hosts.starts().values()] == [1, 1])
    assert len(hosts.call("GET", "volumes/shop_data").body["copies"]) == 2
    assert hosts.call("DELETE", f"volumes/shop_data/nodes/{home}").status == 200
    assert [*hosts.starts().values()] == [1]
