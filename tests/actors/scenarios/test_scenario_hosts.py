"""Scenarios with separate hosts: their timings, their data, their broken parts, and Compose projects."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from scenario_texts import played, scenario

from raftyard.actors.scenarios import (
    Simulation,
    StepFailed,
    WrongScenario,
    as_yaml,
    play,
    read_scenario,
    read_scenario_file,
    told,
)
from raftyard.actors.scenarios.format import ClusterShape

pytestmark = pytest.mark.slow

DOMAIN = "served('shop.example.com')"


def on_host(name: str) -> dict[str, Any]:
    return {"placement": {"constraints": [f"node.hostname=={name}"]}}


def make_database(backup_to: str = "", **settings: Any) -> dict[str, Any]:
    own = {"backup": {"to": backup_to, "password": "secret"}, **settings} if backup_to else {}
    service = {"image": "postgres:17", "volumes": ["data:/var/lib/postgresql/data"]}
    return {"stack": "shop", "services": {"db": service}, "volumes": {"data": {"x-raftyard": own}}}


def make_site(**deploy: Any) -> dict[str, Any]:
    web = {"image": "web", "deploy": deploy, "x-raftyard": {"domains": ["shop.example.com"]}}
    return {"stack": "site", "services": {"web": web}}


def find_node(sim: Simulation, service: str) -> str:
    [node] = sim.view.service(service).on
    return node


@pytest.fixture
def sim() -> Iterator[Simulation]:
    shape = ClusterShape(hosts=3, start_times={"site_web": "3s"})
    with Simulation(cluster=shape, always=("at-most-one-leader-per-term", "no-replica-lost")) as made:
        yield made


def test_a_single_replica_returns_after_the_grace_period_and_its_start_time(sim: Simulation) -> None:
    sim.deploy(make_site())
    sim.eventually(DOMAIN)
    sim.wait("2s")
    lost_s = sim.now

    sim.lose(find_node(sim, "site_web"))

    sim.expect(f"not {DOMAIN} and not served('site_web') and service('site_web').running == 0")
    sim.eventually(DOMAIN, within="30s")
    assert 13 <= sim.now - lost_s <= 17
    assert "nodes-unreachable" in sim.status().problems
    assert (sim.view.happened("node-down"), sim.view.happened("tasks-lost")) == (1, 1), "each host has reported these"


def test_an_isolated_host_serves_nobody_although_its_replica_runs(sim: Simulation) -> None:
    sim.deploy(make_site(replicas=3), within="30s")
    sim.eventually(f"{DOMAIN} and served('shop.example.com', 'host_1')")

    with sim.isolate("host_1"), sim.always(DOMAIN):
        sim.expect("is_cut('node_0', 'node_1') and not served('shop.example.com', 'host_1')")
        sim.wait("3s")
    sim.eventually("served('shop.example.com', 'node_1')")


def test_data_waits_for_a_host_that_returns_and_is_lost_with_one_that_does_not(sim: Simulation) -> None:
    sim.deploy(make_database(), within="30s")
    node = find_node(sim, "shop_db")

    sim.lose(node, for_="20s")
    sim.wait("19s")
    sim.expect("not served('shop_db') and lost() == 0 and 'volume-away' in status.problems")
    sim.eventually("served('shop_db')")
    sim.wait("5s")
    sim.expect("lost('shop_data') == 0")
    sim.lose(node)
    sim.expect("lost('shop_data') > 5 and lost('shop_db') == lost()")


def test_a_remote_backup_outlives_its_host_and_the_writes_after_it_are_lost(sim: Simulation) -> None:
    sim.deploy(make_database("sftp:nas:/srv", on_loss={"restore_after": "5s"}), within="30s")
    sim.backup("shop_data", within="10s")
    sim.wait("4s")

    sim.lose(find_node(sim, "shop_db"), for_="40s")

    sim.eventually("served('shop_db')", within="35s")
    sim.expect("4 <= lost('shop_data') < 5")


def test_a_backup_in_a_directory_stays_on_its_host(sim: Simulation) -> None:
    sim.deploy(make_database("/srv/backups"), within="30s")
    sim.backup("shop_data", within="10s")
    sim.wait("2s")
    sim.restore_volume("shop_data", within="20s")
    sim.expect("2 <= lost() < 3")
    sim.eventually("service('shop_db').running")
    other = next(node for node in sim.names() if node != find_node(sim, "shop_db"))

    with pytest.raises(StepFailed, match="restore shop_data: .*no backup"):
        sim.restore_volume("shop_data", on=other, within="20s")


def test_a_database_with_standbys_loses_nothing_with_its_primary_and_everything_with_all_hosts() -> None:
    with Simulation(hosts=3, always=("no-write-lost",)) as sim:
        document = make_database()
        document["services"]["db"]["x-raftyard"] = {"standbys": 2}
        sim.deploy(document, within="60s")
        sim.wait("3s")
        assert sim.hosts is not None
        [primary] = [host.name for host in sim.hosts.hosts if host.engine.list_ready("shop_db", sim.now_ns)]

        sim.lose(primary)

        sim.expect("not served('shop_db') and lost() == 0")
        sim.eventually("served('shop_db')", within="30s")
        sim.expect("lost() == 0")
        sim.lose("all")
        sim.expect("lost() > 2 and status.level == 'error'")


def test_all_hosts_reboot_and_a_lost_one_is_replaced(sim: Simulation) -> None:
    sim.deploy(make_site(replicas=2), within="30s")
    sim.reboot("all", for_="5s")
    sim.expect(f"not {DOMAIN}")
    sim.eventually(f"{DOMAIN} and service('site_web').running == 2", within="30s")

    sim.lose("host_0")
    sim.remove("host_0", within="30s")
    node = sim.add("spare")

    assert sim.names() == ["node_1", "node_2", node] and sim.nodes_of("spare") == [node]
    sim.settle()


@pytest.mark.release("long-tests")
@pytest.mark.parametrize(
    ("part", "fault", "stays_served"),
    [
        ("server", "gone", True),
        ("engine", "gone", True),
        ("engine", "frozen", True),
        ("disk", "full", True),
        ("disk", "read-only", True),
        ("proxy", "frozen", False),
        ("haproxy", "frozen", False),
    ],
)
def test_a_broken_part_shows_in_the_status_or_to_visitors_and_is_well_after_its_repair(
    sim: Simulation, part: str, fault: str, stays_served: bool
) -> None:
    sim.deploy(make_site(**on_host("host_1")), within="30s")
    sim.eventually(DOMAIN)

    with sim.break_part("host_1", part, fault):
        sim.expect(DOMAIN if stays_served else f"not {DOMAIN}")
        sim.eventually("status.level in ('warning', 'error')" if stays_served else DOMAIN, within="40s")

    sim.eventually(f"status.level == 'ok' and {DOMAIN}", within="40s")


def test_a_broken_path_only_separates_its_two_hosts(sim: Simulation) -> None:
    sim.deploy(make_site(**on_host("host_1")), within="30s")
    sim.eventually(DOMAIN)

    sim.break_part("host_1", "path", to="host_2")

    sim.expect("served('site_web', 'host_0') and not served('site_web', 'host_2') and not served('site_web')")


def test_random_faults_of_hosts_end_well_and_repeat_exactly() -> None:
    chaos = "chaos: {for: 15s, every: 2s, lasting: 4s, faults: {lose: 1, reboot: 1, break: 3, partition: 1, delay: 1}}"
    head = f"cluster: {{hosts: 3}}\nalways: [containers-run-once]\n{chaos}"
    first, second = [played("- update: {web: {image: web, replicas: 3}}", head) for _ in range(2)]

    assert first.passed, told(first)
    assert first.digest == second.digest


@pytest.mark.parametrize("count", [1, 2, 4])
def test_any_number_of_named_hosts_forms_a_cluster(count: int) -> None:
    hosts = ", ".join(["{name: big-one, labels: {disk: ssd}}", "b", "c", "d"][:count])
    steps = """
        - update: {web: {image: web, placement: {constraints: [node.labels.disk==ssd]}}}
          within: 20s
        - expect: service('web').on['node_0'] == 1
        - {isolate: big-one, for: 1s}
        - expect: not served('web')
    """
    outcome = played(steps, f"cluster: {{hosts: [{hosts}]}}\nalways: [converges]")

    assert outcome.passed, told(outcome)


COMPOSE = """\
services:
  web: {image: 'web:${RELEASE:?}', build: ., volumes: ['./web.conf:/etc/web.conf:ro'], deploy: {replicas: 2}}
  files: {image: files, volumes: ['./uploads:/data']}
  debug: {image: debug, profiles: [debug]}
  other: {image: other, profiles: [other]}
