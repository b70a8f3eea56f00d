"""Rehearsals on simulated hosts: their verdicts, their advice, and their agreement with plans and scenarios."""

import os
import signal
import sys
from collections.abc import Iterator
from functools import partial
from math import inf
from typing import Any

import pytest
import yaml

from raftyard.actors.parsing.compose.merging import merge_files
from raftyard.actors.parsing.compose.variables import with_variables
from raftyard.actors.portable.machine import process_exists
from raftyard.actors.rehearsal import branches
from raftyard.actors.rehearsal.advice import Harm
from raftyard.actors.rehearsal.events import list_events
from raftyard.actors.rehearsal.guesses import list_stores_without_volume, may_run_twice
from raftyard.actors.rehearsal.hosts import RehearsedHost, RehearsedNode, make_hosts
from raftyard.actors.rehearsal.known_images import saves_nothing
from raftyard.actors.rehearsal.overrides import DESTINATION, PASSWORD
from raftyard.actors.rehearsal.performance import Performance
from raftyard.actors.rehearsal.project import Project, Surroundings, prepare_project
from raftyard.actors.rehearsal.proposals import list_anonymous_data
from raftyard.actors.rehearsal.rehearsal import Rehearsal, Report
from raftyard.actors.requests import DescribePlan
from raftyard.actors.scenarios import Simulation, as_yaml, read_scenario
from raftyard.actors.scenarios.campaign import QUIET
from raftyard.actors.scenarios.running import play_step

pytestmark = pytest.mark.release("long-tests")

SHOP = """
services:
  web:
    image: shop
    environment: {KEY: very-secret}
    depends_on: {migrate: {condition: service_completed_successfully}}
    deploy: {replicas: 2}
    x-raftyard: {domains: ["shop.example.com:80"]}
  worker: {image: shop}
  migrate: {image: shop, depends_on: [db]}
  db: {image: postgres, volumes: ["db:/var/lib/postgresql/data"]}
volumes: {db: {}}
"""
PLACES = {"shop_db": (0,), "shop_worker": (1,), "shop_web": (1, 2)}


@pytest.fixture(scope="module", autouse=True)
def quiet() -> Iterator[None]:
    with QUIET:
        yield


def prepare(text: str, change: dict[str, Any] | None = None, **known: Any) -> Project:
    variables = {DESTINATION: "sftp:backup@example.com:/backups", PASSWORD: "secret"}
    document = merge_files(yaml.safe_load(text), with_variables(change or {}, variables, {}))
    return prepare_project("shop", document, Surroundings(**{"hosts": make_hosts(3)} | known))


def rehearse(text: str, *names: str, seeds: int = 1, with_advice: bool = False, jobs: int = 1, **known: Any) -> Report:
    project, change = prepare(text, **known), partial(prepare, text, **known) if with_advice else None
    events = [event for event in list_events(project) if event.name in names or event.kind in names]
    return Rehearsal(project, events, range(seeds), change=change, jobs=jobs).run()


def verdicts_of(report: Report, event: str) -> dict[str, str]:
    row = next(row for row in report.rows if row.event.name == event)
    down = {name: down.verdict for name, down in row.downtimes.items() if down.down_s}
    return down | {f"volume {name}": data.verdict for name, data in row.data.items()}


@pytest.fixture(scope="module")
def shop() -> Report:
    events = "lose-node_0", "lose-node_1", "isolate-node_0", "drain-node_0", "reboot-all", "bad-release"
    return rehearse(SHOP, *events, with_advice=True, places=PLACES, replicas={"shop_worker": 1})


def test_the_host_of_a_database_takes_along_what_depends_on_it_even_through_a_job(shop: Report) -> None:
    waiting = dict.fromkeys(("shop_db", "shop_web", "shop.example.com"), "waits")
    assert verdicts_of(shop, "lose-node_0") == waiting | {"volume shop_db": "lost"}
    assert verdicts_of(shop, "isolate-node_0") == waiting | {"volume shop_db": "waits"}
    assert verdicts_of(shop, "drain-node_0") == {"volume shop_db": "stays"}
    assert shop.rows[0].downtimes["shop.example.com"].through == ("shop_db",)


def test_a_single_replica_returns_after_the_grace_period_and_its_start(shop: Report) -> None:
    assert verdicts_of(shop, "lose-node_1") == {"shop_worker": "returns"}
    assert 13 <= shop.rows[1].downtimes["shop_worker"].down_s <= 17


def test_everything_returns_after_a_reboot_and_a_bad_release_only_stops_what_has_no_canary(shop: Report) -> None:
    everything = "shop_web", "shop_worker", "shop_db", "shop.example.com"
    assert verdicts_of(shop, "reboot-all") == dict.fromkeys(everything, "returns")
    assert verdicts_of(shop, "bad-release") == {"shop_worker": "returns"}


