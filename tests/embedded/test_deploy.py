"""`deploy` of Client and Yard reads projects and documents as the command line does."""

from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard import Yard
from raftyard.actors import InvalidRequest
from raftyard.actors.scenarios import Simulation
from raftyard.api import Client
from raftyard.projects import for_programs as embedded_up

pytestmark = pytest.mark.slow
SHOP = {
    "services": {
        "web": {"image": "web", "environment": {"TEXT": "pa$word $$"}},
        "reset": {"image": "web", "profiles": ["tools"]},
    }
}


@pytest.fixture(scope="module")
def yard() -> Iterator[Yard]:
    with Yard(1, port=0) as yard:
        yield yard


@pytest.fixture(params=["Yard", "Client"])
def cluster(request, yard) -> Iterator[Client]:
    yield yard if request.param == "Yard" else Client(yard.url, token=yard.token)
    yard.undeploy([stack["name"] for stack in yard.ask("GET", "stacks")["results"]])


def specs_in(stack) -> dict:
    return {service["name"]: service["spec"] for service in stack["services"]}


def test_a_directory_is_deployed_with_its_override_variables_and_name(cluster, tmp_path: Path, monkeypatch):
    folder = tmp_path / "My Shop"
    folder.mkdir()
    (folder / "compose.yaml").write_text("services: {web: {image: 'web:$A'}, debug: {image: a, profiles: [debug]}}")
    (folder / "compose.override.yaml").write_text("services: {web: {user: $B}}")
    (folder / ".env").write_text("A=1\nB=me\n")

    [(name, spec)] = specs_in(cluster.deploy(folder)).items()
    assert (name, spec["image"], spec["user"]) == ("myshop_web", "web:1", "me")

    monkeypatch.chdir(folder)
    specs = specs_in(cluster.deploy(name="other", variables={"A": 2}, profiles="debug"))
    assert (sorted(specs), specs["other_web"]["image"]) == (["other_debug", "other_web"], "web:2")
    assert "user" not in specs_in(cluster.deploy("compose.yaml"))["myshop_web"]


def test_a_decoded_document_gets_profiles_and_only_the_given_variables(cluster):
    deployed = cluster.deploy(SHOP, name="shop")
    assert (list(specs_in(deployed)), deployed["warnings"]) == (["shop_web"], [])
    assert specs_in(deployed)["shop_web"]["env"] == {"TEXT": "pa$word $$"}

    specs = specs_in(cluster.deploy(SHOP | {"stack": "shop"}, profiles=["tools"], variables={"word": True}))
    assert (sorted(specs), specs["shop_web"]["env"]) == (["shop_reset", "shop_web"], {"TEXT": "patrue $"})
    assert len(cluster.deploy(SHOP, name="shop")["services"]) == 2


def test_a_simulation_takes_the_same_arguments(tmp_path: Path):
    (tmp_path / "compose.yaml").write_text("services: {web: {image: $IMAGE, profiles: [a]}}")
    with Simulation(1) as simulation:
        assert list(specs_in(simulation.deploy(SHOP | {"stack": "shop"}))) == ["shop_web"]
        deployed = simulation.deploy(tmp_path, name="blog", variables={"IMAGE": "blog"}, profiles="a")
        assert specs_in(deployed)["blog_web"]["image"] == "blog"


def test_the_stored_document_deploys_the_same_again(yard):
    text = "services: {web: {image: 'web:$TAG', environment: [MODE]}, reset: {image: a, profiles: [tools]}}"
    for beside in ({"variables": {"TAG": "1", "MODE": "fast"}}, {"variables": {"TAG": "2"}, "profiles": ["tools"]}):
        version = yard.ask("PUT", "stacks/stored", {"document": text} | beside)["version"]
        assert yard.ask("PUT", "stacks/stored", yard.ask("GET", "stacks/stored/document"))["version"] == version
    yard.undeploy("stored")


def test_what_is_no_project_is_refused(yard, tmp_path: Path):
    for document, message in ((tmp_path, "contains no compose.yaml"), ([], "is empty"), ([tmp_path] * 2, "not a file")):
        with pytest.raises(InvalidRequest, match=message):
            yard.deploy(document)


def test_a_project_that_docker_compose_runs_is_left_to_up(yard, tmp_path: Path, monkeypatch):
    running = SimpleNamespace(is_running=True, is_placeholder=False)
    engine = SimpleNamespace(list_compose_containers=lambda project: [running] * (project == "shop"))
    monkeypatch.setattr(embedded_up, "find_local_engine", lambda _: engine)
    (tmp_path / "compose.yaml").write_text("services: {db: {image: postgres}}")

    with pytest.raises(InvalidRequest, match="Docker Compose is running the project shop"):
        yard.deploy(tmp_path, name="shop")
    assert yard.ask("GET", "stacks")["results"] == []


def test_an_update_that_creates_a_service_beside_that_of_a_stack_warns() -> None:
    with Yard(nodes=1, clock="virtual") as yard:
        yard.deploy({"services": {"web": {"image": "shop:1"}}}, name="shop", within="10s")

        with pytest.warns(UserWarning, match="update creates the new service web; .* write shop_web") as caught:
            yard.update({"web": {"image": "shop:2"}, "other": {"image": "other"}})

        assert len(caught) == 1
        assert sorted(service["name"] for service in yard.services()) == ["other", "shop_web", "web"]
