"""Stacks, deployed to a whole cluster: as one entry of the log, with what is ignored told."""

import pytest
from checked_yard import CheckedYard

from raftyard.actors.errors import Conflict, InvalidRequest, StaleVersion, UnknownStack
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribePlan,
    DescribeService,
    DescribeStack,
    DescribeStackDocument,
    DescribeStacks,
    RemoveService,
    RemoveStack,
)
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.system import Live, Virtual

SHOP = {
    "services": {
        "web": {"image": "shop:1", "env_file": "web.env", "deploy": {"replicas": 4}, "depends_on": ["db"]},
        "db": {"image": "postgres:17"},
    },
}


def deploy(yard: CheckedYard, document=SHOP, version: int | None = None):
    return yard.ask(ChangeStack(stack="shop", body=document, version=version))


@pytest.mark.slow
def test_a_stack_is_deployed_as_a_whole_and_tells_what_it_ignored(yard: CheckedYard):
    made = deploy(yard)
    assert [service["name"] for service in made["services"]] == ["shop_web", "shop_db"]
    assert [warning["path"] for warning in made["warnings"]] == ["$.services.web.env_file"]
    assert made["version"] == made["log_index"]

    yard.settle()
    shown = yard.ask(DescribeStack(stack="shop"))
    assert (shown["service_count"], shown["replicas"], shown["placed"], shown["pending"]) == (2, 5, 5, 0)
    listed = yard.ask(DescribeStacks())
    assert listed["metadata"] == {"count": 1}
    assert listed["results"][0]["name"] == "shop"
    assert yard.ask(DescribeService(service="shop_web"))["stack"] == "shop"


def document_of(yard: CheckedYard) -> str:
    return yard.ask(DescribeStackDocument(stack="shop"))["document"]


def test_a_compose_file_is_returned_as_it_was_sent(yard: CheckedYard):
    text = "services:\n  db:\n    image: postgres:${TAG:?which one} # ours\n"
    sent = {"document": text, "variables": {"TAG": "17"}}
    deploy(yard, sent)
    assert yard.ask(DescribeStackDocument(stack="shop")) == sent
    restored = ClusterState()
    restored.restore(yard.state().snapshot())
    assert restored.document_of("shop") == (text, {"TAG": "17"})


@pytest.mark.slow
def test_a_stack_without_a_compose_file_gets_one_that_changes_nothing(yard: CheckedYard):
    secret = {"secrets": {"key": {"content": "geheim"}}}
    services = {name: one | {"secrets": ["key"]} for name, one in SHOP["services"].items()}
    version = deploy(yard, {"services": services} | secret)["version"]
    yard.settle()

    text = document_of(yard)

    assert "geheim" not in text
    planned = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": text}}))
    assert [service["changes"] for service in planned["services"]] == [[], []]
    assert deploy(yard, text)["version"] == version
    assert yard.state().service("shop_web").spec.secrets[0].content == "geheim"


@pytest.mark.slow
def test_a_compose_file_is_forgotten_with_the_last_service_of_its_stack(yard: CheckedYard):
    deploy(yard, "services:\n  db:\n    image: postgres:17\n  web:\n    image: shop\n")
    yard.ask(RemoveService(service="shop_db"))
    assert yard.state().document_of("shop")[0]
    yard.ask(RemoveService(service="shop_web"))
    assert not yard.state().document_of("shop")[0]


@pytest.mark.slow
def test_a_compose_file_is_changed_without_its_credentials(yard: CheckedYard):
    text = "services:\n  db:\n    image: postgres:17\n    environment:\n      POSTGRES_PASSWORD: geheim # or gehe1m\n"
    deploy(yard, text)

    shown = document_of(yard)

    assert shown == text.replace("geheim", '"<hidden>"')
    deploy(yard, shown.replace("17", "18"))
    spec = yard.state().service("shop_db").spec
    assert (spec.image, spec.env) == ("postgres:18", {"POSTGRES_PASSWORD": "geheim"})
    deploy(yard, f"{text}secrets:\n  key: {{content: geheim}}\n")
    assert "geheim" not in document_of(yard)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["DB_PASSWORD", "LOGIN"])
def test_variables_with_credentials_are_hidden_and_keep_their_values(yard: CheckedYard, name: str):
    text = f"services:\n  db:\n    image: postgres:17\n    environment:\n      PASSWORD: ${{{name}}}\n"
    deploy(yard, {"document": text, "variables": {name: "geheim"}})

    shown = yard.ask(DescribeStackDocument(stack="shop"))

    assert "geheim" not in str(shown)
    version = yard.ask(DescribeStack(stack="shop"))["version"]
    assert deploy(yard, shown)["version"] == version
    assert yard.state().service("shop_db").spec.env == {"PASSWORD": "geheim"}


def test_a_variable_without_a_value_is_named(yard: CheckedYard):
    text = "services:\n  db:\n    image: postgres:$TAG\n"
    with pytest.raises(InvalidRequest, match="line 3: TAG has no value"):
        deploy(yard, text)
    with pytest.raises(InvalidRequest, match="expected a string"):
        deploy(yard, {"document": text, "variables": {"TAG": [1]}})


