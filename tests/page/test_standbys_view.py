"""A database with standbys on the dashboard."""

import pytest
from expectations import expect
from served_database import served_database

pytestmark = pytest.mark.browser


def test_the_primary_and_its_standbys_are_shown(visit, pictures):
    with served_database() as served:
        served.hosts.protect()
        served.hosts.run(0.5)
        page = visit(url=f"{served.url}/#0/services/shop_db", reduced_motion="reduce")
        standbys = page.get_by_role("region", name="standbys")
        expect(standbys).to_contain_text("1aprimaryserving")
        expect(standbys).to_contain_text("It survives the failure of any one host.")
        expect(page.get_by_role("spinbutton", name="replicas")).to_have_value("1")
        pictures(page, "standbys")

        page.goto(f"{served.url}/#0/hosts")
        expect(page.get_by_text("no service stops. shop_db fails over to a standby.")).to_be_visible()
        page.goto(f"{served.url}/#0/data")
        expect(page.get_by_text("standbys on b and c")).to_be_visible()
        expect(page.get_by_role("button", name="Move shop_data")).to_have_count(0)

        page.goto(f"{served.url}/#0/services/shop_db")
        page.get_by_role("button", name="Change primary…").click()
        page.get_by_role("button", name="Change the primary").click()
        expect(page.get_by_text("The primary of shop_db is moving to b")).to_be_visible()
        with served.lock:
            served.hosts.soon(lambda: served.hosts.primary() == "b" and served.hosts.is_complete())
            served.hosts.run(1)
        expect(standbys).to_contain_text("2bprimaryserving")
        page.get_by_role("button", name="Rebuild standby…").click()
        page.get_by_role("button", name="Delete and copy").click()
        expect(page.get_by_text("The standby of shop_db on a is being rebuilt")).to_be_visible()
        with served.lock:
            served.hosts.soon(lambda: served.hosts.database().rebuilding is None and served.hosts.is_complete())
            served.hosts.run(1)
        page.get_by_role("button", name="Upgrade…").click()
        page.get_by_role("dialog").get_by_label("Image").fill("postgres:18")
        page.get_by_role("button", name="Upgrade", exact=True).click()
        expect(standbys).to_contain_text("Upgrade to postgres:18: ")
        page.goto("about:blank")
