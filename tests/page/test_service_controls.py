"""Everyday work on the dashboard, with real processes: stopping, scheduled jobs, logs, the history, and signing out."""

import re

import pytest
from expectations import expect
from looking import headline, serious

pytestmark = pytest.mark.browser
SERVICES = "/clusters/0/services"
YEARLY = {"mode": "cron", "schedule": "30 3 1 1 *", "restart": {"condition": "none"}}


def button(page, name: str):
    return page.get_by_role("button", name=name, exact=True)


def saying(text: str) -> list[str]:
    return ["sh", "-c", f"echo {text}; exec sleep 600"]


def test_a_service_shows_all_variables_and_is_stopped_and_started(visit_real, real):
    env = {f"FEATURE_{i}": "<b>on</b>" for i in range(8)} | {"PASSWORD": "geheim"}
    real.call("PUT", f"{SERVICES}/store", {"command": saying("ready"), "env": env, "replicas": 2})
    page = visit_real("0/services/store")
    variables = page.get_by_role("region", name="variables").get_by_role("listitem")
    expect(variables).to_have_text([f"FEATURE_{i}=<b>on</b>" for i in range(8)] + ["PASSWORD=<hidden>"])
    expect(variables.last).to_be_in_viewport()

    button(page, "Stop…").click()
    button(page, "Stop store").click()

    expect(page.locator(".title")).to_contain_text("stopped")
    assert real.call("GET", f"{SERVICES}/store")[1]["is_stopped"]
    button(page, "Start").click()
    expect(page.locator(".title")).to_contain_text("running")
    expect(page.get_by_role("spinbutton", name="replicas")).to_have_value("2")
    expect(page.locator("header")).not_to_contain_text("leads")
    page.get_by_role("link", name="Events of store").click()
    expect(page.get_by_role("table")).to_contain_text(re.compile("store started by admin.*store stopped by admin"))


@pytest.mark.release("long-tests")
def test_a_cron_service_is_run_now_and_shows_its_last_result(visit_real, real, tmp_path):
    real.call("PUT", f"{SERVICES}/report", {"command": ["sh", "-c", f"mkdir {tmp_path}/once || exit 7"], **YEARLY})
    page = visit_real("0/services/report")
    schedule = page.get_by_role("group", name="schedule")
    expect(schedule).to_contain_text(re.compile(r"30 3 1 1 \* \(UTC\)Last run none yetNext run \d+ (Jan|Dec)"))

    button(page, "Run now").click()
    expect(schedule).to_contain_text("succeeded")
    button(page, "Run now").click()
    expect(schedule).to_contain_text("failed with exit code 7")


@pytest.mark.release("long-tests")
def test_a_cron_service_without_replicas_is_shown_as_suspended(visit_real, real):
    real.call("PUT", f"{SERVICES}/invoices", {"command": ["true"], "replicas": 0, **YEARLY})
    page = visit_real("0/services/invoices")
    expect(page.locator(".title")).to_contain_text("suspended")
    expect(page.get_by_role("group", name="schedule")).to_contain_text("Next run none while it is scaled to 0")

    real.call("PUT", f"{SERVICES}/invoices", {"command": ["true"], "replicas": 1, **YEARLY})
    expect(page.locator(".title")).to_contain_text("scheduled")


@pytest.mark.release("long-tests")
def test_the_logs_of_a_stack_name_replicas_and_releases(visit_real, real):
    def deploy(text: str) -> None:
        services = {"web": {"command": saying(text)}, "db": {"command": saying("ready")}}
        # The server remembers the releases of other tests, so this stack has its own name.
        real.call("PUT", "/clusters/0/stacks/forum", {"services": services})

    deploy("old")
    real.call("PUT", f"{SERVICES}/other", {"command": saying("unrelated")})
    page = visit_real()
    page.get_by_role("link", name="Logs of forum").click()
    logs = page.get_by_role("log", name="logs")
    expect(logs).to_contain_text("web.1 release 1old")
    deploy("new")
    expect(logs).to_contain_text(re.compile("db.1 release 1ready.*web.1 release 2new"))
    expect(logs).to_contain_text("web.1 release 1old")
    expect(logs).not_to_contain_text("unrelated")

    page.get_by_label("logs of").select_option("db")
    expect(logs).not_to_contain_text("web.1")
    page.get_by_label("logs of").select_option("All services")
    with page.expect_download() as saved:
        button(page, "Download").click()
    assert saved.value.suggested_filename == "forum.log"
    assert re.search("db.1 release 1 ready\n.*web.1 release 2 new\n", saved.value.path().read_text("utf-8"), re.DOTALL)


@pytest.mark.release("long-tests")
def test_an_early_line_of_a_long_log_is_found_with_its_surroundings(visit_real, real):
    real.call("PUT", f"{SERVICES}/till", {"command": saying("order 7; echo payment failed; seq 12000")})
    page = visit_real("0/services/till")
    logs = page.get_by_role("log", name="logs")
    expect(logs.locator("span").last).to_have_text("12000")
    expect(logs.locator("time").last).to_have_text(re.compile(r"\d\d \w+ \d\d:\d\d:\d\d"))
    expect(page.get_by_text("Only the latest lines are shown.")).to_be_visible()

    page.get_by_label("period", exact=True).select_option("Last hour")
    page.get_by_label("search the logs").fill("payment")
    logs.get_by_title("Show the surrounding lines").click()
    expect(logs.locator(".chosen")).to_contain_text("payment failed")
    expect(logs.locator("span").first).to_have_text("order 7")
    button(page, "Show the next").click()
    expect(logs.locator("span").last).to_have_text("3998")
    button(page, "Back to the search").click()
    expect(logs.locator("span")).to_have_text(["payment failed"])
    assert serious(page) == []

    with page.expect_download() as saved:
        button(page, "Download").click()
    assert saved.value.path().read_text("utf-8").count("\n") == 12_002