@pytest.mark.slow
def test_managers_are_the_nodes_that_vote_and_workers_the_others():
    with CheckedYard(seed=3, nodes=7) as yard:
        roles = ("manager", "worker")
        document = {
            "services": {
                role: {
                    "image": "a",
                    "deploy": {"mode": "global", "placement": {"constraints": [f"node.role == {role}"]}},
                }
                for role in roles
            }
        }
        deploy(yard, document)
        yard.settle()
        voters = yard.node(yard.leader()).raft.membership.names.voters
        places = [sorted(yard.placed(f"shop_{role}")) for role in roles]
        assert (len(places[0]), len(places[1])) == (5, 2)
        assert places[0] == sorted(voters)


@pytest.mark.slow
def test_a_service_that_left_the_document_is_removed_with_the_same_entry(yard: CheckedYard):
    first = deploy(yard)
    made = deploy(yard, {"services": {"web": {"image": "shop:1", "deploy": {"replicas": 4}}}}, first["version"])
    assert [service["name"] for service in made["services"]] == ["shop_web"]
    with pytest.raises(StaleVersion):
        deploy(yard, version=first["version"])


@pytest.mark.slow
def test_a_stack_that_is_refused_changes_nothing(yard: CheckedYard):
    yard.ask(ChangeService(service="shop_db", body={"replicas": 1}))
    with pytest.raises(Conflict, match="a separate service"):
        deploy(yard)
    with pytest.raises(UnknownStack):
        yard.ask(DescribeStack(stack="shop"))


def test_a_circle_through_a_service_that_is_there_is_refused(yard: CheckedYard):
    yard.ask(ChangeService(service="db", body={"depends_on": {"shop_web": "started"}}))
    document = {"services": {"web": {"image": "x", "x-raftyard": {"depends_on": {"db": "started"}}}}}
    with pytest.raises(InvalidRequest, match="shop_web waits for db, db waits for shop_web") as refused:
        deploy(yard, document)
    assert (refused.value.path, refused.value.hint) == ("$.services", "remove one of them from depends_on")
    with pytest.raises(InvalidRequest, match="shop_web waits for db") as refused:
        yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
    assert refused.value.path == "$.stack"


def test_a_schedule_that_is_none_is_refused_with_its_path_before_anything_is_deployed(yard: CheckedYard):
    document = {"services": {"job": {"image": "x", "x-raftyard": {"mode": "cron", "schedule": "61 * * * *"}}}}
    with pytest.raises(InvalidRequest) as refused:
        deploy(yard, document)
    assert refused.value.path == "$.services.job.x-raftyard.schedule"
    with pytest.raises(InvalidRequest) as refused:
        yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
    assert refused.value.path == "$.stack.document.services.job.x-raftyard.schedule"


@pytest.mark.slow
def test_a_stack_is_removed_with_its_services(yard: CheckedYard):
    deploy(yard)
    assert yard.ask(RemoveStack(stack="shop"))["status"] == "ok"
    with pytest.raises(UnknownStack):
        yard.ask(RemoveStack(stack="shop"))
    assert yard.ask(DescribeStacks())["results"] == []


def test_a_mistake_in_a_compose_document_is_reported_with_its_path(yard: CheckedYard):
    with pytest.raises(InvalidRequest) as caught:
        deploy(yard, {"services": {"web": {"deploy": {"replica": 3}}}})
    assert caught.value.path == "$.services.web.deploy.replica"
    with pytest.raises(InvalidRequest) as caught:
        yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": {"services": {"web": {"imag": ""}}}}}))
    assert caught.value.path == "$.stack.document.services.web.imag"


@pytest.mark.slow
@pytest.mark.parametrize("clock", ["virtual", "live"])
def test_a_stack_is_planned_before_it_is_deployed_on_either_clock(clock):
    system = Virtual(seed=2, raise_crashes=True, codec_check=True) if clock == "virtual" else Live(seed=2)
    with CheckedYard(system, checked=clock == "virtual") as yard:
        yard.begin()
        planned = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": SHOP}}))
        assert (planned["version"], planned["summary"]["starts"]) == (0, 5)
        assert [step["services"] for step in planned["steps"]] == [["shop_db"], ["shop_web"]]
        assert [warning["path"] for warning in planned["warnings"]] == ["$.services.web.env_file"]

        made = deploy(yard, version=planned["version"])
        yard.until(lambda: yard.ask(DescribeStack(stack="shop"))["placed"] == 5)
        for service in planned["services"]:
            shown = yard.ask(DescribeService(service=service["name"]))
            assert shown["load_distribution"] == {node: one["starts"] for node, one in service["nodes"].items()}

        less = {"services": {"web": SHOP["services"]["web"] | {"depends_on": []}}}
        planned = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": less}}))
        assert planned["version"] == made["version"]
        gone = {service["name"]: service for service in planned["services"]}["shop_db"]
        assert (gone["is_removed"], gone["stops"]) == (True, 1)
