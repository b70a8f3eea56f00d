"""The dashboard deploys a new stack as `up` does, through a line in its file."""

import json
import re

import pytest
import yaml
from expectations import expect

pytestmark = pytest.mark.slow

SERVICES = "services:\n  web:\n    command: sleep 600\n    x-raftyard: {force_update: 1}\n"
DECODED = yaml.safe_load(SERVICES)
FILES = [
    SERVICES,
    f"# like_compose: false\n---\n{SERVICES}",
    f"{SERVICES}x-raftyard:  # ours\n    docker_networks: false\n",
    f"x-raftyard:\n{SERVICES}",
    f"x-raftyard: {{docker_networks: false}}\n{SERVICES}",
    json.dumps(DECODED),
    json.dumps(DECODED | {"x-raftyard": {"docker_networks": False}}, indent=2),
    json.dumps(DECODED | {"x-raftyard": {}}),
]


def open_editor(visit_real):
    page = visit_real()
    page.keyboard.press("n")
    return page, page.get_by_role("textbox", name="Compose file")


def test_the_line_is_added_to_any_notation_and_takes_effect(visit_real, real, pictures):
    page, editor = open_editor(visit_real)
    page.get_by_label("name of the stack").fill("shop")
    for text in FILES:
        editor.fill(text)
        expect(editor).not_to_have_value(text)
        ours = yaml.safe_load(text).get("x-raftyard") or {}
        assert yaml.safe_load(editor.input_value()) == DECODED | {"x-raftyard": ours | {"like_compose": True}}

    file = {"name": "compose.yaml", "mimeType": "text/yaml", "buffer": SERVICES.replace("\n", "\r\n").encode()}
    page.locator("#editor input[type=file]").set_input_files(file)
    expect(editor).to_have_value(re.compile(re.escape(f"x-raftyard: {{like_compose: true}}\n{SERVICES}")))
    pictures(page, "new stack")
    page.get_by_role("button", name="Deploy shop").click()
    expect(page.get_by_role("heading", name="shop is running.")).to_be_visible()
    assert is_like_compose(real)


def test_an_existing_stack_keeps_what_it_has_even_if_it_is_named_after_its_file(visit_real, real):
    real.call("PUT", "/clusters/0/stacks/shop", DECODED)
    page, editor = open_editor(visit_real)
    editor.fill(SERVICES)
    expect(editor).not_to_have_value(SERVICES)
    page.get_by_label("name of the stack").fill("shop")
    expect(editor).to_have_value(SERVICES)
    page.get_by_role("button", name="Deploy shop").click()
    expect(page.get_by_role("heading", name="shop is running.")).to_be_visible()
    assert not is_like_compose(real)


def is_like_compose(real):
    return real.call("GET", "/clusters/0/services/shop_web")[1].get("like_compose", False)
