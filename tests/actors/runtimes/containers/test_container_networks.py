"""The networks that containers join, and the addresses at which this machine reaches them."""

from pathlib import Path

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.containers.usage import _names_of
from raftyard.actors.state.specs.containers import Healthcheck, Network, Subnet


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["macvlan", "ipvlan"])
def test_a_container_is_reached_through_its_bridge_network(tmp_path: Path, driver: str) -> None:
    drivers = {"shop_a-lan": driver, "shop_default": "bridge"}
    with FakeEngine(tmp_path) as engine:
        networks = [{"Name": name, "Id": name, "Driver": used} for name, used in drivers.items()]
        engine.answers["GET /networks"] = 200, networks
        runtime = engine.runtime()
        id = runtime.create(wanted(networks={"a-lan": Network(driver=driver), "default": Network()}))
        row = engine.row(id, **{"shop_a-lan": "192.168.7.9", "shop_default": "172.18.0.2"})
        engine.answers["GET /containers/json"] = 200, [row]
        assert [seen.address for seen in runtime.list_replicas()] == ["172.18.0.2"]


@pytest.mark.slow
def test_a_container_in_the_network_of_another_is_checked_at_its_address(tmp_path: Path) -> None:
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        owner = runtime.create(wanted())
        id = runtime.create(
            wanted(service="shop_sidecar", task=2, network_mode="service:shop_web", healthcheck=Healthcheck(tcp=80))
        )
        body = engine.created()
        assert body["HostConfig"]["NetworkMode"] == f"container:{owner}"
        assert "ExposedPorts" not in body
        rows = [engine.row(owner, shop_default="172.18.0.2"), engine.row(id)]
        engine.answers["GET /containers/json"] = 200, rows
        assert [(seen.address, seen.ports) for seen in runtime.list_replicas()] == [
            ("172.18.0.2", ()),
            ("172.18.0.2", ((80, 80),)),
        ]


def test_addresses_of_other_machines_are_reserved(tmp_path: Path) -> None:
    subnet = Subnet(subnet="192.168.7.0/24", aux_addresses={"router": "192.168.7.1"})
    with FakeEngine(tmp_path) as engine:
        engine.runtime().create(wanted(networks={"lan": Network(driver="macvlan", subnets=(subnet,))}))
        (asked,) = engine.asked("POST /networks/create")
    expected = {"Subnet": "192.168.7.0/24", "AuxiliaryAddresses": {"router": "192.168.7.1"}}
    assert asked.body["IPAM"]["Config"] == [expected]


def test_a_network_that_was_removed_with_its_last_container_is_created_again(tmp_path: Path) -> None:
    with FakeEngine(tmp_path) as engine:
        engine.answers["GET /networks"] = 200, [{"Name": "shop_default", "Id": "of-compose", "Driver": "bridge"}]
        runtime = engine.runtime()
        runtime.remove(runtime.create(wanted()))
        assert not engine.asked("POST /networks/create")

        engine.answers["GET /networks"] = 200, []
        runtime.create(wanted(task=2))
        assert [asked.body["Name"] for asked in engine.asked("POST /networks/create")] == ["shop_default"]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("0::/system.slice/docker-ID.scope/init", {"": "system.slice/docker-ID.scope"}),
        ("0::/docker/ID/init.scope", {"": "docker/ID"}),
        ("0::/machine.slice/libpod-ID.scope/container", {"": "machine.slice/libpod-ID.scope"}),
        ("4:cpu,cpuacct:/docker/ID", {"cpu": "docker/ID", "cpuacct": "docker/ID"}),
        ("0::/user.slice", {}),
    ],
)
def test_usage_is_that_of_the_whole_container(line: str, expected: dict[str, str]) -> None:
    assert _names_of("ID", [line]) == expected
