"""What the command line and the metrics say about a database with standbys."""

import json
from urllib.request import urlopen

import pytest
import yaml
from cluster_hosts import identity
from database_hosts import SERVICE, VOLUME, shop
from served_database import served_database

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import compose_file
from raftyard.actors.rollouts import progress
from raftyard.actors.runtimes.simulated.database_data import DatabaseData
from raftyard.cli.client.replica_names import running_replica

pytestmark = pytest.mark.release("long-tests")


def test_the_primary_and_a_missing_standby_are_shown():
    with served_database() as served:
        hosts = served.hosts
        assert hosts.protect() == "a"
        hosts.run(0.5)
        assert served.run("status").startswith("All is well: all 3 replicas are running.")
        shown = served.run("service inspect shop_db")
        assert "primary on node_0 (replica 1): serving\nstandby on node_1 (replica 2): streaming, " in shown
        assert "it survives the failure of any one host" in shown

        hosts.replace_after(3)
        hosts.power_off("a")
        hosts.run(8)
        primary = hosts.node_of(hosts.primary())
        status = served.run("status --exit-code", 1)
        assert "shop_db has one of two standbys: node_0 is down. Another failure would stop it." in status
        assert "volume" not in status
        standbys = served.client.service(SERVICE)["standbys"]
        assert (standbys["primary"], standbys["survives_failure"]) == (primary, False)
        assert standbys["members"][0] | {"task": 0} == {
            "slot": 1,
            "node": "node_0",
            "task": 0,
            "role": "standby",
            "state": "unreachable",
            "lag_bytes": None,
            "error": None,
        }
        assert [line.split()[2] for line in served.run("ps").splitlines() if "primary" in line] == [primary]
        assert running_replica(served.client, SERVICE)["role"] == "primary"
        assert f"of shop_db on {primary} was elected primary" in served.run("events")

        other = hosts.node_of(hosts.standbys()[0])
        assert "it stops, because it needs two of its three hosts: node_0 is down" in served.run(
            f"plan loss {other}", 1
        )
        assert [one["loss"]["stops"] for one in served.client.ask("GET", "machines")["results"]] == [
            [],
            *[[SERVICE]] * 2,
        ]
        late = served.run(f"node drain {primary} --wait --timeout 0", 5)
        assert "shop_db hands its primary over once both standbys stream: node_0 is down" in late
        assert "shop_db needs its standby here" in served.run(f"node drain {other} --wait --timeout 0", 5)


def test_a_complete_database_survives_any_loss_and_hands_over_for_a_drain():
    with served_database() as served:
        hosts = served.hosts
        hosts.protect()
        hosts.run(0.5)
        assert "a standby becomes the primary" in served.run("plan loss node_0")
        assert served.run("plan loss --each").startswith("Any one of the 3 nodes can fail")
        assert "its primary is handed over" in served.run("plan drain node_0")
        loss = served.client.ask("GET", "machines")["results"][0]["loss"]
        assert loss == {"stops": [], "interrupts": [], "without_backup": [], "fails_over": [SERVICE]}
        assert [line.split()[2] for line in served.run("volume list").splitlines()[1:]] == [
            "current",
            *["standby"] * 2,
        ]
        # Released clients fail on values that they do not know.
        copies = served.client.ask("GET", f"volumes/{VOLUME}")["copies"]
        assert [copy["data"] for copy in copies] == ["current", "other", "other"]
        metrics = urlopen(f"{served.url}/metrics").read().decode()
        assert 'raftyard_database_survives_failure{cluster="0",service="shop_db"} 1.0' in metrics
        assert metrics.count("\nraftyard_database_lag_bytes{") == 2
        shown, database = served.run("service inspect shop_db --json") + metrics, hosts.database()
        assert not [one for one in (database.password, database.id) if one in shown]
        assert "has one primary" in served.run("service scale shop_db=3", 2)

        hosts.deploy(more={"logs": {"image": "logs", "deploy": {"mode": "global"}}})
        hosts.soon(lambda: len(hosts.running("shop_logs")) == 3)
        drained = served.run("node drain node_0 --wait --timeout 20")
        assert hosts.primary() not in (None, "a")
        assert "can be rebooted" in drained and "A standby of shop_db stays on node_0" in drained
        hosts.until_complete()
        hosts.run(0.5)
        assert served.run("status").startswith("All is well")


def test_a_drain_waits_until_a_new_leader_has_looked_at_a_database(monkeypatch):
    with served_database() as served:
        served.hosts.protect()
        for answers in ("drains", "standbys"):
            monkeypatch.setattr(f"raftyard.actors.leader.answers.{answers}.database_condition", lambda *_: None)
        assert "the state of shop_db is not known yet" in served.run("node drain node_0 --wait --timeout 0", 5)


def test_a_drain_does_not_wait_for_global_services_beside_a_single_database():
    with served_database() as served:
        hosts = served.hosts
        hosts.deploy(standbys=0, more={"logs": {"image": "logs", "deploy": {"mode": "global"}}})
        hosts.soon(lambda: len(hosts.running("shop_logs")) == 3 and hosts.running())
        [home] = hosts.running()
        drained = served.run(f"node drain node_{'abc'.index(home)} --wait --timeout 5")
        assert "shop_db, which stays with its data" in drained


