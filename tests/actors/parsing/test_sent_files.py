"""Requests with `document`: profiles, variables and several files."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.sent_files import read_body
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.plans import read_plan_request

WEB = {"image": "shop:${TAG:-1}"}
SHOP = {"services": {"web": WEB, "reset": {"image": "shop", "profiles": ["tools"]}}}
TEXT = "services: {web: {image: 'shop:${TAG:-1}'}, reset: {image: shop, profiles: [tools]}}"


def read(body):
    return read_stack("shop", *read_body(body))


def plan(project):
    planned = read_plan_request({"stack": {"name": "shop"} | project}, str)
    return planned.make_request(planned.read())


def images(stack):
    return {name.removeprefix("shop_"): spec.image for name, spec in stack.services}


@pytest.mark.parametrize("document", [TEXT, SHOP, [SHOP], ["services: {web: {image: old}}", "# empty", SHOP]])
@pytest.mark.parametrize(
    ("beside", "expected"),
    [
        ({}, {"web": "shop:1"}),
        ({"variables": {"TAG": 2}, "profiles": ["other"]}, {"web": "shop:2"}),
        ({"profiles": ["tools"]}, {"web": "shop:1", "reset": "shop"}),
        ({"profiles": ["*"]}, {"web": "shop:1", "reset": "shop"}),
        ({"variables": {"COMPOSE_PROFILES": "a,tools"}}, {"web": "shop:1", "reset": "shop"}),
    ],
)
def test_every_form_of_a_document_gets_its_profiles_and_variables(document, beside, expected):
    stack = read({"document": document} | beside)
    planned = plan({"document": document, "profiles": []} | beside)

    assert images(stack) == images(planned) == expected
    assert stack.inactive == planned.keeps == (() if "reset" in expected else ("shop_reset",))
    assert stack.ignored == ()


def test_a_bare_document_starts_all_services_and_says_so():
    planned = plan({"document": SHOP})
    for stack in (read(SHOP), planned):
        assert images(stack) == {"web": "shop:${TAG:-1}", "reset": "shop"}
        [(path, warning)] = stack.ignored
        assert (path, "starts anyway" in warning) == ("$.services.reset.profiles", True)


def test_variables_are_passed_on_to_environments_and_secrets():
    text = """
        services: {web: {image: a, environment: [GIVEN, MISSING, "P=$COMPOSE_PROJECT_NAME"], secrets: [key]}}
        secrets: {key: {environment: GIVEN}}
    """
    [(_, spec)] = read({"document": text, "variables": {"GIVEN": "pa$word\n"}}).services

    assert (spec.env, spec.engine_options.unset_env) == ({"GIVEN": "pa$word\n", "P": "shop"}, ("MISSING",))
    assert spec.secrets[0].content == "pa$word\n"


def test_our_own_keys_are_merged_too():
    files = [{"services": {"web": {"image": "a", "x-raftyard": {"labels": {name: "1"}}}}} for name in "ab"]
    assert read({"document": files}).services[0][1].labels == {"a": "1", "b": "1"}


def test_a_service_that_is_not_enabled_may_name_other_files():
    assert images(read("services: {web: {image: a}, test: {profiles: [test], env_file: test.env}}")) == {"web": "a"}


def nested(depth):
    return {"x-a": nested(depth - 1)} if depth else {}


ALIASES = f"x-a: &a [{'1,' * 300}]\nx-b: [{'*a,' * 200}]"


@pytest.mark.parametrize(
    ("body", "path", "message", "hint"),
    [
        ({"document": TEXT, "varaibles": {}}, "$.varaibles", "unknown field varaibles", "did you mean variables?"),
        ({"document": TEXT, "x-raftyard": {}}, "$.x-raftyard", "unknown field", "document, variables, profiles"),
        (SHOP | {"profiles": ["tools"]}, "$.profiles", "profiles belongs beside document", '{"document"'),
        ({"document": TEXT, "profiles": {"a": 1}}, "$.profiles", "expected a list", ""),
        ({"document": None}, "$.document", "expected a Compose file, got nothing", ""),
        ({"document": []}, "$", "there are 0 files", "1 to 20"),
        ({"document": [TEXT] * 21}, "$", "there are 21 files", "1 to 20"),
        ({"document": ["#" * 40_000] * 2}, "$", "the files have 80,000 characters", "stack deploy"),
        ({"document": [TEXT, ALIASES, ALIASES]}, "$", "file 3, line 1: aliases (*name) expand", ""),
        ({"document": nested(400)}, "$", "lists and mappings are nested too deeply", ""),
        ({"document": [TEXT, "more.yaml"]}, "$", "file 2, line 1: expected a Compose file", "not its name"),
        ({"document": [TEXT, "\nx-a: $B"]}, "$", "file 2, line 2: B has no value here", "variables"),
        ({"document": ["services:\n web:\n  imag: a", TEXT]}, "$.services.web.imag", "file 1, line 3: unknown", ""),
        ({"document": [TEXT, {"services": {"web": {"ports": 1}}}]}, "$.services.web.ports", "file 2: expected", ""),
        ("services: {a: {volumes: [data:/a]}}\nvolumes: [data]", "$.volumes", "line 2: expected an object", "as a key"),
        ("services: {web: {image: a, profiles: [a]}}", "$.services", "line 1: every service belongs to", "profiles"),
    ],
)
def test_a_mistake_is_refused_with_its_place(body, path, message, hint):
    with pytest.raises(InvalidCall) as caught:
        read(body)
    assert (caught.value.path, caught.value.message[: len(message)]) == (path, message)
    assert hint in caught.value.hint
