"""The document that users edit has none of our internal fields, and saving it unedited changes nothing."""

from collections.abc import Iterator
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeService, ChangeStack, DescribePlan, DescribeStackDocument

pytestmark = pytest.mark.slow

BUILT = {"image": "shop-web", "x-raftyard": {"force_update": 65718178951452}}
WEB = BUILT | {"ports": ["8080:80", "127.0.0.1:81:81"], "environment": {"LEVEL": "info", "PASSWORD": "geheim"}}
SERVICES = {
    "migrate": BUILT,
    "web": WEB | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}},
    "db": {"image": "db", "x-raftyard": {"placement": {"tied_to": ["node_0"]}}},
}


@pytest.fixture
def yard() -> Iterator[EngineYard]:
    with EngineYard(nodes=1) as yard:
        yield yard


def deploy(yard: EngineYard, body: Any) -> dict[str, Any]:
    """Return the version and the spec of each service afterwards."""
    yard.ask(ChangeStack(stack="shop", body=body))
    yard.run(15)
    return {record.name: (record.version, record.spec) for record in yard.state().services()}


@pytest.mark.parametrize("has_docker_networks", [False, True])
def test_a_project_of_up_is_edited_without_what_up_has_added(yard: EngineYard, has_docker_networks: bool) -> None:
    ours = {"like_compose": True} | ({"docker_networks": True} if has_docker_networks else {})
    before = deploy(yard, {"services": SERVICES, "x-raftyard": ours})
    text = yard.ask(DescribeStackDocument(stack="shop"))["document"]

    assert "x-raftyard" not in text
    plan = yard.ask(DescribePlan(body={"stack": {"name": "shop", "document": text}}))
    assert not [service["changes"] for service in plan["services"] if service["changes"]]
    assert deploy(yard, text) == before

    edited = "# mine\n" + text.replace("info", "debug")
    after = deploy(yard, edited)
    assert [name for name in after if after[name] != before[name]] == ["shop_web"]
    [web] = yard.state().tasks_of_service("shop_web")
    assert (web.id, web.version) == (4, 2), "no other task was started while the job's image was looked up"
    assert after["shop_web"][1].force_update == before["shop_web"][1].force_update
    assert yard.ask(DescribeStackDocument(stack="shop"))["document"] == edited


@pytest.mark.parametrize("web", [{"image": "other"}, BUILT | {"x-raftyard": {"force_update": 0}}])
def test_another_image_or_a_stated_value_ends_the_mark_of_a_build(yard: EngineYard, web: Any) -> None:
    deploy(yard, {"services": {"web": BUILT}})
    assert deploy(yard, {"services": {"web": web}})["shop_web"][1].force_update == 0


def test_a_file_that_no_longer_describes_the_stack_is_only_offered(yard: EngineYard) -> None:
    text = "services:\n  web: {image: 'web:2'} # mine\n"
    deploy(yard, text)
    yard.ask(ChangeService(service="shop_web", body={"image": "web:1"}, is_patch=True))

    shown = yard.ask(DescribeStackDocument(stack="shop"))

    assert yard.ask(DescribeStackDocument(stack="shop", as_sent=True))["document"] == text
    assert deploy(yard, shown)["shop_web"][1].image == "web:1"


@pytest.mark.parametrize(
    "line",
    [
        "environment: {DB_PASSWORD: '${DB_PASSWORD}'}",
        "environment: {DB_PASSWORD: '${FIRST}'}",
        "environment: {FIRST: '${DB_PASSWORD}'}",
        "environment: ['DB_PASSWORD=${DB_PASSWORD}']",
        "environment: {URL: 'postgres://shop:${DB_PASSWORD}@db/shop'}",
        "environment: {URL: 'postgres://shop:${FIRST}@db/shop'}",
        "command: serve --password ${DB_PASSWORD}",
    ],
)
def test_a_file_keeps_its_comments_and_variables_if_they_hold_a_password(yard: EngineYard, line: str) -> None:
    text = f"services:\n  web: # mine\n    image: web:${{TAG}}\n    {line}\n"
    before = deploy(yard, {"document": text, "variables": {"TAG": "1", "DB_PASSWORD": "geheim", "FIRST": "geheim"}})

    shown = yard.ask(DescribeStackDocument(stack="shop"))

    assert (shown["document"], sorted(shown["variables"].values())) == (text, ["1", "<hidden>"])
    assert deploy(yard, shown) == before
