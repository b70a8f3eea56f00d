"""The releases of a stack: their list, its buttons, and their rows in the history."""

import re

import pytest
from expectations import expect

pytestmark = pytest.mark.browser


@pytest.mark.release("long-tests")
def test_a_stack_lists_its_releases_and_returns_to_one_of_them(visit_real, real):
    for number, command in enumerate(("sleep 600", "false", "sleep 700"), 1):
        web = {"command": command, "environment": {"PASSWORD": f"hunter{number}"}, "restart": "always"}
        web["deploy"] = {"update_config": {"monitor": "500ms"}}
        real.call("PUT", f"/clusters/0/stacks/shop?wait=30s&commit={str(number) * 40}", {"services": {"web": web}})
    page = visit_real()

    page.get_by_role("link", name="Releases of shop").click()

    rows = page.get_by_role("table").get_by_role("row")
    expect(rows.filter(has_text="Release 2")).to_contain_text("commit 2222222web: command, variable PASSWORD")
    expect(rows.filter(has_text="Release 2")).to_contain_text("failed")
    expect(rows.filter(has_text="Release 1")).to_contain_text("a rollback returns here")
    page.get_by_role("button", name="Roll back to release 1").click()
    expect(page.get_by_role("dialog")).to_contain_text("no longer be valid: PASSWORD")
    assert "hunter" not in page.content()
    page.get_by_role("button", name="Roll back shop anyway").click()
    expect(rows.filter(has_text="rollback to 1")).to_contain_text("worked")

    page.get_by_role("link", name="Events of shop").click()

    expect(rows.filter(has_text="Release 2 of shop (web: variable PASSWORD, command")).to_contain_text("web failed")
    expect(rows.filter(has_text="Release")).to_have_count(4)
    expect(rows.filter(has_text=re.compile("updated to|update (started|completed)|deployed|placed"))).to_have_count(0)


@pytest.mark.release("long-tests")
def test_the_question_names_a_service_that_stays_stopped(visit_real, real, pictures):
    quick = {"update_config": {"monitor": "100ms"}, "rollback_config": {"monitor": "100ms"}}
    for seconds in (600, 700):
        service = {"command": f"sleep {seconds}", "restart": "always", "deploy": quick}
        real.call("PUT", "/clusters/0/stacks/blog?wait=30s", {"services": {"web": service, "worker": service}})
    real.call("POST", "/clusters/0/services/blog_web/rollback?wait=30s")
    real.call("POST", "/clusters/0/services/blog_worker/stop?wait=30s")
    page = visit_real()

    page.get_by_role("link", name="Releases of blog").click()
    page.get_by_role("button", name="Roll back to release 2").click()

    expect(page.get_by_role("dialog")).to_contain_text("blog_worker stays stopped.")
    pictures(page, "releases-rollback-remarks")
