"""An action does what the page has shown, once: not after somebody else's change, and not twice for a double click."""

import re

import pytest
from expectations import expect
from looking import headline, leader, node, service
from program import program

pytestmark = pytest.mark.browser

SERVICES = "/clusters/0/services"
STALE = "Somebody else has made a change meanwhile"
SHOP = "services:\n  web:\n    image: shop:${TAG}\n"

PRESS_TWICE = """async () => {
  const {app} = await import('/page/app.js');
  const sent = [], real = fetch;
  window.fetch = async (path, options) => {
    if (options.method === 'GET') return real(path, options);
    sent.push(path);
    return Response.json({is_final: true, state: 'failed'});
  };
  const counts = {};
  for (const [name, make] of Object.entries(app.actions)) {
    const action = () => make(name === 'toggle' ? app.now : 'web', 1, 1);
    sent.length = 0;
    await Promise.all([app.run(action()), app.run(action())]);
    counts[name] = sent.filter(path => !path.endsWith('/rollout')).length;
  }
  return counts;
}"""

RUN_OUTDATED = """async ([name, given]) => {
  const {app} = await import('/page/app.js'), {basedOn} = await import('/page/base/actions.js');
  const shown = {services: new Map([['web', {version: 1}]])};
  return await app.run(basedOn(shown, app.actions[name](...given))) || app.ui.said;
}"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with program(tmp_path_factory.mktemp("actions"), nodes=5) as started:
        started.start()
        yield started


def deploy_shop(server, stack, document=SHOP):
    server.call("PUT", f"/clusters/0/stacks/{stack}", {"document": document, "variables": {"TAG": "1"}})


def read_spec(server, name):
    return server.call("GET", f"{SERVICES}/{name}")[1]["spec"]


def test_a_double_click_in_the_hint_takes_one_step(visit, server):
    page = visit(server)
    hint = page.get_by_role("region", name="hint")

    hint.get_by_role("button", name="Start the example").dblclick(delay=150)
    expect(page.locator("footer output")).to_contain_text("Stack example deployed")
    hint.get_by_role("button", name="Cut").dblclick(delay=300)

    expect(hint).to_contain_text("Isolate the leader")
    expect(headline(page)).to_contain_text("1 link is cut")
    server.call("PUT", "/clusters/0/connections", {"*": {"*": 1}})
    server.call("DELETE", "/clusters/0/stacks/example")


def test_no_action_is_sent_again_while_it_is_pending(visit, server):
    page = visit(server)
    expect(headline(page)).to_contain_text("All is well")

    assert set(page.evaluate(PRESS_TWICE).values()) == {1}


def test_no_action_on_a_service_or_stack_passes_another_change(visit, server):
    for image in ("web:1", "web:2"):
        server.call("PUT", f"{SERVICES}/web", {"image": image})
    deploy_shop(server, "old")
    page = visit(server)
    expect(service(page, "web")).to_be_visible()
    on_service = "remove", "pull", "restart", "stop", "start", "runNow", "pause", "resume"
    actions = {name: ["web"] for name in on_service} | {
        "scale": ["web", 3],
        "change": ["web", {"image": "web:3"}],
        "restartReplica": ["web", 1],
        "rollBack": ["web", 1],
        "deploy": ["web", "web:3", 1],
        "deployStack": ["old", {"document": SHOP, "variables": {"TAG": "2"}}, 1],
        "rollBackStack": ["old", 1],
        "removeStack": ["old", 1],
    }

    said = {name: page.evaluate(RUN_OUTDATED, [name, given]) for name, given in actions.items()}

    assert {name: text for name, text in said.items() if STALE not in str(text)} == {}
    assert read_spec(server, "web") == {"image": "web:2"}


def test_a_question_is_asked_again_after_another_change(visit, server):
    server.call("PUT", f"{SERVICES}/api", {"image": "api:1"})
    page = visit(url=f"http://localhost:{server.port}/#0/services/api")
    page.get_by_role("button", name="Update…").click()
    page.get_by_label("Image").fill("api:3")
    server.call("PATCH", f"{SERVICES}/api", {"image": "api:2"})
    expect(page.get_by_label("versions")).to_contain_text("api:2")

    page.keyboard.press("Enter")

    expect(page.get_by_role("dialog")).to_contain_text(re.compile(f"It runs api:2.*{STALE}"))
    assert read_spec(server, "api")["image"] == "api:2"
    page.keyboard.press("Enter")
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert read_spec(server, "api")["image"] == "api:3"


def test_enter_deploys_no_plan_that_nobody_has_seen(visit, server):
    deploy_shop(server, "shop")
    page = visit(url=f"http://localhost:{server.port}/#0/deploy/shop")
    expect(page.get_by_role("heading", name="Nothing will change.")).to_be_visible()
    deploy_shop(server, "shop", f"{SHOP}    environment: {{THEIRS: new}}\n")

    page.get_by_label("TAG").fill("2")
    page.keyboard.press("Enter")

    expect(page.get_by_label("plan")).to_contain_text(re.compile("The stack has changed.*THEIRS: new → nothing"))
    assert read_spec(server, "shop_web")["env"] == {"THEIRS": "new"}
    server.call("PATCH", f"{SERVICES}/shop_web", {"replicas": 4})
    page.get_by_role("button", name="Deploy shop").click()
    expect(page.locator("footer output")).to_contain_text(STALE)
    page.get_by_role("button", name="Deploy shop").dblclick(delay=100)
    expect(page.get_by_role("heading", name="shop is running.")).to_be_visible()
    assert read_spec(server, "shop_web")["image"] == "shop:2"


def test_an_empty_number_is_refused_and_the_form_is_kept(visit, server):
    server.call("PUT", f"{SERVICES}/kept", {"replicas": 2})
    page = visit(server)
    said = page.locator("footer output")
    page.get_by_label("name of a new service").fill("new")
    page.get_by_label("replicas", exact=True).fill("")
    page.keyboard.press("Enter")
    expect(said).to_have_text("Enter the number of replicas.")
    expect(page.get_by_label("name of a new service")).to_have_value("new")

    service(page, "kept").click()
    for _ in ("nodes", "service"):
        page.locator("#wanted").fill("")
        page.keyboard.press("Enter")
        expect(said).to_have_text("Enter the number of replicas.")
        page.goto(f"http://localhost:{server.port}/#0/services/kept")
        expect(page.get_by_role("button", name="Restart…")).to_be_visible()

    assert (read_spec(server, "kept")["replicas"], server.call("GET", f"{SERVICES}/new")[0]) == (2, 404)


def test_the_menu_of_a_node_stays_under_the_pointer(visit, server):
    page = visit(server, width=1366, height=650)
    name = leader(page)
    node(page, name).click()
    menu = page.get_by_role("group", name=f"actions for {name}")
    before = menu.get_by_role("button", name="Isolate").bounding_box()

    menu.get_by_role("button", name="Isolate").click()

    expect(node(page, name)).to_contain_text("unreachable")
    assert menu.get_by_role("button", name="Reconnect").bounding_box() == pytest.approx(before, abs=1)
    server.call("PUT", "/clusters/0/connections", {"*": {"*": 1}})
