"""Stacks over REST."""

import pytest

from raftyard.actors.requests import ChangeStack, RemoveStack

SHOP = "/clusters/0/stacks/shop"
DOCUMENT = {"services": {"web": {"image": "nginx"}, "db": {"image": "postgres"}}}


@pytest.mark.slow
def test_a_stack_is_deployed_shown_listed_and_removed(ask, clusters):
    made = ask("PUT", f"{SHOP}?version=0", DOCUMENT)
    assert (made.status_code, made.json["warnings"]) == (200, [])
    assert clusters.asked[-1] == ("0", ChangeStack(stack="shop", body=DOCUMENT, version=0))
    assert ask("GET", SHOP).json["service_count"] == 2
    assert ask("GET", "/clusters/0/stacks").json["metadata"] == {"count": 1}
    assert ask("DELETE", f"{SHOP}?version=7").json["status"] == "ok"
    assert clusters.asked[-1] == ("0", RemoveStack(stack="shop", version=7))
    assert ask("GET", SHOP).status_code == 404


@pytest.mark.slow
def test_a_compose_file_is_sent_as_it_is(ask, clusters):
    text = "services: {web: {image: nginx}}"

    assert ask("PUT", SHOP, body=text, headers={"Content-Type": "application/yaml"}).status_code == 200

    assert clusters.asked[-1] == ("0", ChangeStack(stack="shop", body=text))
    assert ask("PUT", SHOP, body=" ", headers={"Content-Type": "application/yaml"}).status_code == 400
    other = ask("PUT", "/clusters/0/services/web", body=text, headers={"Content-Type": "application/yaml"})
    assert other.status_code == 415


@pytest.mark.slow
@pytest.mark.parametrize("query", ["version=x", "vers=1"])
def test_a_version_that_is_no_number_is_refused(ask, query):
    assert ask("PUT", f"{SHOP}?{query}", DOCUMENT).status_code == 400
