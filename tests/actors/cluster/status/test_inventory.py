"""The lists of machines, volumes and domains say what an operator worries about, also after the loss of a host."""

from typing import Any

import pytest
from checked_yard import CheckedYard
from protected_volumes import Protected
from shop_hosts import DAY_S, ShopHosts, shop

from raftyard.actors.leader.volumes import backups
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribeHealth,
    DescribeMachines,
    DescribeVolume,
    DescribeVolumes,
    ListDomains,
    StopService,
    UpdateNodeRequest,
)

pytestmark = pytest.mark.slow


def machines(hosts: ShopHosts) -> dict[str, Any]:
    return {one["host"][-1]: one for one in hosts.ask("a", DescribeMachines())["results"]}


def domains(hosts: ShopHosts) -> dict[str, Any]:
    return {one["name"].partition(".")[0]: one for one in hosts.ask("a", ListDomains())["results"]}


def test_healthy_hosts_are_summed_up_by_their_domains_and_backups() -> None:
    def details() -> str:
        return hosts.ask("a", DescribeHealth())["details"]

    with ShopHosts() as hosts:
        hosts.soon(lambda: "certificate" in details())
        assert details() == "The certificate of new.example.com is being requested. No volume has a backup."

        document = shop("* * * * * *")
        document["services"]["web"]["x-raftyard"]["domains"].pop()
        hosts.ask("a", ChangeStack(stack="shop", body=document))
        hosts.soon(lambda: details().startswith("3 domains are served. 1 of 2 volumes has a backup."))

        hosts.ask("a", StopService(service="shop_web"))
        hosts.soon(lambda: "2 of 3 domains are served." in details())


def test_the_lists_follow_the_loss_of_hosts() -> None:
    with ShopHosts("* * * * * *") as hosts:
        hosts.soon(lambda: hosts.volumes()["shop_data"]["backups"]["count"])
        found = machines(hosts)
        assert [(one["hostname"], one["usage"]["cpu_percent"]) for one in found.values()] == [
            ("alder", 12),
            ("birch", 32),
            ("cedar", 52),
        ]
        assert sum(one["replicas"] for one in found.values()) == 5
        assert [one["loss"]["stops"] for one in found.values()] == [[], ["shop_db"], ["shop_files"]]
        assert [one["loss"]["without_backup"] for one in found.values()] == [[], [], ["shop_uploads"]]
        assert not any(one["holds_majority"] for one in found.values())
        assert "backups" not in hosts.volumes()["shop_uploads"]
        states = {"admin": "answers", "new": "pending", "shop": "answers", "www": "answers"}
        hosts.soon(lambda: {name: one["state"] for name, one in domains(hosts).items()} == states, 10)
        assert domains(hosts)["shop"]["certificate"]["expires_in_s"] // DAY_S == 90

        hosts.kill("b")
        hosts.soon(lambda: not machines(hosts)["b"]["is_reachable"] and machines(hosts)["b"].get("replicas") == 0)
        found = machines(hosts)
        assert (found["b"]["hostname"], found["b"]["loss"]["stops"]) == ("birch", ["shop_db"])
        assert "usage" not in found["b"]
        assert [one["holds_majority"] for one in found.values()] == [True, False, True]
        assert domains(hosts)["admin"]["problem"] == "No replica of shop_db is running."
        assert domains(hosts)["www"]["state"] == "answers", "a redirect needs no replica"
        hosts.soon(lambda: hosts.volumes()["shop_data"]["backups"]["is_overdue"])

        hosts.kill("c")
        found = machines(hosts)
        assert [one["is_reachable"] for one in found.values()] == [True, False, False], "even without a leader"
        assert "usage" in found["a"]


def test_a_service_without_data_only_stops_if_there_is_no_room_elsewhere() -> None:
    with ShopHosts() as hosts:
        hosts.ask("a", UpdateNodeRequest(node="node_1", body={"availability": "drain"}))
        hosts.ask("a", UpdateNodeRequest(node="node_2", body={"availability": "pause"}))
        for name in ("one", "two"):
            hosts.ask("a", ChangeService(service=name, body={"image": "web", "reservations": {"slots": 40}}))
        hosts.soon(lambda: machines(hosts)["a"]["loss"]["stops"] == ["one", "two"])
        assert machines(hosts)["b"]["stays"] == ["shop_db"]

        hosts.ask("a", UpdateNodeRequest(node="node_2", body={"availability": "active", "capacity": 60}))

        loss = machines(hosts)["a"]["loss"]
        assert (loss["interrupts"], loss["stops"]) == (["one"], ["two"])


def test_the_nodes_of_a_single_process_are_one_machine() -> None:
    with CheckedYard(nodes=3) as yard:
        yard.begin()
        [machine] = yard.ask(DescribeMachines())["results"]

    assert (machine["nodes"], machine["is_here"]) == (["node_0", "node_1", "node_2"], True)
    assert machine["holds_majority"]


def test_the_last_successful_check_is_known_after_one_has_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backups, "CHECK_MS", 3_000)
    with Protected() as yard:

        def summary() -> Any:
            return yard.ask(DescribeVolume(volume="shop_data"))["backups"]

        yard.deploy(schedule="0 0 1 1 *")
        yard.back_up()
        yard.until(lambda: summary()["checked_age_s"] == 0)
        yard.repositories.problem = "a pack is damaged"
        yard.until(lambda: summary()["check_problem"])
        assert summary()["checked_age_s"] >= 3

        yard.repositories.problem = ""
        yard.put(to="sftp:other:/srv", schedule="0 0 1 1 *")
        yard.until(lambda: not summary()["check_problem"])
        assert summary()["checked_age_s"] is None, "another repository has not passed any"


def test_volumes_are_only_measured_if_their_sizes_are_wanted() -> None:
    with Protected() as yard:
        [measured], [plain] = [yard.ask(DescribeVolumes(sizes=sizes))["results"] for sizes in (True, False)]

    assert ("size_mib" in measured["copies"][0], "size_mib" in plain["copies"][0]) == (True, False)
