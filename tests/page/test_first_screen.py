"""What a stranger meets after `run.py`: the example, the hint that leads through a failure, and a page that fits."""

import re
import shlex

import pytest
from click.testing import CliRunner
from expectations import expect
from looking import headline, leader, node, serious, service
from program import program

from raftyard.cli import main

pytestmark = pytest.mark.browser
LAPTOP = {"width": 1366, "height": 650}
PHONE = {"width": 390, "height": 844}

CUT_OFF = """() => [...document.querySelectorAll('.node .frame, .menu')].filter(part => {
  const box = part.getBoundingClientRect(), yard = document.getElementById('yard').getBoundingClientRect();
  const isBelow = box.bottom > Math.min(innerHeight, document.getElementById('time').getBoundingClientRect().top);
  return isBelow || box.top < yard.top || box.left < yard.left || box.right > yard.right + 1;
}).length"""


@pytest.fixture
def server(tmp_path):
    with program(tmp_path / "server", nodes=5) as started:
        started.start()
        yield started


def hint(page):
    return page.get_by_role("region", name="hint")


def test_the_hint_leads_from_an_empty_server_to_a_scenario_that_passes(visit, server, tmp_path, monkeypatch, pictures):
    page = visit(server, **LAPTOP)
    others = {"dark": visit(server, **LAPTOP, color_scheme="dark"), "phone": visit(server, **PHONE)}
    old, found = leader(page), []

    def look(name: str, sentence: str) -> None:
        for kind, shown in {"light": page, **others}.items():
            expect(hint(shown)).to_contain_text(re.compile(sentence))
            assert shown.evaluate(CUT_OFF) == 0, f"{name}, {kind}"
            pictures(shown, f"hint-{name}-{kind}")

    look("empty", "These 5 nodes")
    hint(page).get_by_role("button", name="Start the example").click()
    look("started", f"The leader, {old}, has placed 25 replicas")
    # To Playwright, a horizontal line has no height, and is therefore invisible.
    line = page.locator(".suggested .reach").evaluate("line => line.getBoundingClientRect().toJSON()")
    page.mouse.click(line["x"] + line["width"] / 2, line["y"] + line["height"] / 2)
    look("cut", r"The leader cannot reach node_\d, so it has replaced")
    hint(page).get_by_role("button", name=f"Isolate {old}").click()
    look("isolated", rf"The others have elected node_\d, which has replaced the replicas of {old}")

    expect(page.locator("header")).to_contain_text("4 links are cut. To restore the links, run raftyard link restore")
    assert page.locator("header").inner_text().count("replicas are running") == 1
    expect(node(page, old)).to_contain_text("× unreachable")
    expect(node(page, leader(page))).to_contain_text("✓ leader")
    for shown in (page, others["dark"]):
        node(shown, old).click()
        found += serious(shown)

    hint(page).get_by_role("button", name="Restore the links").click()
    expect(hint(page)).to_contain_text(f"{old} is back")
    with page.expect_download() as download:
        page.keyboard.press("Enter")  # The button has kept the focus.
    download.value.save_as(tmp_path / download.value.suggested_filename)
    monkeypatch.chdir(tmp_path)
    command = shlex.split(hint(page).locator("code").inner_text())
    played = CliRunner().invoke(main, [*command[1:], "--seeds", "5", "--jobs", "1"])
    assert "5 of 5 seeds" in played.output
    assert (played.exit_code, found) == (0, [])


def test_the_hint_follows_another_way_and_stays_dismissed(visit, server):
    page = visit(server)
    page.get_by_role("button", name="Start the example").click()
    a, b = [f"node_{number}" for number in range(5) if f"node_{number}" != leader(page)][:2]
    page.locator("#yard").get_by_role("button", name=f"Link {a} ↔ {b}").press("Enter")
    expect(hint(page)).to_contain_text("Nothing has moved")

    page.get_by_role("button", name="Dismiss the hint").click()
    server.call("DELETE", "/clusters/0/stacks/example")
    page.reload()

    page.locator("#services").get_by_role("button", name="Start the example").click()
    expect(service(page, "example_web")).to_contain_text(re.compile("15 of 15 ✓running"))
    expect(hint(page)).to_have_count(0)


