"""A site without visitors is judged by its front page, and a version that serves nobody has not worked."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import DescribeRollout, UpdateNodeRequest
from raftyard.actors.rollouts.waiting import versions_in

pytestmark = pytest.mark.slow


@pytest.fixture
def shop():
    with released_shop() as shop:
        yield shop


def site(release, **update):
    web = {"image": f"shop:{release}", "restart": "always", "x-raftyard": {"domains": ["shop.localhost:3000"]}}
    return {"web": web | {"deploy": {"update_config": {"monitor": "2s", **update}}}}


def release(shop, number, status=200, **update):
    shop.page_statuses[number] = status
    return shop.follow(shop.deploy(site(number, **update)))


def outcomes(shop):
    return [release["outcome"] for release in shop.sim.releases("shop")][::-1]


def warnings(verdict):
    return [problem["kind"] for problem in verdict["problems"]]


def test_a_good_release_costs_one_request(shop):
    verdicts = [release(shop, 1), release(shop, 2, 401)]
    shop.wait(10)
    assert [(verdict["state"], verdict["problems"]) for verdict in verdicts] == 2 * [("succeeded", [])]
    assert shop.page_requests == [1, 2]


def test_a_broken_front_page_fails_an_update_that_stops_first(shop):
    release(shop, 1, order="stop-first")
    verdict = release(shop, 2, 500, order="stop-first")
    assert "GET https://shop.localhost/ with status 500 for 25 s, and the old one with 200" in verdict["message"]
    assert "--no-check" in verdict["message"]
    assert (outcomes(shop), shop.running("web")) == (["worked", "failed"], {2})


@pytest.mark.parametrize(("status", "state"), [(503, "succeeded"), (500, "failed")])
def test_only_maintenance_of_the_old_version_excuses_one_that_stops_first(shop, status, state):
    """Other errors of the old version may come from the release's migration."""
    release(shop, 1, order="stop-first")
    shop.page_statuses[1] = status
    assert release(shop, 2, status, order="stop-first")["state"] == state


def test_the_versions_may_run_on_different_hosts():
    with released_shop(hosts=3) as shop:
        release(shop, 1)
        [(_, replica, _, _)] = shop._list_replicas()
        shop.sim.ask(UpdateNodeRequest(node=replica.wanted.node, body={"availability": "pause"}), "pause")
        assert "with status 500 for 25 s, and the old one with 200" in release(shop, 2, 500)["message"]
        assert shop.page_requests.count(1) > 5


def test_a_maintenance_page_is_not_requested(shop):
    release(shop, 1)
    assert release(shop, 2, 503, max_failure_ratio=1)["state"] == "succeeded"
    assert (shop.page_requests, outcomes(shop)) == ([1], ["worked", "worked"])


def test_a_new_site_that_refuses_its_domain_gets_one_warning(shop):
    verdicts = [release(shop, 1, 400), release(shop, 2, 400)]
    assert [verdict["state"] for verdict in verdicts] == 2 * ["succeeded"]
    assert [warnings(verdict) for verdict in verdicts] == [["domain-refused"], []]


def test_a_first_release_with_errors_fails_but_keeps_running_and_has_worked_once_it_serves(shop):
    """Its user may be about to run the first migration."""
    verdict = release(shop, 1, 500)
    assert (verdict["state"], outcomes(shop), shop.running("web")) == ("failed", ["failed"], {1})
    assert "--no-check" in verdict["message"] and "command" not in verdict
    shop.page_statuses[1] = 200
    shop.wait(40)
    assert outcomes(shop) == ["worked"]
    assert len(shop.page_requests) < 16


@pytest.mark.parametrize("number", [1, 2], ids=["repeated", "changed"])
def test_the_deployment_after_one_that_serves_nobody_has_to_serve(shop, number):
    release(shop, 1, 500)
    shop.wait(30)
    verdict = release(shop, number, 500)
    assert verdict["message"].startswith("shop_web serves nobody: the new version answered GET")
    assert set(outcomes(shop)) == {"failed"}
    assert release(shop, number, 200)["state"] == "succeeded"
    assert outcomes(shop)[-1] == "worked"


def test_a_first_release_whose_visitors_only_get_errors_fails(shop):
    shop.visited = shop.hosts
    assert "serves nobody" in shop.release(1, "errors")["message"]
    assert outcomes(shop) == ["failed"]


def test_a_rollback_skips_the_release_that_has_served_nobody(shop):
    shop.visited = shop.hosts
    shop.release(1)
    shop.flaws[1] = "errors"
    shop.wait(10)
    assert shop.release(2, "errors")["state"] == "failed"
    shop.wait(5)
    assert shop.release(3)["state"] == "succeeded"
    shop.flaws[1] = ""
    assert (shop.roll_back()["state"], shop.visit()) == ("succeeded", {1})


def test_a_repeated_deployment_without_visitors_passes_like_any_other(shop):
    shop.visited = shop.hosts
    shop.release(1, "errors")
    shop.visited = []
    shop.wait(30)
    assert outcomes(shop) == ["failed"]
    assert (shop.release(1)["state"], outcomes(shop)) == ("succeeded", ["worked"])


def test_later_errors_do_not_count_against_a_release(shop):
    shop.release(1)
    shop.wait(125)
    shop.visited, shop.flaws[1] = shop.hosts, "errors"
    shop.follow(shop.deploy(shop.services(1, "errors") | {"worker": shop.services(2)["worker"]}))
    shop.wait(40)
    assert outcomes(shop) == ["worked", "worked"]


def test_a_release_fails_if_its_first_visitors_come_late_and_only_get_errors(shop):
    assert shop.release(1, "errors")["state"] == "succeeded"
    shop.wait(20)
    shop.visited = shop.hosts
    shop.wait(60)
    assert outcomes(shop) == ["failed"]


def test_a_first_deployment_waits_for_the_first_response(shop):
    """Gunicorn listens before it has imported the application."""
    shop.slow_pages = []
    changed = shop.deploy(site(1))
    shop.wait(8)
    assert shop.sim.ask(DescribeRollout(services=versions_in([changed])), "the verdict")["state"] == "in-progress"
    shop.slow_pages[0].set_result(200)
    assert shop.follow(changed)["state"] == "succeeded"


def test_a_failure_of_one_path_says_where_to_find_it(shop):
    shop.visited, shop.habit = shop.hosts, "health pings"
    shop.release(1)
    shop.wait(5)
    message = shop.release(2, "errors")["message"]
    assert "requests for one path" in message and "`raftyard logs --requests --errors shop_web`" in message