def test_each_weakness_gets_the_lines_that_removed_it(shop: Report) -> None:
    effects = {(one.service, one.proposal.remedy): [new for _, new in one.effects.values()] for one in shop.advice}
    [with_standbys] = effects.pop(("shop_db", "standbys"))
    assert with_standbys.lost_s == 0 and with_standbys.down_s < 10
    # The second replica also helps in the bad release, so no update_config is credited with that.
    assert effects == {("shop_worker", "replicas"): [Harm(), Harm()]}
    assert shop.override["services"] == {"db": {"x-raftyard": {"standbys": 2}}, "worker": {"deploy": {"replicas": 2}}}
    assert [*shop.override["volumes"]["db"]["x-raftyard"]] == ["backup"]


@pytest.mark.parametrize(
    "text",
    [
        "services: {db: {image: postgres, volumes: ['db:/var/lib/postgresql'], x-raftyard: {standbys: 2}}}",
        "services: {db: {image: mariadb, volumes: ['db:/var/lib/mysql']}}\nx-raftyard: {copies: 2}",
    ],
)
def test_data_with_standbys_or_copies_is_advised_a_backup_too(text: str) -> None:
    report = rehearse(f"{text}\nvolumes: {{db: {{}}}}", "lose-node_0", with_advice=True)
    assert [*report.override["volumes"]["db"]["x-raftyard"]] == ["backup"]


def test_no_advice_starts_a_database_empty() -> None:
    text = "services: {a: {image: 'postgres:17'}, b: {image: mongo, volumes: ['files:/data']}}\nvolumes: {files: {}}"
    report = rehearse(text, "lose-node_0", with_advice=True, places={"shop_a": (0,), "shop_b": (0,)})
    assert report.override["services"] == {} and [*report.override["volumes"]] == ["files"]
    unnamed = [data.volume for data in list_anonymous_data(report.project)]
    assert unnamed == ["shop_a:/var/lib/postgresql/data", "shop_b:/data/db"]


@pytest.mark.parametrize(
    ("name", "lines", "may"),
    [
        ("web", "image: shop, ports: ['80:80']", True),
        ("worker", "image: shop, depends_on: [other]", True),
        ("thing", "image: example/unknown", False),
        ("main", "image: example/azure-sql-edge, depends_on: [other]", False),
        ("main", "image: example/unknown, ports: ['1433:1433'], depends_on: [other]", False),
        ("scheduler", "image: shop, depends_on: [other]", False),
        ("web", "image: nginx, container_name: web", False),
        ("web", "image: nginx, networks: {default: {ipv4_address: 172.20.0.2}}", False),
        ("web", "image: nginx, volumes: [/cache]", False),
    ],
)
def test_only_what_can_run_twice_and_seems_to_keep_no_data_may_be_doubled(name: str, lines: str, may: bool) -> None:
    project = prepare(f"services: {{other: {{image: other}}, {name}: {{{lines}}}}}")
    assert may_run_twice(project, f"shop_{name}") == may


def test_a_database_without_a_volume_is_named() -> None:
    project = prepare("services: {main: {image: example/mssql}, web: {image: shop}, db: {image: mariadb}}")
    assert list_stores_without_volume(project) == ["shop_main"]


def test_services_that_share_a_volume_share_its_advice_and_return_whichever_host_is_lost() -> None:
    text = "services: {web: {image: nginx, volumes: ['tls:/tls']}, renew: {image: renew, volumes: ['tls:/tls']}}"
    report = rehearse(f"{text}\nvolumes: {{tls: {{}}}}", "lose", with_advice=True)
    assert {(one.service, one.proposal.remedy) for one in report.advice} == {
        ("shop_web", "backup"),
        ("shop_renew", "backup"),
    }
    assert report.override["services"] == {} and report.advised is not None
    assert all(down.down_s < 630 for row in report.advised.rows for down in row.downtimes.values())


def test_a_proposal_that_a_deployment_refuses_makes_way_for_the_next() -> None:
    text = "services: {db: {image: postgres, volumes: ['db:/var/lib/postgresql']}}\nvolumes: {db: {}}"
    project = prepare(text, places={"shop_db": (0,)})

    def refuse_standbys(change: dict[str, Any]) -> Project | None:
        return None if change["services"] else prepare(text, change)

    [advice] = Rehearsal(project, list_events(project)[:1], [0], change=refuse_standbys, jobs=1).run().advice
    assert advice.proposal.remedy == "backup"
    before, after = advice.effects["lose"]
    assert before == Harm(down_s=inf, lost_s=inf)
    assert after.lost_s == 3_600 and 600 < after.down_s < 630


def test_a_rehearsal_waits_for_the_grace_period_of_a_service() -> None:
    text = "services: {web: {image: shop, x-raftyard: {replace_after_s: 50}}}"
    assert 53 <= rehearse(text, "lose-node_1", places={"shop_web": (1,)}).rows[0].downtimes["shop_web"].down_s <= 57