def test_real_replicas_get_neither_example_nor_hint(visit_real):
    page = visit_real("0/nodes")
    expect(page.get_by_text("Nothing is deployed yet")).to_be_visible()
    expect(headline(page)).to_contain_text("no services yet")

    expect(page.get_by_role("button", name="Start the example")).to_have_count(0)
    expect(hint(page)).to_have_count(0)


@pytest.mark.parametrize("size", [LAPTOP, PHONE], ids=["laptop", "phone"])
def test_the_actions_of_a_node_open_beside_it(visit, server, size):
    page = visit(server, **size)
    for name in [f"node_{number}" for number in range(5)]:
        node(page, name).click()
        menu = page.get_by_role("group", name=f"actions for {name}")
        expect(menu.get_by_role("button", name="Isolate")).to_be_visible()

        a, b = menu.bounding_box(), node(page, name).bounding_box()
        gaps = [max(a[at] - b[at] - b[long], b[at] - a[at] - a[long]) for at, long in (("x", "width"), ("y", "height"))]
        assert -2 <= max(gaps) <= 10, name
        assert page.evaluate(CUT_OFF) == 0
        page.keyboard.press("Escape")


def test_the_nodes_fit_when_the_window_shrinks(visit, server):
    for name in "abcdefgh":
        server.call("PUT", f"/clusters/0/services/{name}", {"replicas": 5})
    page = visit(server, width=1440, height=900)
    service(page, "a").click()
    expect(page.locator("#details tbody tr")).to_have_count(5)

    page.set_viewport_size(LAPTOP)

    expect(page.locator("footer .line")).to_be_in_viewport(ratio=1)
    expect(page.locator("#yard svg")).to_be_in_viewport(ratio=1)
    assert page.evaluate(CUT_OFF) == 0


@pytest.mark.parametrize("size", [LAPTOP, PHONE], ids=["laptop", "phone"])
def test_nine_nodes_and_an_error_fit_beside_the_hint(visit, server, size, pictures):
    page = visit(server, **size)
    hint(page).get_by_role("button", name="Start the example").click()
    expect(service(page, "example_web")).to_contain_text("15 of 15")
    pictures(page, f"five-{size['width']}")
    for number in range(5, 9):
        page.get_by_role("button", name="Add a node").click()
        expect(node(page, f"node_{number}")).to_be_attached()
    page.get_by_label("name of a new service").press("Enter")
    page.evaluate("scrollTo(0, 0)")

    error = page.get_by_text("enter a name", exact=True)
    expect(error).to_be_in_viewport(ratio=1)
    error.click(trial=True)  # Nothing covers it.
    assert page.evaluate(CUT_OFF) == 0
    assert node(page, "node_8").bounding_box()["height"] < node(page, "node_0").bounding_box()["height"]
    pictures(page, f"nine-{size['width']}")


DROP = """([name, text]) => {
  const dataTransfer = new DataTransfer();
  dataTransfer.items.add(new File([text], name));
  document.body.dispatchEvent(new DragEvent('drop', {dataTransfer, bubbles: true}));
}"""


def test_a_dropped_file_is_a_compose_file_or_an_event_log(visit, server):
    page = visit(server)
    expect(hint(page)).to_be_visible()
    page.evaluate(DROP, ["package.json", '{"name": "shop"}'])
    expect(page.locator("footer output")).to_contain_text("package.json, line 1, is not an event")

    page.evaluate(DROP, ["shop.yaml", 'services: {web: {image: a, labels: {title: "Build #${BUILD}"}}} # ${OTHER}'])

    expect(page.get_by_role("group", name="Variables").locator("label")).to_have_text(["BUILD"])
