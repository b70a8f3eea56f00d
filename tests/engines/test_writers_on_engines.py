"""Every engine says who writes to a volume or directory, by whatever name."""

from pathlib import Path

import pytest
from engine_case import HOME, ended, wanted

from raftyard.actors.runtimes.containers.labels import LABEL
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DataMount, Runtime
from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines


def test_a_replica_writes_until_it_has_ended_and_leaves_its_anonymous_volume(runtime: Runtime) -> None:
    kind = {"kind": "container", "image": "busybox:1"} if isinstance(runtime, DockerRuntime) else {}
    replica = wanted(volumes=(Mount(source="data", target="/data"), Mount(target="/own")), **kind)
    id, data = runtime.create(replica), DataMount("shop_data", "/other")
    [writer] = runtime.volumes.writers((data, DataMount("shop_cache", "/data")))
    assert (writer.key, writer.service, writer.stack, writer.mounts) == (replica.key, "shop_web", "shop", (data,))
    runtime.kill(id)
    ended(runtime, id)
    assert runtime.volumes.writers((data,)) == ()
    runtime.remove(id)
    assert {volume.name: volume.users for volume in runtime.volumes.measured()}["shop_web.1:anonymous"] == ()


def test_other_containers_are_found_through_links_and_bound_volumes(containers: DockerRuntime, tmp_path: Path) -> None:
    for name in ("linked", "bound", "read", "below"):
        (tmp_path / name).mkdir()
    (tmp_path / "link").symlink_to("linked")
    mounts = tuple(DataMount(str(tmp_path / name), "/data") for name in ("linked", "bound", "read", "below"))
    binds = [f"{tmp_path}/link:/a", "bound:/b", f"{tmp_path}/read:/c:ro", f"{tmp_path}:/backup"]
    with containers._api.client() as client:
        options = {"type": "none", "o": "bind", "device": f"{tmp_path}/bound"}
        client.create_volume("bound", driver_opts=options, labels={f"{LABEL}home": HOME})
        config = client.create_host_config(binds=binds, network_mode="none")
        client.create_container("busybox:1", "sleep 600", name="by-hand", host_config=config)
        try:
            client.start("by-hand")
            [writer] = containers.volumes.writers(mounts)
        finally:
            client.kill("by-hand")
            client.remove_container("by-hand", force=True)
    assert (writer.name, writer.key, writer.mounts) == ("by-hand", None, mounts[:2])
