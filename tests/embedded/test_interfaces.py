"""A request has the same result and the same effect through every interface.

The effect is read from the engines at the moment when the interface returns, so one that returns early differs.
"""

import pytest
import yaml
from interfaces import INTERFACES, Ask, describe_services, open_cluster, play

pytestmark = pytest.mark.slow


def app(image, replicas=2, own=None, **more):
    """A service whose replicas need a second to start."""
    # Scenarios deploy like `up`, which would roll a failure back by default.
    update = {"monitor": "1s", "parallelism": 0, "failure_action": "pause"}
    return {
        "image": image,
        "healthcheck": {"test": "true", "interval": "500ms", "start_period": "10s"},
        "deploy": {"replicas": replicas, "update_config": update},
        "x-raftyard": {"simulate": {"start_s": 1}} | (own or {}),
        **more,
    }


def deploy(options=None, within_s=60, **services):
    return Ask("deploy", yaml.safe_dump({"services": services, "volumes": {"data": None}}), options or {}, within_s)


DB = app("db:1", 1, volumes=["data:/data"])
TOOLS = app("tools:1", 1, profiles=["debug"])
TIED = {"placement": {"tied_to": ["node_2"]}}
ACCEPTED = {"node": "node_1", "accept_loss": True}
CRASH = {"simulate": {"start_s": 1, "run_s": 0.5, "exit_code": 1}}

# A row has a request, its result, and then each service with its image and the nodes on which it serves. The rows of a
# table follow each other in one cluster. Between them, steps of a scenario cause faults.
TABLES = {
    "releases": [
        (Ask("rollback_stack", "shop"), "not found", ""),
        (deploy(db=DB, web=app("web:1")), "done", "db db:1 0; web web:1 1 2"),
        (deploy(web=app("web:2", replicas=-1)), "invalid", "db db:1 0; web web:1 1 2"),
        (Ask("rollback", "shop_web"), "failed", "db db:1 0; web web:1 1 2"),
        (deploy(web=app("web:2")), "done", "web web:2 0 1"),
        (Ask("rollback_stack", "shop"), "done", "db db:1 0; web web:1 1 2"),
        (Ask("rollback", "shop_web"), "failed", "db db:1 0; web web:1 1 2"),  # The user has just rolled web:2 back.
        (Ask("rollback", "shop_web", {"confirm": True}), "done", "db db:1 0; web web:2 1 2"),
        (deploy(db=DB, web=app("web:3", own=CRASH)), "failed", "db db:1 0; web web:3"),
        (deploy(within_s=0.5, db=DB, web=app("web:4")), "late", "db db:1 0; web web:4"),
    ],
    "services": [
        (Ask("stop_service", "shop_web"), "not found", ""),
        (deploy(db=DB, web=app("web:1")), "done", "db db:1 0; web web:1 1 2"),
        (Ask("scale", {"shop_web": 3}), "done", "db db:1 0; web web:1 0 1 2"),
        (Ask("stop_service", "shop_web"), "done", "db db:1 0; web web:1"),
        (Ask("start_service", "shop_web"), "done", "db db:1 0; web web:1 0 1 2"),
        (Ask("delete", "shop_web"), "done", "db db:1 0"),
        (Ask("undeploy", "shop"), "done", ""),
        (Ask("undeploy", "shop"), "not found", ""),
        (deploy(web=app("web:2", own=CRASH)), "failed", "web web:2"),
    ],
    "drains": [
        (deploy(db=DB, web=app("web:1")), "done", "db db:1 0; web web:1 1 2"),
        (Ask("drain", "node_0"), "done", "db db:1 0; web web:1 1 2"),
        (Ask("drain", "node_1", within_s=0.5), "late", "db db:1 0; web web:1 2"),
        (Ask("drain", "node_1"), "done", "db db:1 0; web web:1 2 2"),
        (Ask("drain", "node_0", {"move_volumes": True}), "done", "db db:1 2; web web:1 2 2"),
    ],
    "files": [
        (deploy(db=DB, tools=TOOLS), "done", "db db:1 0"),
        (deploy({"profiles": ["debug"]}, db=DB, tools=TOOLS), "done", "db db:1 0; tools tools:1 1"),
        (deploy({"variables": {"TAG": "2"}}, web=app("web:${TAG}", 1, TIED)), "done", "web web:2 2"),
        (deploy(web=app("web:2")), "done", "web web:2 2 2"),
        (deploy({"variables": {"OTHER": "2"}}, web=app("web:${TAG:?}")), "invalid", "web web:2 2 2"),
    ],
    "failures": [
        (deploy(db=DB, web=app("web:1")), "done", "db db:1 0; web web:1 1 2"),
        (Ask("use_volume", "shop_date", {"node": "node_1"}), "not found", "db db:1 0; web web:1 1 2"),
        (Ask("use_volume", "shop_data", ACCEPTED), "failed", "db db:1 0; web web:1 1 2"),
        {"crash": "node_0"},
        {"wait": "3s"},
        (Ask("use_volume", "shop_data", {"node": "node_1"}), "failed", "db db:1; web web:1 1 2"),
        (Ask("use_volume", "shop_data", ACCEPTED), "done", "db db:1; web web:1 1 2"),
        (Ask("scale", {"shop_db": 1}), "done", "db db:1 1; web web:1 1 2"),
        {"restart": "node_0"},
        {"wait": "2s"},
        (Ask("stop_service", "shop_db"), "done", "db db:1; web web:1 1 2"),
        (Ask("use_volume", "shop_data", {"node": "node_0"}), "failed", "db db:1; web web:1 1 2"),
        (Ask("use_volume", "shop_data", ACCEPTED | {"node": "node_0"}), "done", "db db:1; web web:1 1 2"),
        (Ask("start_service", "shop_db"), "done", "db db:1 0; web web:1 1 2"),
        {"crash": "node_2"},
        (Ask("stop_service", "shop_web"), "failed", "db db:1 0; web web:1"),
        (Ask("drain", "node_2"), "failed", "db db:1 0; web web:1"),
        (Ask("delete", "shop_web"), "failed", "db db:1 0"),
    ],
}


@pytest.mark.parametrize(
    ("verb", "argument"),
    [
        ("scale", {"shop_db": 2}),
        ("update", {"shop_db": {"replicas": 2}}),
        ("submit", {"container": {"name": "shop_db", "replicas": 2}}),
    ],
)
def test_a_yard_logs_a_second_writer(caplog, verb, argument):
    with open_cluster() as yard:
        yard.deploy({"services": {"db": DB}, "volumes": {"data": None}}, name="shop")
        getattr(yard, verb)(argument)

    assert caplog.text.count("shop_data gets a second writer") == 1


def test_a_rollback_tells_every_interface_what_it_destroys(caplog):
    with open_cluster() as yard:
        yard.deploy({"services": {"web": app("web:1")}}, name="shop")
        yard.deploy({"services": {"web": app("web:1"), "db": DB}, "volumes": {"data": None}}, name="shop")
        previewed = yard.ask("GET", "stacks/shop/rollback")["dangers"]

        [answer] = yard.rollback_stack("shop")

    assert answer["dangers"] == previewed
    assert "shop_data is left behind" in caplog.text


@pytest.mark.parametrize("interface", INTERFACES)
@pytest.mark.parametrize("table", TABLES)
def test_requests_have_the_same_effect_through_every_interface(table, interface, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with open_cluster() as yard:
        for row in TABLES[table]:
            if isinstance(row, dict):
                play(yard, row)
                continue
            request, result, effect = row

            assert (INTERFACES[interface](yard, request), describe_services(yard)) == (result, effect), request