def test_advice_that_does_not_help_is_not_given() -> None:
    pinned = "services: {web: {image: nginx, deploy: {placement: {constraints: [node.labels.disk == ssd]}}}}"
    report = rehearse(pinned, "lose-node_0", with_advice=True)
    assert report.project.assumed_hosts == {"node.labels.disk == ssd": 0}
    assert verdicts_of(report, "lose-node_0") == {"shop_web": "waits"}
    assert not report.advice


def test_copies_are_advised_once_all_data_has_backups() -> None:
    backup = "{to: 'sftp:backup@example.com:/backups', password: secret, schedule: '0 * * * *'}"
    text = "services: {db: {image: mariadb, volumes: ['db:/var/lib/mysql']}}"
    report = rehearse(f"{text}\nvolumes: {{db: {{x-raftyard: {{backup: {backup}}}}}}}", "lose", with_advice=True)
    [advice] = report.advice
    assert advice.proposal.change == {"x-raftyard": {"copies": 2}}
    _, after = advice.effects["lose"]
    assert after.lost_s == 10 and 25 < after.down_s < 35


def test_copies_limit_the_loss_except_for_the_volume_of_an_image() -> None:
    text = "x-raftyard: {copies: 2}\nservices: {app: {image: app, volumes: ['data:/data']}, cache: {image: redis}}"
    report = rehearse(text, "lose-node_1", "isolate-node_1", places={"shop_app": (1,), "shop_cache": (1,)})
    losses = [{name: data.lost_s for name, data in row.data.items()} for row in report.rows]
    assert losses == [{"shop_data": 10, "shop_cache:/data": inf}, {"shop_data": 25, "shop_cache:/data": 0}]
    assert [down.verdict for down in report.rows[0].downtimes.values()] == ["returns", "waits"]


def test_a_saved_event_has_no_secret_and_ends_as_the_rehearsal_and_the_plan_say(shop: Report) -> None:
    text = as_yaml(shop.scenarios["lose-node_0"], 0)
    assert "very-secret" not in text
    scenario = read_scenario(text, "saved")
    *preparation, loss, wait = scenario.steps
    with Simulation(seed=0, cluster=scenario.cluster, always=scenario.always) as sim:
        for step in preparation:
            play_step(sim, step)
        planned = sim.ask(DescribePlan(body={"loss": ["node_0"]}), "plan")["services"]
        play_step(sim, loss)
        play_step(sim, wait)
        sim.expect("not served('shop_db') and served('shop_worker') and lost('shop_db') > 0")
    assert {one["name"]: one["waits"] for one in planned if one["waits"]} == shop.rows[0].unplaced == {"shop_db": 1}


def test_the_primary_and_the_room_of_a_real_cluster_are_copied() -> None:
    text = """
    services:
      db: {image: postgres, volumes: ['db:/var/lib/postgresql/data'], x-raftyard: {standbys: 2}}
      big: {image: big, mem_reservation: 2g}
    volumes: {db: {}}
    """
    hosts = [
        RehearsedHost(nodes=(RehearsedNode(name=name),), resources={"memory_mib": free})
        for name, free in (("a", 1_000), ("b", 1_000), ("c", 4_000))
    ]
    report = rehearse(text, "lose-c", hosts=tuple(hosts), is_copied=True, places={"shop_db": (2,)})
    assert verdicts_of(report, "lose-c") == {"shop_db": "returns", "shop_big": "waits"}
    assert report.rows[0].unplaced == {"shop_big": 1}


def test_the_report_depends_neither_on_the_number_of_cores_nor_on_forking(monkeypatch: pytest.MonkeyPatch) -> None:
    text, events = "services: {web: {image: shop}}", ("drain-node_0", "crash", "good-release")
    report = rehearse(text, *events, seeds=2)
    assert report.rows[2].downtimes["shop_web"].verdict == "returns"

    assert rehearse(text, *events, seeds=2, jobs=4) == report
    monkeypatch.setattr(branches, "can_branch", lambda: False)
    assert rehearse(text, *events, seeds=2) == report
    assert rehearse(text, *events, seeds=2, jobs=2) == report


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux forks")
@pytest.mark.parametrize("error", [ChildProcessError, ZeroDivisionError, KeyboardInterrupt])
def test_no_branch_outlives_a_kill_an_error_or_ctrl_c(error: type[BaseException], monkeypatch: pytest.MonkeyPatch):
    def play_event(_: Performance, event: Any) -> None:
        if event.host != 2:
            signal.pause()
        if error is ChildProcessError:
            os.kill(os.getpid(), signal.SIGKILL)
        if error is ZeroDivisionError:
            raise error

    def fork() -> int:
        children.append(real_fork())
        return children[-1]

    def press_ctrl_c(*_: object) -> None:
        raise KeyboardInterrupt

    children, real_fork, project = list[int](), os.fork, prepare("services: {web: {image: shop}}")
    monkeypatch.setattr(branches, "can_branch", lambda: True)
    monkeypatch.setattr(os, "fork", fork)
    monkeypatch.setattr(Performance, "play_event", play_event)

    with pytest.raises(error):
        Rehearsal(project, list_events(project), [0], jobs=3, on_progress=press_ctrl_c).run()

    assert len(children) == 3 and not any(map(process_exists, children))


