"""Plans, answers and commands say how a service is replaced, as the leader has decided."""

import json
from pathlib import Path

import pytest
from served_simulation import served_simulation

pytestmark = pytest.mark.slow
LINE = "x-raftyard: {like_compose: true}"


@pytest.fixture
def served(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with served_simulation() as served:
        yield served


def shop(tag):
    web = {"image": f"web:{tag}", "ports": ["8080:80"]}
    db = {"image": f"mariadb:{tag}", "ports": ["3306:3306"], "volumes": ["data:/var/lib/mysql"]}
    return {"services": {"web": web, "db": db}, "volumes": {"data": {"x-raftyard": {"shared": True}}}}


def replacements(answer):
    return {service["name"]: service["replacement"] for service in answer["services"]}


@pytest.mark.parametrize("like_compose", [True, False])
def test_the_plan_the_answer_and_the_log_say_the_same(served, like_compose):
    document = shop(1) | {"x-raftyard": {"like_compose": like_compose}}
    planned = replacements(served.client.ask("POST", "plan", {"stack": {"name": "shop", "document": document}}))
    answer = served.client.ask("PUT", "stacks/shop", document)
    served.sleep(3)
    assert planned == replacements(answer) == replacements(served.client.ask("GET", "stacks/shop"))

    web, db = planned["shop_web"], planned["shop_db"]
    assert (db["order"], db["on_failure"]) == ("stop-first", "pause")
    assert [service["name"] for service in answer["services"] if "has_canary" in service] == ["shop_web"] * like_compose
    if like_compose:
        assert web == {"order": "start-first", "on_failure": "rollback"}
    else:
        assert LINE in web["why_stops_first"] and LINE in web["why_not_rolled_back"]


def test_commands_name_the_reasons(served):
    answer = served.client.ask("PUT", "stacks/shop", shop(1))
    assert answer["services"][1]["data"] == [{"kind": "volume", "source": "data", "target": "/var/lib/mysql"}]
    served.sleep(3)
    Path("compose.yaml").write_text(json.dumps(shop(2)))

    plan = served.run("plan", "stack", "compose.yaml", "shop").output
    assert "will be interrupted, because two database servers cannot use the same files" in plan
    assert "is not rolled back, because its update_config does not say rollback, and its file lacks" in plan
    inspected = served.run("service", "inspect", "shop_db").output
    assert "a failed update is not rolled back, because its previous version could damage data" in inspected
