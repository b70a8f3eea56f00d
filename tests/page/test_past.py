"""Going back in time shows what was, and undoes only what came later."""

import pytest
from expectations import expect
from looking import headline, leader, node, service
from program import program

pytestmark = pytest.mark.browser


def event(page, text):
    return page.locator("#events").get_by_role("button", name=text).first


def test_paused_time_is_shown_truly_and_its_steps_are_kept(visit, tmp_path):
    with program(tmp_path / "server", nodes=5) as server:
        server.settings = {"CLOCK": "virtual"}
        server.start()
        page = visit(server)
        page.get_by_role("button", name="Start the example").click()
        expect(service(page, "example_web")).to_contain_text("15 of 15")
        old = leader(page)
        page.get_by_role("button", name="Pause").click()
        expect(page.get_by_role("group", name="simulated time").get_by_role("button", name="Run")).to_be_visible()
        node(page, old).click()
        page.keyboard.press("i")
        expect(headline(page)).to_contain_text("4 links are cut")
        page.keyboard.press("p")
        expect(node(page, old)).to_contain_text("unreachable")
        new = leader(page)

        event(page, f"{new} elected leader").click()
        page.get_by_role("button", name="Continue from here").click()
        expect(page.locator("footer output")).to_contain_text("went back in time")
        page.reload()

        assert leader(page) == new
        expect(page.get_by_role("region", name="hint")).to_contain_text(f"The others have elected {new}")
        expect(page.get_by_role("button", name="Save 2 steps as scenario")).to_be_visible()
        event(page, "cut").click()
        page.get_by_role("button", name="Continue from here").click()
        expect(headline(page)).to_contain_text("4 links are cut")
        assert leader(page) == old
        expect(page.get_by_role("button", name="Save 2 steps as scenario")).to_be_visible()


def test_the_past_has_its_own_nodes_and_admits_what_is_unknown(visit, tmp_path):
    with program(tmp_path / "server", nodes=5) as server:
        server.start()
        server.call("PUT", "/clusters/0/services/web", {"replicas": 25})
        server.stop()
        server.start()
        page = visit(server)
        old = leader(page)
        page.get_by_role("button", name="Add a node").click()
        node(page, old).click()
        expect(node(page, "node_5")).to_be_visible()
        page.get_by_role("button", name="Remove…").click()
        page.get_by_role("button", name=f"Remove {old}").click()
        expect(node(page, old)).to_have_count(0)
        page.reload()

        event(page, f"{old} elected leader").click()

        expect(headline(page)).to_contain_text("It is unknown which replicas ran.")
        assert leader(page) == old
        expect(page.locator("g.node:not(.worker)")).to_have_count(5)
        expect(node(page, "node_5")).to_have_count(0)
        expect(page.get_by_role("slider", name="time")).to_contain_text(old)


def test_an_open_page_forgets_a_simulated_run_when_its_server_restarts(visit, tmp_path):
    with program(tmp_path / "server", nodes=5) as server:
        server.settings = {"CLOCK": "virtual"}
        server.start()
        page = visit(server)
        page.get_by_role("button", name="Add a node").click()
        expect(event(page, "node_5")).to_be_visible()

        server.stop()
        expect(headline(page)).to_contain_text("does not respond")
        server.start()

        expect(node(page, "node_5")).to_have_count(0)
        expect(event(page, "node_5")).to_have_count(0)


def test_a_question_does_not_remove_a_later_node_with_the_same_name(visit, tmp_path):
    with program(tmp_path / "server", nodes=5) as server:
        server.start()
        page = visit(server)
        page.get_by_role("button", name="Add a node").click()
        node(page, "node_5").click()
        page.get_by_role("button", name="Remove…").click()
        expect(page.get_by_role("dialog")).to_be_visible()
        server.call("DELETE", "/clusters/0/nodes/node_5")
        expect(node(page, "node_5")).to_have_count(0)
        server.call("POST", "/clusters/0/nodes", {})
        expect(node(page, "node_5")).to_have_count(1)

        page.get_by_role("button", name="Remove node_5").click()

        expect(page.get_by_role("dialog")).to_contain_text("Somebody else")
        expect(node(page, "node_5")).to_have_count(1)