"""


def test_a_project_is_read_as_up_reads_it_relative_to_the_scenario(tmp_path: Path) -> None:
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "shop" / "web.conf").write_text("listen 80\n")
    file = tmp_path / "a.scenario.yaml"
    file.write_text(
        "scenario: t\nversion: 1\nseed: 1\ncluster: {hosts: 2}\nsteps:\n"
        "  - {deploy: {path: shop, variables: {RELEASE: 2}, profiles: [debug]}, within: 30s}\n"
        "  - expect: sorted(s.name for s in services) == ['shop_debug', 'shop_files', 'shop_web']\n"
        "  - expect: len(service('shop_web').on) == 2 and 'node_0' in service('shop_files').on\n"
    )
    read = read_scenario_file(file)

    outcome = play(read)

    assert outcome.passed, told(outcome)
    assert read.steps[0].project.document["services"]["web"]["image"] == "web:2"
    assert read_scenario(as_yaml(read, 1), "elsewhere/b.yaml").steps[0].project == read.steps[0].project
    file.write_text(file.read_text().replace("RELEASE", "OTHER"))
    with pytest.raises(WrongScenario, match=r"a\.scenario\.yaml:6:21: .*RELEASE"):
        read_scenario_file(file)


@pytest.mark.parametrize(
    ("cluster", "step", "mistake"),
    [
        ("{}", "lose: node_0", "lose needs separate hosts; write `cluster: {hosts: 3}`"),
        ("{}", "expect: served('a')", "served() needs separate hosts"),
        ("{start_times: {web: 1s}}", "wait: 1s", "start_times needs separate hosts"),
        ("{hosts: 3, nodes: 5}", "wait: 1s", "each host has one node; omit nodes"),
        ("{hosts: [a, a]}", "wait: 1s", "two hosts are called a"),
        ("{hosts: 3, start_times: {wbe: 1s}}", "update: {web: {}}", "no step deploys 'wbe'; did you mean 'web'?"),
        ("{hosts: 3}", "lose: host_3", "no node 'host_3'"),
        ("{hosts: 3}", "break: {of: host_1, part: disk}", "the disk cannot be gone; write `fault:` with full or"),
        ("{hosts: 3}", "break: {of: host_1, part: path}", "a path needs `to`"),
        ("{hosts: 3}", "{restore: all, within: 1s}", "for data, write `restore: {volume: NAME}`"),
        ("{hosts: 3}", "deploy: {path: absent}", "absent does not exist"),
    ],
)
def test_mistakes_about_hosts_say_what_to_write(cluster: str, step: str, mistake: str) -> None:
    with pytest.raises(WrongScenario) as caught:
        scenario(f"- {step}", f"cluster: {cluster}")

    assert mistake in str(caught.value)
