"""A new image may no longer declare the volume in which its predecessor kept its data."""

from pathlib import Path

import pytest
from engine_case import ask_engine, output, wanted
from msgspec.structs import replace

from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines

BUSYBOX = Path(__file__).parents[2] / "build/engines/busybox.tar"
COMMAND = 'CMD ["sh", "-c", "ls /data; touch /data/keys"]'


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
@pytest.mark.parametrize(("name", "is_kept"), [("redis", True), ("app", False)])
def test_only_a_database_keeps_it_and_the_advised_mount_brings_it_back(containers, name: str, is_kept: bool) -> None:
    old, new = f"{name}:with-volume", f"{name}:without-volume"
    ask_engine(containers._api.url, "import", "-c", COMMAND, "-c", "VOLUME /data", str(BUSYBOX), old)
    ask_engine(containers._api.url, "import", "-c", COMMAND, str(BUSYBOX), new)

    def describe(task: int, image: str, *mounts: Mount):
        replica = wanted(task, kind="container", image=image, volumes=mounts)
        return replace(replica, slot=1, spec=replace(replica.spec, command=()))

    def list_files(replica) -> list[str]:
        id = containers.create(replica)
        files = output(containers, id)
        containers.remove(id)
        return files

    assert list_files(describe(1, old)) == []
    assert containers.images.list_volumes(describe(2, new), new) == (("/data",) if is_kept else ())
    assert list_files(describe(2, new)) == (["keys"] if is_kept else [])
    assert list_files(describe(3, new, Mount(target="/data"))) == ["keys"]
