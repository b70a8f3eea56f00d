"""`raftyard ps` has a row for every replica that should run, with its state in the user's words."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from served_simulation import ServedSimulation, served_simulation

from raftyard.actors.causes.memory import OutOfMemory, write_kill
from raftyard.cli.output.replicas import REPLICAS

pytestmark = pytest.mark.slow

APP = {"image": "app", "restart": "always"}


@pytest.fixture
def served() -> Iterator[ServedSimulation]:
    with served_simulation(keeps_history=True) as served:
        yield served


def deploy(served: ServedSimulation, **services: Any) -> None:
    served.client.ask("PUT", "stacks/shop", {"services": services, "x-raftyard": {"like_compose": True}})
    served.sleep(20)


def ending(exit_code: int, restart: str) -> dict[str, Any]:
    return APP | {"restart": restart, "x-raftyard": {"simulate": {"run_s": 1, "exit_code": exit_code}}}


def list_rows(served: ServedSimulation) -> dict[str, str]:
    """Return what follows the name and the release, with T for ages and N for counts."""
    rows = [line.split() for line in served.run("ps").stdout.splitlines()[1:]]
    texts = {name: re.sub(r"\d+ (s|min)\b", "T", " ".join(rest)) for name, _, *rest in rows}
    return {name.removeprefix("shop_"): re.sub(r"\d+ times", "N times", text) for name, text in texts.items()}


def test_replicas_without_a_task_have_rows_and_json_still_lists_tasks(served: ServedSimulation) -> None:
    deploy(
        served,
        web=APP | {"ports": ["127.0.0.1:8080:80"], "healthcheck": {"test": "true", "interval": "1s"}},
        migrate=ending(0, "no"),
        seed=ending(3, "no"),
        late=APP | {"deploy": {"placement": {"constraints": ["node.labels.disk==ssd"]}}},
        paused=APP | {"scale": 2},
        report={"image": "app", "x-raftyard": {"mode": "cron", "schedule": "0 3 1 6 *"}},
        unused=APP | {"scale": 0},
    )
    served.client.ask("POST", "services/shop_paused/stop")
    served.sleep(70)

    rows = list_rows(served)
    assert rows.pop("late.1").startswith("waiting no suitable node")
    assert rows == {
        "web.1": "up T (healthy) 127.0.0.1:8080->80/tcp (proxy)",
        "migrate.1": "completed T ago",
        "seed.1": "exited with code 3, T ago",
        "paused.1": "stopped T ago",
        "paused.2": "stopped T ago",
        "report.1": "scheduled",
    }
    assert "stopped 1 min ago" in served.run("ps", "shop_paused").stdout
    assert served.run("ps", "-q").stdout == "shop_web.1\n"
    listed = json.loads(served.run("ps", "--json").stdout)
    assert [(task["service"], task["state"]) for task in listed["results"]] == [("shop_web", "RUNNING")]
    pages = [served.client.ask("GET", "replicas", offset=offset, limit=3)["results"] for offset in (0, 3, 6)]
    assert [row["name"] for page in pages for row in page] == [row["name"] for row in listed["replicas"]]


def test_a_crash_loop_is_always_listed_and_forgotten_with_its_release(served: ServedSimulation) -> None:
    deploy(served, worker=ending(1, "always"))
    for _ in range(30):
        assert list_rows(served)["worker.1"].startswith("crashed N times, exit 1, T ago")
        served.sleep(0.5)

    deploy(served, worker=APP)
    assert list_rows(served) == {"worker.1": "up T"}


def test_what_happens_to_a_container_is_named(served: ServedSimulation) -> None:
    deploy(served, web=APP | {"restart": "no"})
    engine = served.sim.orchestrator_settings.engines["container"]
    [container] = engine.seen()

    engine.stop_container(served.sim.now_ns, container.id)
    served.sleep(20)
    assert list_rows(served) == {"web.1": "stopped T ago"}

    engine.start_container(served.sim.now_ns, container.id)
    served.sleep(5)
    engine.restart(served.sim.now_ns, 10)
    served.sleep(5)
    assert list_rows(served)["web.1"].startswith("unknown")

    served.sleep(20)
    engine.kill(served.sim.now_ns, why=write_kill(OutOfMemory()))
    served.sleep(5)
    assert list_rows(served) == {"web.1": "out of memory, T ago it ran out of memory at its own limit"}


@pytest.mark.parametrize("replicas", [1, 2])
def test_a_replica_has_the_number_of_its_container_in_every_command(served: ServedSimulation, replicas: int) -> None:
    for image in ("app:1", "app:2"):
        deploy(served, web=APP | {"image": image, "scale": replicas, "ports": ["8080:80"]})
    rows = served.client.all("services/shop_web/replicas")["results"]

    assert {row["release"] for row in rows} == {2}
    assert max(row["slot"] for row in rows) > replicas
    assert [row["name"] for row in rows] == ["shop_web.1", "shop_web.2"][:replicas]
    for row in rows:
        lines = served.client.logs(row["name"])
        assert [line["name"] for line in lines if line["task"] == row["task"]] == [row["name"]]
        assert row["name"] in served.run("stats", "--no-stream").stdout


def test_the_table_fits_a_terminal_of_80_columns() -> None:
    ports = ["0.0.0.0:80->80/tcp (proxy)", "0.0.0.0:443->443/tcp (proxy)"]
    rows = [
        {"name": "shop_web.1", "release": 2, "status": "up 3 min (healthy)", "ports": ports},
        {"name": "shop_worker.1", "release": 3, "status": "crashed 19 times, exit 1, 7 s ago", "reason": "KeyError"},
    ]
    assert REPLICAS.lines(rows, width=80) == [
        "NAME           RELEASE  STATE               PORTS",
        "shop_web.1     2        up 3 min (healthy)  0.0.0.0:80->80/tcp (proxy)",
        "                                            0.0.0.0:443->443/tcp (proxy)",
        "shop_worker.1  3        crashed 19 times, exit 1, 7 s ago",
        "    KeyError",
    ]


def test_a_cron_job_without_replicas_is_called_suspended_until_it_is_scaled_up(
    served: ServedSimulation, tmp_path: Path
) -> None:
    def release(image: str) -> str:
        report = {"image": image, "x-raftyard": {"mode": "cron", "schedule": "0 3 1 6 *"}}
        (tmp_path / "compose.yaml").write_text(json.dumps({"name": "shop", "services": {"report": report}}))
        return served.run("up", "-f", str(tmp_path / "compose.yaml")).output

    release("app:1")
    served.run("scale", "shop_report=0")
    assert "suspended, because it is scaled to 0" in release("app:2")
    assert list_rows(served) == {"report.1": "suspended it is scaled to 0"}
    assert "shop_report is suspended." in served.run("status").stdout

    served.run("scale", "shop_report=1")
    assert "runs on schedule" in release("app:3")
    assert list_rows(served) == {"report.1": "scheduled"}
    assert "suspended" not in served.run("status").stdout
