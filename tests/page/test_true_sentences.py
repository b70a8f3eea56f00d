"""What the page says of plans, deployments and errors is true."""

import re
import sys

import pytest
from expectations import expect

pytestmark = pytest.mark.browser


def write_stack(**commands):
    return "services:\n" + "".join(f"  {name}:\n    command: {command}\n" for name, command in commands.items())


def test_a_plan_says_what_will_not_run(visit_real, real):
    document = write_stack(edited="sleep 600", other="sleep 600")
    real.call("PUT", "/clusters/0/stacks/halt", {"document": document})
    for name in ("edited", "other"):
        real.call("POST", f"/clusters/0/services/halt_{name}/stop")
    page = visit_real("0/deploy/halt")
    editor, title = page.get_by_role("textbox", name="Compose file"), page.get_by_label("plan").get_by_role("heading")
    expect(title).to_have_text("Nothing will change. halt_edited and halt_other stay stopped.")

    editor.fill(
        f"{document}  huge:\n    command: sleep 1\n    deploy: {{placement: {{constraints: [node.labels.a==b]}}}}"
    )
    expect(title).to_contain_text(re.compile("^1 replica cannot be placed."))
    editor.fill(write_stack(edited="sleep 700", other="sleep 600"))
    expect(title).to_have_text("halt_edited will start again. halt_other stays stopped.")
    page.get_by_role("button", name="Deploy halt").click()

    expect(title).to_have_text("halt was deployed. Still stopped: halt_other.")
    assert real.call("GET", "/clusters/0/services/halt_edited")[1]["running"] == 1


def test_a_failure_is_never_announced_as_a_success(visit_real, real):
    real.call("PUT", "/clusters/0/stacks/fail", {"document": write_stack(web="sleep 600")})
    page = visit_real("0/deploy/fail")
    expect(page.get_by_role("heading", name="Nothing will change.")).to_be_visible()
    page.get_by_role("textbox", name="Compose file").fill(write_stack(web="sh -c 'exit 3'"))
    page.get_by_role("button", name="Deploy fail").click()
    expect(page.locator("footer output")).to_have_text("Stack fail is being deployed")
    expect(page.get_by_role("heading", name="The deployment of fail failed.")).to_be_visible()
    real.call("PUT", "/clusters/0/stacks/fail", {"document": write_stack(web="sleep 700")})

    page.goto(f"http://localhost:{real.port}/#0/releases/fail")
    page.get_by_role("button", name="Roll back to release 2").click()

    expect(page.get_by_role("dialog")).to_contain_text("Release 2 failed when it was deployed.")


def test_a_failed_download_is_an_error(visit_real, real):
    real.call("PUT", "/clusters/0/services/web", {"command": ["sh", "-c", "echo hello; exec sleep 600"]})
    page = visit_real("0/services/web")
    expect(page.get_by_role("log")).to_contain_text("hello")
    page.route(re.compile("tail=all"), lambda route: route.abort())

    page.get_by_role("button", name="Download").click()

    expect(page.locator("footer output")).to_have_text(
        f"The download has failed: localhost:{real.port} does not respond"
    )


def test_a_token_in_curly_quotes_is_named_as_the_cause(visit, real):
    page = visit(real)
    page.get_by_label("token").fill("“secret”")
    page.keyboard.press("Enter")

    expect(page.get_by_role("status")).to_contain_text("The token contains “, so it was not copied exactly.")


def test_a_replica_has_one_name_in_the_list_and_in_its_log(visit_real, real):
    def deploy(word):
        command = ["sh", "-c", f"echo {word}; exec {sys.executable} -m http.server -b 127.0.0.1 $PORT"]
        web = {"command": command, "ports": [f"127.0.0.1:{real.port + 92}:80"], "scale": 2}
        web["deploy"] = {"update_config": {"monitor": "0s"}}
        real.call("PUT", "/clusters/0/stacks/pair", {"services": {"web": web}, "x-raftyard": {"like_compose": True}})

    deploy("old")
    page = visit_real("0/services/pair_web")
    expect(page.get_by_role("log").get_by_text("old", exact=True)).to_have_count(2)
    deploy("new")
    expect(page.get_by_role("log").get_by_text("new", exact=True)).to_have_count(2)

    page.get_by_label("logs of").select_option("Replica 2")

    expect(page.get_by_role("log").locator("div", has_text=re.compile("new$"))).to_have_text([re.compile(r"web\.2 ")])
