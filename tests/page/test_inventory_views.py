"""The views of hosts, data and domains, by mouse and keyboard. Pages are shared, because each is expensive."""

import re
from typing import Any

import pytest
from expectations import expect
from large_cluster import served
from large_inventory import LargeInventory
from looking import headline, serious
from served_hosts import served_hosts, shop

from raftyard.actors.requests import BackUpVolume, ChangeStack, DescribeMachines, RemoveStack

pytestmark = [pytest.mark.browser, pytest.mark.release("long-tests")]


def row(page: Any, name: str) -> Any:
    return page.get_by_role("row").filter(has=page.get_by_role("rowheader", name=re.compile(f"^{name}")))


def data(hosts: Any) -> Any:
    return hosts.volumes()["shop_data"]


def is_at_rest(hosts: Any) -> bool:
    return not (data(hosts)["move"] or data(hosts)["backups"]["under_way"])


def test_a_host_whose_engine_has_stopped_is_shown_as_broken_with_the_cause(visit, pictures):
    with served_hosts() as cluster:
        with cluster.lock:
            cluster.hosts.stop_engine("b")
            cluster.hosts.run(12)
        page = visit(url=f"http://localhost:{cluster.port}/#token=secret")
        page.get_by_role("navigation", name="views").get_by_role("link", name="Hosts").click()
        expect(row(page, "birch")).to_contain_text(re.compile("broken.*The simulated engine is away"))
        expect(page.get_by_text("The container engine of birch (b) does not respond.").first).to_be_visible()
        expect(row(page, "alder")).not_to_contain_text("majority")
        pictures(page, "broken-host")


def test_an_operator_drains_a_host_and_gets_a_database_back_after_losing_another(visit, pictures):
    with served_hosts() as cluster:
        page = visit(url=f"http://localhost:{cluster.port}/#token=secret")
        page.get_by_role("navigation", name="views").get_by_role("link", name="Hosts").click()
        expect(row(page, "birch")).to_contain_text(re.compile("b · node_1 · v1.0.*32 %.*50 %.*40.0 GiB free"))
        expect(row(page, "birch")).to_contain_text("If it fails, shop_db stops.")
        expect(row(page, "cedar")).to_contain_text("shop_files stops. There is no backup of shop_uploads.")
        expect(row(page, "alder")).to_contain_text("no service stops")

        page.get_by_role("button", name="Drain birch").click()
        expect(page.get_by_role("dialog")).to_contain_text("shop_db cannot run elsewhere")
        pictures(page, "drain")
        page.get_by_role("dialog").get_by_role("button", name="Drain birch").click()
        expect(row(page, "birch")).to_contain_text(re.compile("draining.*giving load balancers 15 s to notice"))
        pictures(page, "draining")
        with cluster.lock:
            cluster.hosts.run(16)
        expect(row(page, "birch")).to_contain_text(re.compile("drained.*shop_db stays with its data"))
        pictures(page, "drained")
        for key in ("Escape", "ArrowDown", "ArrowDown", "d"):
            page.keyboard.press(key)
        expect(row(page, "birch")).to_contain_text("ready")

        page.keyboard.press("Shift+D")
        expect(row(page, "shop_uploads")).to_contain_text(re.compile("used by shop_files.*cedar.*no backups"))
        page.get_by_role("button", name="Move shop_data").click()
        page.get_by_role("combobox", name="Host").select_option(label="cedar")
        page.get_by_role("dialog").get_by_role("button", name="Move").click()
        expect(page.locator("footer output")).to_have_text("shop_data is being moved to cedar")
        cluster.until(is_at_rest)
        expect(row(page, "shop_data")).to_contain_text("cedar")
        expect(page.get_by_role("button", name="Back up shop_data")).to_be_visible()
        for key in ("Escape", "ArrowDown", "b"):
            page.keyboard.press(key)
        expect(page.locator("footer output")).to_have_text("shop_data is being backed up")
        cluster.until(lambda hosts: data(hosts)["backups"]["checked_age_s"] is not None)
        expect(row(page, "shop_data")).to_contain_text(re.compile(r"s ago1 backup.*\d s ago"))

        with cluster.lock:
            cluster.hosts.kill("c")
        cluster.until(lambda hosts: not hosts.ask("a", DescribeMachines())["results"][2]["is_reachable"])
        with cluster.lock:
            cluster.hosts.ask("a", ChangeStack(stack="shop", body=shop("* * * * * *")))
        cluster.until(lambda hosts: data(hosts)["backups"]["is_overdue"])
        expect(row(page, "shop_data")).to_contain_text(re.compile("unreachable.*overdue"))
        pictures(page, "data-lost")
        page.keyboard.press("Shift+H")
        expect(row(page, "cedar")).to_contain_text(re.compile("unreachable.*It has the data of shop_db and shop_files"))
        expect(row(page, "alder")).to_contain_text("The cluster would lose its majority")
        pictures(page, "hosts-lost")
        page.get_by_role("link", name="Domains", exact=True).click()
        expect(row(page, "admin.example.com")).to_contain_text(re.compile("does not answer.*No replica of shop_db"))
        expect(row(page, "shop.example.com")).to_contain_text(re.compile("answers.*in 90 days"))
        expect(row(page, "new.example.com")).to_contain_text("waiting for its certificate")
        page.keyboard.press("ArrowDown")
        expect(page.get_by_role("link", name="admin.example.com")).to_be_focused()
        pictures(page, "domains-lost")

        page.get_by_role("link", name="Data", exact=True).click()
        expect(row(page, "shop_data")).to_contain_text("cedar")
        page.keyboard.press("ArrowDown")
        page.keyboard.press("r")
        expect(page.get_by_role("dialog")).to_contain_text("cedar is unreachable, but may have newer data")
        pictures(page, "restore")
        assert serious(page) == []
        page.get_by_role("dialog").get_by_role("button", name="Restore").press("Enter")
        expect(page.locator("footer output")).to_have_text("shop_data is being restored")
        cluster.until(lambda hosts: data(hosts)["where"] == "on node_0")
        expect(row(page, "shop_data")).to_contain_text("alder")

        page.goto(f"http://localhost:{cluster.port}/#0/services/shop_web")
        expect(page.get_by_role("region", name="replica table")).to_contain_text("alder")
        page.set_viewport_size({"width": 360, "height": 800})
        page.get_by_role("link", name="Services", exact=True).first.click()
        expect(page.get_by_role("link", name="admin.example.com", exact=True)).to_be_visible()
        assert page.evaluate(TOO_WIDE) == []
        assert page.locator(".tabs").bounding_box()["height"] < 50, "the tabs wrap"
        page.set_viewport_size({"width": 1280, "height": 800})
        page.get_by_role("link", name="Data", exact=True).click()

        rights_follow_the_token(page)


