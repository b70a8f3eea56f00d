"""The dashboard shows what a deployment destroys before it can be confirmed."""

import pytest
from served_simulation import serve_simulation, served_simulation

from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape

pytestmark = [pytest.mark.slow, pytest.mark.browser]
FILE = "services:\n  db:\n    image: postgres\n    volumes: [NAME:/data]\nvolumes:\n  NAME:\n"


def test_a_renamed_volume_is_shown_before_the_deployment(visit, pictures):
    with served_simulation() as served:
        served.client.ask("PUT", "stacks/shop", {"document": FILE.replace("NAME", "data")})
        page = visit(url=f"{served.url}/#0/deploy/shop")
        page.get_by_role("button", name="Deploy shop", exact=True).wait_for()

        page.get_by_role("textbox", name="Compose file").fill(FILE.replace("NAME", "pgdata"))

        page.get_by_role("button", name="Deploy shop anyway").wait_for()
        assert "shop_db starts empty at /data" in page.get_by_label("plan").get_by_role("alert").inner_text()
        pictures(page, "dangers")
        page.close()


def test_the_choice_of_an_older_copy_says_what_is_lost(visit):
    with Simulation(cluster=ClusterShape(hosts=3), always=()) as sim, serve_simulation(sim) as served:
        sim.eventually("leader is not None")
        served.client.ask("PUT", "stacks/shop", {"document": FILE.replace("NAME", "data")})
        served.sleep(10)
        [current] = served.client.ask("GET", "volumes/shop_data")["copies"][0]["nodes"]
        other = "node_1" if current == "node_0" else "node_0"
        sim.hosts.find_host(other).engine.volumes.named["shop_data"] = SimulatedVolume()
        served.sleep(70)
        page = visit(url=f"{served.url}/#0/services")
        page.get_by_role("button", name="Choose…").first.click()
        dialog = page.get_by_role("dialog")

        dialog.get_by_role("combobox").select_option(other)
        dialog.get_by_text(f"{other.replace('node', 'host')} has other data, which may be older").wait_for()
        dialog.get_by_role("combobox").select_option(current)
        dialog.get_by_text("may be older").wait_for(state="detached")
        page.close()


def test_scaling_asks_before_it_adds_a_second_writer(visit, pictures):
    with served_simulation() as served:
        served.client.ask("PUT", "stacks/shop", {"document": FILE.replace("NAME", "data")})
        page = visit(url=f"{served.url}/#0/services/shop_db")
        page.get_by_role("spinbutton", name="replicas").fill("2")
        page.get_by_role("button", name="Scale", exact=True).click()

        page.get_by_role("dialog").get_by_text("shop_data gets a second writer").wait_for()
        assert served.client.service("shop_db")["replicas"] == 1
        pictures(page, "second-writer")
        with page.expect_response(lambda response: response.request.method == "PATCH"):
            page.get_by_role("button", name="Scale anyway").click()
        assert served.client.service("shop_db")["replicas"] == 2
        page.close()


def test_removing_a_service_names_the_volume_of_its_image(visit, pictures):
    with served_simulation() as served:
        served.client.ask("PUT", "services/db", {"image": "declares-volume"})
        served.sleep(10)
        page = visit(url=f"{served.url}/#0/services/db")
        page.get_by_role("button", name="Remove…").click()
        page.get_by_role("dialog").get_by_text("volumes of db (/declared) is deleted after seven days.").wait_for()
        pictures(page, "removal")
        page.close()


@pytest.mark.release("long-tests")
def test_an_update_and_each_rollback_ask_about_an_older_database(visit, pictures):
    with served_simulation() as served:
        for image in ("postgres:15", "postgres:16", "postgres:17"):
            served.client.ask(
                "PUT", "stacks/shop", {"document": FILE.replace("NAME", "data").replace("postgres", image)}
            )
            served.sleep(10)
        served.client.ask("PUT", "services/db", {"image": "postgres:17", "volumes": [{"source": "d", "target": "/d"}]})
        served.sleep(10)
        page = visit(url=f"{served.url}/#0/services/shop_db")
        dialog = page.get_by_role("dialog")

        page.get_by_role("button", name="Roll back…").click()
        dialog.get_by_role("alert").get_by_text("postgres:16 after postgres:17").wait_for()
        dialog.get_by_role("combobox").select_option("1")
        dialog.get_by_role("alert").get_by_text("postgres:15 after postgres:17").wait_for()
        pictures(page, "older-database")
        with page.expect_response(lambda response: response.request.method == "POST"):
            page.get_by_role("button", name="Roll back shop_db").click()
        assert served.client.service("shop_db")["spec"]["image"] == "postgres:15"

        page.goto(f"{served.url}/#0/services/db")
        page.get_by_role("button", name="Update…").click()
        dialog.get_by_role("textbox", name="Image").fill("postgres:16")
        dialog.get_by_role("button", name="Update", exact=True).click()
        dialog.get_by_role("button", name="Update anyway").wait_for()
        pictures(page, "older-update")
        assert served.client.service("db")["spec"]["image"] == "postgres:17"
        page.close()


def test_the_plan_says_that_a_stack_without_the_line_is_interrupted_and_not_rolled_back(visit, pictures):
    file = "services:\n  web:\n    image: web:1\n    ports: ['8080:80']\n"
    with served_simulation() as served:
        served.client.ask("PUT", "stacks/shop", {"document": file})
        served.sleep(10)
        page = visit(url=f"{served.url}/#0/deploy/shop")
        page.get_by_role("button", name="Deploy shop", exact=True).wait_for()

        page.get_by_role("textbox", name="Compose file").fill(file.replace("web:1", "web:2"))

        plan = page.get_by_label("plan")
        assert "like_compose: true" in plan.get_by_text("It will be interrupted").inner_text()
        assert "like_compose: true" in plan.get_by_text("A failed update is not rolled back").inner_text()
        pictures(page, "interruption")
        page.close()


def test_the_plan_says_that_a_renamed_service_keeps_running(visit, pictures):
    file = "services:\n  NAME:\n    image: shop\n    ports: ['8080:80']\n"
    with served_simulation() as served:
        served.client.ask("PUT", "stacks/shop", {"document": file.replace("NAME", "web")})
        served.sleep(10)
        page = visit(url=f"{served.url}/#0/deploy/shop")
        page.get_by_role("button", name="Deploy shop", exact=True).wait_for()

        page.get_by_role("textbox", name="Compose file").fill(file.replace("NAME", "app"))

        page.get_by_role("button", name="Deploy shop anyway").wait_for()
        assert "It keeps running until the release has worked" in page.get_by_label("plan").inner_text()
        pictures(page, "renamed")
        page.close()