@pytest.mark.release("long-tests")
def test_a_stack_is_restarted_without_its_finished_job(visit_real, real):
    job = {"command": ["true"], "deploy": {"mode": "replicated-job"}}
    real.call("PUT", "/clusters/0/stacks/crm", {"services": {"web": {"command": saying("ready")}, "migrate": job}})
    page = visit_real("0/services/crm_migrate")
    expect(page.get_by_role("region", name="replica table")).to_contain_text(re.compile("migrate.1.*completed .* ago"))

    page.keyboard.press("Escape")
    button(page, "Restart stack…").click()
    expect(page.get_by_role("dialog")).to_contain_text("Restart crm_web?")
    button(page, "Restart").click()
    expect(page.locator("footer output")).to_contain_text("crm_web was restarted")


@pytest.mark.release("long-tests")
def test_one_button_rolls_back_to_any_version(visit_real, real):
    for seconds in ("601", "602", "603"):
        spec = {"command": ["sleep", seconds], "update": {"monitor_s": 0.1}}
        real.call("PUT", f"{SERVICES}/web?wait=30s", spec)
    page = visit_real("0/services/web")

    page.get_by_role("button", name="Roll back").click()
    expect(page.get_by_role("dialog")).to_contain_text("sleep 603 → sleep 602")
    page.get_by_role("combobox", name="Version").select_option("1")
    expect(page.get_by_role("dialog")).to_contain_text("sleep 603 → sleep 601")
    button(page, "Roll back web").click()

    expect(page.locator(".facts")).to_contain_text("sleep 601")


@pytest.mark.release("long-tests")
def test_a_crash_loop_is_one_line_of_the_history(visit_real, real):
    restart = {"condition": "any", "delay_s": 0, "max_attempts": 2}
    real.call("PUT", f"{SERVICES}/mailer", {"command": ["sh", "-c", "exit 3"], "restart": restart})
    page = visit_real("0/history/service=mailer")
    history = page.get_by_role("table")
    expect(history).to_contain_text(re.compile("Replicas of mailer exited 3 times since .*, most recently with code 3"))
    expect(history).not_to_contain_text("Replica 1 of mailer")

    history.get_by_role("button", name=re.compile(r"Show \d+ events")).click()

    expect(history.get_by_text("Replica 1 of mailer exited with code 3")).to_have_count(3)


@pytest.mark.release("long-tests")
def test_a_read_only_token_changes_nothing_and_signs_out_of_all_tabs(visit, visit_real, real):
    token = real.call("POST", "/tokens", {"name": "viewer", "rights": ["read"]})[1]["token"]
    real.call("PUT", f"{SERVICES}/report", {"command": ["true"], **YEARLY})
    real.call("PUT", "/clusters/0/stacks/wiki", {"services": {"web": {"command": saying("ready")}}})
    real.call("PUT", f"{SERVICES}/idle", {"command": ["sleep", "600"]})
    real.call("POST", f"{SERVICES}/idle/stop")
    home = f"http://localhost:{real.port}/"
    page = visit(url=f"{home}#token={token}")
    expect(page.get_by_role("navigation", name="views")).to_contain_text(re.compile("^Raftyard.*Read-only"))

    for service, name in (("idle", "Start"), ("report", "Run now")):
        page.goto(f"{home}#0/services/{service}")
        expect(button(page, name)).to_have_attribute("aria-disabled", "true")
        button(page, name).click(force=True)
        expect(page.locator("footer output")).to_contain_text("Nothing was changed: token viewer is not allowed")
    assert serious(page) == []
    button(page, "Stop…").click(force=True)
    expect(button(page, "Stop report")).to_be_disabled()
    assert real.call("GET", f"{SERVICES}/report")[1]["cron"]["runs"] == 0
    assert real.call("GET", f"{SERVICES}/idle")[1]["is_stopped"]
    other = visit(url=f"{home}#0/logs/wiki", context=page.context)
    expect(other.get_by_role("log")).to_contain_text("web.1 release 1ready")

    button(other, "Sign out").click()

    for tab in (page, other):
        expect(tab.get_by_role("heading", name="Sign in to Raftyard")).to_be_visible()
    expect(headline(page)).to_have_count(0)
    assert page.evaluate("localStorage.length") == 0


def test_no_request_is_sent_between_signing_out_and_the_reload(visit, real):
    token = real.call("POST", "/tokens", {"name": "leaving", "rights": ["read"]})[1]["token"]
    page = visit(url=f"http://localhost:{real.port}/#token={token}")
    expect(page.get_by_role("navigation", name="views")).to_contain_text("Read-only")
    sent = []
    page.on("request", lambda request: sent.append(request.url))

    status = page.evaluate("""async () => {
      const { ask } = await import(new URL('base/rest.js', document.querySelector('script[type=module]').src));
      localStorage.clear();
      return ask('/clusters/0/services/late').catch((error) => error.status);
    }""")

    assert status == 401
    assert not [url for url in sent if url.endswith("/late")]