def test_a_crash_shows_the_restart_policies_and_only_a_missing_one_is_advised() -> None:
    text = """
    services:
      web: {image: shop, restart: always}
      worker: {image: shop}
      lazy: {image: shop, deploy: {restart_policy: {delay: 40s}}}
      api: {image: shop, restart: 'no'}
    """
    report = rehearse(text, "crash", with_advice=True)
    returning, waiting = ("shop_web", "shop_lazy"), ("shop_worker", "shop_api")
    assert verdicts_of(report, "crash-all") == dict.fromkeys(returning, "returns") | dict.fromkeys(waiting, "waits")
    assert report.override == {"services": {"worker": {"restart": "on-failure"}}}


def test_one_off_containers_are_never_down_and_take_nothing_down() -> None:
    text = """
    services:
      web: {image: shop, restart: always, depends_on: [db-init], deploy: {replicas: 2}}
      db-init: {image: shop}
      fixtures: {image: shop, restart: 'no'}
    """
    report = rehearse(text, "lose-node_0", "reboot", "crash", "bad-release")
    assert report.project.one_offs == ("shop_db-init", "shop_fixtures") and not report.absent
    assert {name for row in report.rows for name in row.downtimes} == {"shop_web"}
    assert all(row.downtimes["shop_web"].verdict != "waits" for row in report.rows)


@pytest.mark.parametrize(
    "service",
    [
        "setup: {image: shop, restart: always}",
        "setup: {image: shop, ports: ['80:80']}",
        "import-worker: {image: shop}",
        "main: {image: redis, restart: 'no'}",
        "main: {image: shop}",
    ],
)
def test_what_may_keep_running_is_not_taken_for_a_one_off(service: str) -> None:
    assert prepare(f"services: {{{service}}}").one_offs == ()


def test_no_advice_lets_an_old_version_return_to_data_that_may_be_migrated() -> None:
    text = """
    services:
      db: {image: mariadb, volumes: ['db:/var/lib/mysql']}
      app: {image: shop, volumes: ['files:/files']}
      named: {image: shop, container_name: named, depends_on: [db]}
      worker: {image: shop, depends_on: [db], healthcheck: {test: 'true', start_interval: 100ms}}
      careful: {image: shop, deploy: {update_config: {failure_action: pause}}}
      alone: {image: shop}
    volumes: {db: {}, files: {}}
    """
    services = rehearse(text, "bad-release", with_advice=True).override["services"]
    assert {name: lines["deploy"]["update_config"] for name, lines in services.items()} == {
        "worker": {"order": "start-first", "failure_action": "pause"},
    }


def test_backups_are_pruned_and_leave_out_a_cache_that_saves_nothing() -> None:
    text = """
    services:
      front: {image: caddy, volumes: ['tls:/data:ro']}
      renew: {image: renew, volumes: ['tls:/tls']}
      queue: {image: valkey/valkey, volumes: ['queue:/data']}
      cache: {image: redis, command: 'redis-server --save "" --appendonly no', volumes: ['cache:/data']}
    volumes: {tls: {}, queue: {}, cache: {}}
    """
    report = rehearse(text, "lose", with_advice=True)
    tls, queue, cache = (report.override["volumes"][name]["x-raftyard"] for name in ("tls", "queue", "cache"))
    assert cache == {"anywhere": True}
    assert {name for one in report.advice for name in one.proposal.paused} == {"shop_renew", "shop_queue"}
    assert tls["backup"]["keep"] == queue["backup"]["keep"] == {"hourly": 24, "daily": 7, "weekly": 4}
    assert [one.service for one in report.advice if "cache" in one.proposal.costs] == ["shop_queue"]


@pytest.mark.parametrize(
    ("command", "is_volatile"),
    [
        (["redis-server", "--save", ""], True),
        (["sh", "-c", "redis-server --save '' --appendonly no"], True),
        (["redis-server", "--appendonly", "no"], False),
        (["redis-server", "--save", "", "--appendonly", "yes"], False),
        (["redis-server", "/etc/redis.conf", "--save", ""], False),
    ],
)
def test_a_cache_saves_nothing_only_if_its_command_says_so(command: list[str], is_volatile: bool) -> None:
    assert saves_nothing(command) == is_volatile