def test_a_long_copy_is_no_failed_deployment(tmp_path, monkeypatch):
    monkeypatch.setattr(progress, "COPY_S", 2.0)
    monkeypatch.setattr(progress, "MONITOR_S", 0.0)
    file, uploads = tmp_path / "compose.json", {"web": {"image": "web", "volumes": ["uploads:/uploads"]}}
    file.write_text(json.dumps(shop(more=uploads) | {"volumes": {"data": None, "uploads": None}}))
    with served_database() as served:
        served.hosts.deploy(0)
        served.hosts.soon(served.hosts.running)
        served.hosts.run(1)
        served.hosts.network.copy_s = 3_600
        printed = served.run(f"stack deploy {file} shop --wait --timeout 10")
        assert "shop_db has no standby: node_1 and node_2 are copying the data." in printed
        assert "would stop shop_web (volume shop_uploads)." in printed
        assert "The standbys of shop_db do not cover other volumes." in printed


def test_the_advice_for_two_lost_hosts_works():
    with served_database(5) as served:
        hosts = served.hosts
        lost = hosts.protect(), hosts.standbys()[0]
        left = hosts.node_of(hosts.standbys()[1])
        hosts.replace_after(2)
        for name in lost:
            hosts.power_off(name)
        hosts.run(7)
        [problem] = [one for one in served.client.ask("GET", "health")["problems"] if "service" in one]
        assert (problem["kind"], problem["stops"]) == ("no-primary", "service")
        assert "has no primary at the moment" in served.run("exec shop_db true", 1)
        assert "may have commits" in served.run(f"volume use shop_data {left}", 1)

        hosts.ledger.told = ()
        served.run(problem["reason"].split("`")[1].removeprefix("raftyard "))
        hosts.soon(lambda: served.client.service(SERVICE)["standbys"]["primary"] == left)


def test_the_advice_for_foreign_data_works_and_a_removed_host_is_missed():
    with served_database() as served:
        hosts = served.hosts
        hosts.protect()
        served.run("service scale shop_db=0")
        hosts.soon(lambda: not hosts.running())
        hosts.engine("c").volumes.named[VOLUME].database = DatabaseData(records=(987_654,))
        served.run("service scale shop_db=1")
        hosts.soon(lambda: "standbys: node_2 has the data of another database" in served.run("status"))
        assert "node_2  other data" in served.run("volume list")

        [problem] = served.client.ask("GET", "health")["problems"]
        for command in problem["reason"].split("`")[1::2]:
            served.run(command.removeprefix("raftyard "))
            hosts.run(1)
        hosts.until_complete()

        hosts.replace_after(2)
        hosts.power_off("c")
        hosts.run(4)
        served.run(f"host remove {identity('c')}")
        hosts.soon(lambda: "shop_db has one of two standbys: there is no other host." in served.run("status"))


@pytest.mark.parametrize("is_forced", [False, True])
def test_the_host_of_the_last_standby_stays_while_the_database_needs_it(is_forced):
    with served_database() as served:
        hosts = served.hosts
        hosts.protect()
        served.run(f"host remove {identity('c')}")
        hosts.soon(lambda: "shop_db has one of two standbys" in served.run("status"))

        assert "shop_db cannot accept writes without node_1" in served.run("host remove node_1", 1)
        if is_forced:
            served.run("host remove node_1 --accept-loss")
        else:
            hosts.deploy(standbys=0)
            hosts.soon(lambda: len(hosts.running()) == 1)
            served.run("host remove node_1")
            hosts.until_written()


def test_a_new_standby_only_replaces_the_last_one_once_it_streams():
    with served_database(4) as served:
        hosts = served.hosts
        hosts.protect()
        hosts.network.copy_s = 10
        first, last = hosts.standbys()
        served.run(f"host remove {identity(first)}")
        hosts.soon(lambda: "copying" in served.run("service inspect shop_db"))

        assert "wait until another standby is streaming" in served.run(f"host remove {identity(last)}", 1)
        hosts.soon(lambda: served.client.service(SERVICE)["standbys"]["survives_failure"])
        served.run(f"host remove {identity(last)}")
        hosts.until_written()


def test_an_exported_file_keeps_the_standbys():
    specs = dict(read_stack("shop", shop()).services)
    assert specs[SERVICE].standbys == 2
    assert dict(read_stack("shop", yaml.safe_load(compose_file("shop", specs))).services) == specs


def test_users_change_the_primary_and_rebuild_a_standby():
    with served_database() as served:
        hosts = served.hosts
        hosts.protect()
        hosts.run(0.5)
        copies = hosts.network.copies
        assert "primary on node_2 (replica 3): serving" in served.run("service switchover shop_db node_2 --wait")
        assert "primary on node_2" not in served.run("service switchover shop_db --wait")
        primary = hosts.node_of(hosts.primary())
        assert "has its primary on" in served.run(f"service rebuild-standby shop_db {primary}", 1)
        assert "survives the failure" in served.run("service rebuild-standby shop_db node_2 --wait")
        assert hosts.network.copies == copies + 1

        lost, last = hosts.standbys()[::-1]
        hosts.power_off(lost)
        hosts.run(3)
        assert "needs that data" in served.run(f"service rebuild-standby shop_db {hosts.node_of(last)}", 1)
        assert "while both standbys stream" in served.run("service switchover shop_db", 1)
