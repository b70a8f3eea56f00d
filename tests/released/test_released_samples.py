"""The data of every release opens with exactly the state that is pinned beside it in `samples/`.

If this fails, the change alters what stored data means. Put it behind a new log rule, and do not change the samples.
"""

import re
from pathlib import Path

import pytest
from plain_values import find_differences
from project_paths import ROOT
from sample_replay import BankAccounts, describe_sample, list_samples, read_pinned, unpack_sample

from raftyard.actors import Replicated, Virtual
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands

MAX_SHOWN_DIFFERENCES = 40
SHOPS = [name for name in list_samples() if name.endswith("-shop")]
BANKS = [name for name in list_samples() if not name.endswith(("-shop", "-market"))]


def compare_sample(name: str, folder: Path) -> list[str]:
    return list(find_differences(read_pinned(name), describe_sample(name, folder)))


def test_every_release_has_a_sample() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    lines = re.findall(r"^Released (?:on|in) .*", changelog, re.MULTILINE)
    released = set(re.findall(r"`([0-9a-f]{8})`", "\n".join(lines)))

    assert "f1083165" in released
    assert released <= {name.split("-")[1] for name in list_samples()}, "record it with record_sample.py"


@pytest.mark.slow
@pytest.mark.parametrize("name", list_samples())
def test_a_sample_opens_with_the_pinned_state(name: str, tmp_path: Path) -> None:
    differences = compare_sample(name, tmp_path)

    if differences:
        pytest.fail("\n".join([f"{len(differences)} differences:", *differences[:MAX_SHOWN_DIFFERENCES]]))


@pytest.mark.slow
@pytest.mark.parametrize("name", BANKS)
def test_a_program_reads_the_state_of_its_machine(name: str, tmp_path: Path) -> None:
    unpack_sample(name, tmp_path)

    with Virtual(seed=1) as system, Replicated(system, "bank", BankAccounts, data=tmp_path / "bank") as bank:
        assert bank.read() == read_pinned(name)["bank"]["bank"]["state"]


@pytest.mark.slow
@pytest.mark.parametrize("name", SHOPS)
def test_a_shop_has_data_in_its_volumes_and_was_rolled_back(name: str) -> None:
    cluster = read_pinned(name)["data"]["0"]
    services = {service["name"]: service for service in cluster["state"]["services"]}
    rolled_back = [services[name] for name in ("shop_web", "shop_worker", "blog_web")]
    with_data = {volume["name"] for volume in cluster["state"]["volumes"] if volume["has_data"]}

    assert [service["spec"]["image"] for service in rolled_back] == ["shop:2", "shop:2", "shop:1"]
    assert {service["update"]["state"] for service in rolled_back} == {"rollback_completed"}
    assert with_data >= {"shop_data", "shop_uploads"}
    assert sum(map(len, cluster["replicas"].values())) == 6


@pytest.mark.slow
def test_the_market_is_stored_both_as_commands_and_as_a_snapshot() -> None:
    pinned = read_pinned("0.10.0-6d6d179a-market")

    assert not pinned["backup"]["0"].get("snapshot")
    assert pinned["data"]["0"]["snapshot"]["index"] > max(map(int, pinned["backup"]["0"]["entries"]))


@pytest.mark.slow
def test_a_replay_under_the_newest_rules_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    apply = ClusterState.apply

    def apply_newest_rules(state, index, term, command):
        state._tables.follow_rules(commands.RULES)
        return apply(state, index, term, command)

    monkeypatch.setattr(ClusterState, "apply", apply_newest_rules)

    differences = compare_sample("0.6.0-bc26800f-shop", tmp_path)

    assert "/data/0/state/services/1 (shop_web)/spec/image: was 'shop:2', is 'shop:bad'" in differences
