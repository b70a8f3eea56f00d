"""`raftyard volume` against two nodes with simulated engines, on both of which Docker Compose has left a volume."""

import json
from collections.abc import Iterator
from random import Random
from urllib.request import urlopen

import click.testing
import pytest
from waiting import until

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.requests import DescribeVolume, DescribeVolumeChoice, UseVolume
from raftyard.actors.runtimes.interface import ReplicaKey
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

DATABASE = {"image": "db:1", "volumes": [{"type": "volume", "source": "data", "target": "/data"}]}


@pytest.fixture
def engines() -> list[SimulatedEngine]:
    engines = [SimulatedEngine(Random(number), EngineFaults()) for number in range(2)]
    for number, engine in enumerate(engines):
        engine.volumes.named["data"] = SimulatedVolume(written_ns={ReplicaKey("compose", str(number), 0): 0})
    return engines


@pytest.fixture
def client(engines: list[SimulatedEngine], monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    settings = OrchestratorSettings(
        nodes=2, engines={"container": engines[0]}, node_engines={"0/node_1": engines[1]}, home="home"
    )
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, settings)
        server.start()
        port = server.open(0)
        monkeypatch.setenv("RAFTYARD_API", f"localhost:{port}")
        until(lambda: len(rows()) == 2)
        yield Client(f"http://localhost:{port}")
        server.stop()


def volume(words: str) -> click.testing.Result:
    return click.testing.CliRunner().invoke(main, ["volume", *words.split()])


def rows() -> list[str]:
    return [" ".join(line.split()) for line in volume("list").stdout.splitlines()[1:]]


def refusal(words: str) -> str:
    result = volume(words)
    assert result.exit_code == 1
    return result.stderr


def test_a_copy_is_chosen_and_data_is_only_lost_on_request(client: Client, engines: list[SimulatedEngine]):
    assert sorted(rows()) == ["data node_0 not chosen yet", "data node_1 not chosen yet"]
    client.ask("PUT", "services/db", DATABASE)

    assert volume("use data node_1").stdout == "replicas use the data of data on node_1\n"
    until(lambda: rows() == ["data node_1 current db", "data node_0 other data"])
    assert volume("inspect data").stdout.startswith("The data of data is on node_1. It belongs to db.\n")
    assert "nothing was changed; to continue with that, add --accept-loss" in refusal("use data node_0")
    assert "choose one with --node" in refusal("remove data")
    assert "db uses data on node_1" in refusal("remove data --node node_1 --accept-loss")

    assert volume("remove data --node node_0").stdout == "data deleted on node_0\n"
    assert ["data" in engine.volumes.named for engine in engines] == [False, True]
    until(lambda: rows() == ["data node_1 current db"])

    client.ask("DELETE", "services/db")
    until(lambda: not engines[1].seen())
    until(lambda: "node_1 has the only copy of data; add --accept-loss" in refusal("remove data"))
    until(lambda: volume("remove data --accept-loss").exit_code == 0)
    assert "data" not in engines[1].volumes.named
    until(lambda: rows() == [])
    assert volume("inspect data").exit_code == 4


def test_a_directory_is_named_by_its_path(client: Client, engines: list[SimulatedEngine]) -> None:
    engines[1].volumes.named["/srv/my db"] = SimulatedVolume(written_ns={ReplicaKey("compose", "0", 0): 0})
    mount = {"type": "bind", "source": "/srv/my db", "target": "/data"}
    client.ask("PUT", "services/db", {"image": "db:1", "volumes": [mount]})
    until(lambda: any(one.state == "running" for one in engines[1].seen()))
    assert client.send(DescribeVolume(volume="/srv/my db"))["where"] == "on node_1"
    with urlopen(f"{client.url}/clusters/0/volumes/%2Fsrv%2Fmy%20db") as answer:
        assert json.load(answer)["services"] == ["db"]
    run = click.testing.CliRunner().invoke
    assert run(main, ["volume", "move", "/srv/my db/", "node_0"]).output.endswith("/srv/my db is on node_0\n")
    removed = run(main, ["volume", "remove", "/srv/my db", "--node", "node_1"])
    assert removed.output == "/srv/my db forgotten on node_1; its files stay there until you delete them\n"


def test_every_client_is_told_that_a_copy_may_be_older(client: Client):
    assert client.ask("GET", "volumes/data/nodes/node_1")["dangers"] == []
    assert "dangers" not in client.ask("POST", "volumes/data", {"node": "node_1"})

    [danger] = client.send(DescribeVolumeChoice(volume="data", node="node_0"))["dangers"]
    assert danger["kind"] == "other-data" and danger["sentence"] in refusal("use data node_0")
    assert client.send(UseVolume(volume="data", node="node_0"))["dangers"] == [danger]

    assert volume("remove data --node node_1").exit_code == 0
    until(lambda: len(rows()) == 1)
    assert "node_1 has none of it, so it starts empty" in refusal("use data node_1")
    assert volume("use data node_1 --accept-loss").stdout == "data starts empty on node_1\n"
