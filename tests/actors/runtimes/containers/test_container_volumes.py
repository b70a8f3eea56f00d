"""The volumes of containers, as their engine lists them."""

from pathlib import Path

import pytest
from fake_engine import FakeEngine, wanted
from msgspec.structs import replace

from raftyard.actors.runtimes.containers.firewall.trials import confine_replica
from raftyard.actors.runtimes.interface import EngineRefused, NamedVolume
from raftyard.actors.state.specs.containers import Mount

DATA = Mount(source="data", target="/data")


@pytest.mark.parametrize("exists", [False, True])
def test_a_container_that_cannot_be_created_leaves_no_new_volume(tmp_path: Path, exists: bool) -> None:
    with FakeEngine(tmp_path) as engine:
        if exists:
            engine.answers["GET /volumes/shop_data"] = 200, {"Name": "shop_data"}
        engine.answers["POST /containers/create"] = 400, {"message": "unknown runtime"}
        engine.answers["DELETE /volumes/shop_data"] = 204, None
        with pytest.raises(EngineRefused, match="unknown runtime"):
            engine.runtime().create(wanted(volumes=(DATA,)))
        assert len(engine.asked("DELETE /volumes/shop_data")) == (not exists)


def test_volumes_are_listed_whoever_created_them(tmp_path: Path) -> None:
    volumes = [
        {"Name": "shop_data", "Driver": "local", "CreatedAt": "2026-01-02T03:04:05.123456789Z", "Labels": None},
        {"Name": "ab" * 32, "Driver": "local"},
        {"Name": "shop_db.1.ab12", "Driver": "local", "Labels": {"raftyard.slot-volume": "/data"}},
        {"Name": "remote", "Driver": "rclone"},
        {"Name": "blog", "Driver": "local", "CreatedAt": "2026-01-02T04:04:05+01:00"},
    ]
    compose = {"Id": "1" * 64, "Names": ["/shop-db-1"], "Mounts": [{"Name": "shop_data"}, {"Type": "bind"}]}
    with FakeEngine(tmp_path) as engine:
        engine.answers["GET /volumes"] = 200, {"Volumes": volumes}
        copying = {"Id": "2" * 64, "Image": "raftyard-program:1", "Mounts": [{"Name": "shop_data"}]}
        engine.answers["GET /containers/json"] = 200, [compose, copying]
        sizes = [{"Name": "shop_data", "UsageData": {"Size": 3_000_000}}, {"Name": "blog", "UsageData": {"Size": -1}}]
        engine.answers["GET /system/df"] = 200, {"Volumes": sizes}
        runtime = engine.runtime()
        assert [one.name for one in runtime.volumes.list_named()] == ["blog", "shop_data"]
        assert runtime.volumes.measured() == (
            NamedVolume(name="blog", created_s=1767323045.0),
            NamedVolume(name="shop_data", created_s=1767323045.0, size_mib=3, users=("shop-db-1",)),
        )


@pytest.mark.parametrize(
    ("settings", "is_writable"),
    [
        ({}, True),
        ({"anywhere": True}, True),
        ({"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}, True),
        ({"driver_opts": {"type": "nfs", "o": "addr=nas", "device": ":/uploads"}}, False),
        ({"driver": "rclone"}, False),
    ],
)
@pytest.mark.parametrize("network_mode", ["", "none"])
def test_a_trial_cannot_write_to_storage_in_the_network(settings: dict, is_writable: bool, network_mode: str) -> None:
    replica = wanted(volumes=(replace(DATA, **settings),), network_mode=network_mode)
    [mount] = confine_replica(replica).spec.volumes
    assert mount.read_only != is_writable
