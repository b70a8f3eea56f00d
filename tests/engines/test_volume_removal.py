"""Which volumes end with a container: its own anonymous ones, and none that it mounts by name."""

import pytest
from engine_case import HOME, ask_engine, clear, list_volumes, output, wanted

from raftyard.actors.runtimes.containers.helper_containers import HelperContainers, machine_program
from raftyard.actors.state.specs.containers import Mount, MountedFile

pytestmark = pytest.mark.engines


@pytest.fixture
def inherited(containers):
    """An anonymous volume with data, whose container is gone, as after a takeover."""
    engine = containers._api.url
    ask_engine(engine, "run", "--name", "first", "--volume", "/data", "busybox:1", "sh", "-c", "echo kept >/data/note")
    name = ask_engine(engine, "inspect", "--format", "{{range .Mounts}}{{.Name}}{{end}}", "first")
    ask_engine(engine, "rm", "first")
    yield name
    clear(containers)
    ask_engine(engine, "volume", "rm", "--force", name)


def test_a_replica_leaves_its_data_but_not_its_secrets(containers, inherited):
    before = list_volumes(containers._api)
    replica = wanted(
        *(1, "cat", "/data/note"),
        kind="container",
        image="busybox:1",
        read_only=True,
        volumes=(Mount(source=inherited, target="/data", exact_name=True),),
        secrets=tuple(MountedFile(target=path, content="secret") for path in ("/run/secrets/key", "/data/key")),
    )
    for _ in range(2):
        id = containers.create(replica)
        assert output(containers, id) == ["kept"]
        assert len(list_volumes(containers._api) - before) == 2
        containers.remove(id)
        assert list_volumes(containers._api) == before


def test_a_helper_leaves_the_volume_that_it_has_read(containers, inherited):
    helpers = HelperContainers(containers._api, "raftyard.reader", HOME)
    body = machine_program(["cat", "/data/note"], binds=[f"{inherited}:/data:ro"], network="none")
    assert helpers.run(body) == (0, "kept\n")
    assert inherited in list_volumes(containers._api)


def test_a_container_of_an_earlier_version_leaves_its_data(containers, inherited):
    containers.remove(ask_engine(containers._api.url, "create", "--volume", f"{inherited}:/data", "busybox:1", "true"))
    assert inherited in list_volumes(containers._api)
