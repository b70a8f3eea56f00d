"""What released versions keep about an engine opens in every later version. Never change these samples."""

from pathlib import Path

from raftyard.actors.runtimes.containers.images.records import ImageRecords
from raftyard.actors.runtimes.containers.later_tasks import LaterTasks
from raftyard.actors.runtimes.containers.networks.checks import has_removed_settings
from raftyard.actors.state.specs.containers import Network, Subnet

TASKS = '{"3f9c":{"task":7,"node":"node_1","since_ns":1798635600000000000}}'
HOLDS = '{"sha256:ab12":["shop@sha256:cd34","sha256:ab12"]}'
NETWORK = {"Labels": {"raftyard.stack": "shop", "raftyard.stated": "enable_ipv6 mtu subnet=10.5.0.0/24"}}


def test_a_container_that_was_started_again_still_belongs_to_its_later_task(tmp_path: Path) -> None:
    (tmp_path / "tasks.json").write_text(TASKS)
    tasks = LaterTasks(tmp_path / "tasks.json")
    row = tasks.relabelled({"Id": "3f9c", "Labels": {"raftyard.task": "2", "raftyard.node": "node_0"}})
    assert row["Labels"] == {"raftyard.task": "7", "raftyard.node": "node_1"}
    assert tasks.known["3f9c"].since_ns == 1_798_635_600_000_000_000


def test_an_image_is_still_held_for_its_pinned_names(tmp_path: Path) -> None:
    (tmp_path / "images-holds.json").write_text(HOLDS)
    assert ImageRecords(tmp_path / "images.json").holds() == {"sha256:ab12": ["shop@sha256:cd34", "sha256:ab12"]}


def test_a_network_still_knows_which_settings_its_file_had() -> None:
    settings = {"enable_ipv6": True, "driver_opts": {"mtu": "1400"}}
    assert not has_removed_settings(NETWORK, Network(**settings, subnets=(Subnet(subnet="10.5.0.0/24"),)), "shop")
    assert has_removed_settings(NETWORK, Network(**settings), "shop")