def test_a_volume_shows_where_and_when_it_is_backed_up_also_without_its_stack(visit, pictures):
    with served_hosts() as cluster:
        with cluster.lock:
            cluster.hosts.ask("a", ChangeStack(stack="shop", body=shop("30 3 * * *")))
            cluster.hosts.ask("a", BackUpVolume(volume="shop_data"))
        cluster.until(lambda hosts: data(hosts)["backups"]["count"] and is_at_rest(hosts))
        page = visit(url=f"http://localhost:{cluster.port}/#token=secret")
        page.get_by_role("link", name="Data", exact=True).click()
        expect(row(page, "shop_data")).to_contain_text(re.compile(r"s ago1 backupto \S+.*\d:\d\d"))
        pictures(page, "backups")

        with cluster.lock:
            cluster.hosts.ask("a", RemoveStack(stack="shop"))
        page.reload()
        expect(row(page, "shop_data")).to_contain_text(re.compile(r"s ago1 backupto \S+.*until it is deployed"))
        expect(page.get_by_role("button", name="Back up shop_data")).to_have_count(0)
        pictures(page, "backups-after-down")


def rights_follow_the_token(page: Any) -> None:
    page.evaluate("localStorage.setItem('raftyard-token', 'raftyard_deploy:shop')")
    page.reload()
    expect(page.get_by_role("status")).to_contain_text("needs the right read")
    page.get_by_label("token").fill("raftyard_read,deploy:shop")
    page.keyboard.press("Enter")
    expect(page.get_by_role("navigation")).to_contain_text("token ci may only deploy shop")
    expect(page.get_by_role("button", name="Restore shop_data")).to_have_attribute("aria-disabled", "true")
    page.keyboard.press("Shift+S")
    page.get_by_role("button", name="Remove…").click()
    expect(page.get_by_role("dialog").get_by_role("button", name="Remove shop")).to_be_enabled()

    page.add_init_script("Object.defineProperty(window, 'isSecureContext', {value: false})")  # As with plain HTTP.
    page.reload()
    expect(page.get_by_role("navigation")).to_contain_text("Read-only: open this page with https://")


def test_twelve_hosts_and_three_hundred_volumes_stay_readable(visit, pictures):
    def look(name: str, rows: int) -> None:
        expect(page.locator("[role=rowheader]")).to_have_count(rows)
        for scheme, width, height in (("light", 1280, 800), ("dark", 920, 800), ("light", 360, 800)):
            page.set_viewport_size({"width": width, "height": height})
            page.emulate_media(color_scheme=scheme)
            pictures(page, f"{name}-{width}")
            assert page.evaluate(TOO_WIDE) == [], f"{name} in {width} pixels"
        page.set_viewport_size({"width": 1280, "height": 800})

    with served(LargeInventory()) as cluster:
        page = visit(url=f"http://localhost:{cluster.port}/#0/hosts")
        expect(headline(page)).to_contain_text("unreachable")
        look("hosts", 12)
        page.get_by_role("button", name="Show all").first.click()
        expect(row(page, "fra-4")).to_contain_text("customer58_uploads")
        found = serious(page)

        page.keyboard.press("Shift+D")
        expect(page.locator(".total")).to_contain_text("GiB")
        look("data", 300)
        page.get_by_role("button", name="No backups 60").click()
        expect(page.locator("[role=rowheader]")).to_have_count(60)
        page.keyboard.press("a")
        page.keyboard.press("/")
        page.keyboard.type("customer01")
        expect(page.locator("[role=rowheader]")).to_have_count(5)
        page.keyboard.press("Enter")
        expect(page.get_by_text("customer01_db").first).to_be_focused()
        page.emulate_media(color_scheme="dark")
        found += serious(page)

        page.keyboard.press("Shift+O")
        look("domains", 12)
        found += serious(page)

    assert found == []
    assert cluster.measured == 1


TOO_WIDE = """[document.documentElement, ...document.querySelectorAll('.sheet, .item > span, .tabs, .ports, .port')]
    .slice(0, 100).filter(one => one.scrollWidth > one.clientWidth + 1).map(one => one.className || one.tagName)"""
