"""A new replica gets no visitors until it answers its pages, unless the user overrules that."""

from concurrent.futures import Future

import pytest
from released_shop import released_shop

pytestmark = pytest.mark.slow


@pytest.fixture
def shop():
    with released_shop() as shop:
        yield shop


def site(release, *, domain="shop.localhost", update=None, **ours):
    return {
        "image": f"shop:{release}",
        "restart": "always",
        "deploy": {"update_config": {"monitor": "2s"} | (update or {})},
        "x-raftyard": {"domains": [f"{domain}:3000"]} | ours,
    }


def release(shop, number, *, no_check=False, **keys):
    return shop.follow(shop.deploy({"web": site(number, **keys)}, no_check=no_check))


def outcomes(shop):
    return [release["outcome"] for release in shop.sim.releases("shop")][::-1]


def list_served(shop):
    return {release for host in shop.hosts for _, release in shop._list_backends(host)}


@pytest.mark.parametrize(("status", "limit_s"), [(500, 25), (403, 25), (404, 120), (0, 120)])
def test_a_replica_that_answers_worse_gets_no_visitors_and_fails(shop, status, limit_s):
    release(shop, 1)
    shop.page_statuses[2] = status
    changed = shop.deploy({"web": site(2)})
    shop.wait(limit_s - 2)
    assert (shop.running("web"), list_served(shop)) == ({1, 2}, {1})
    verdict = shop.follow(changed)
    assert "the new replica answers GET https://shop.localhost/ with" in shop.verdicts[0]["message"]
    assert "the old one with status 200. It got no visitors" in verdict["message"]
    assert "--no-check" in verdict["message"]
    assert (outcomes(shop), shop.running("web")) == (["worked", "failed"], {1})


def test_a_slow_start_gets_visitors_once_it_answers(shop):
    release(shop, 1)
    shop.page_statuses[2] = 0
    changed = shop.deploy({"web": site(2)})
    shop.wait(60)
    shop.page_statuses[2] = 200
    assert (shop.follow(changed)["state"], list_served(shop)) == ("succeeded", {2})


def test_a_crash_of_the_old_replica_does_not_open_the_gate(shop):
    release(shop, 1)
    shop.page_statuses[2] = 500
    changed = shop.deploy({"web": site(2)})
    shop.wait(5)
    [(host, old)] = [(host, replica) for host, replica, _, number in shop._list_replicas() if number == 1]
    host.engine._end(old, 1)
    shop.wait(5)
    assert 2 not in list_served(shop)
    assert shop.follow(changed)["state"] == "failed"


def test_silent_sites_do_not_delay_the_gate_of_another(shop):
    def deploy(number):
        silent = {f"blog{n}": site(number, domain=f"blog{n}.localhost") for n in range(20)}
        return shop.deploy(silent | {"web": site(number)})

    shop.follow(deploy(1))
    proxy = shop.hosts[0].proxy
    answer = proxy.request_page
    proxy.request_page = lambda page: Future() if "blog" in page.url else answer(page)
    deploy(2)
    shop.wait(8)
    assert list_served(shop) == {2}


def test_a_rollback_is_not_gated(shop):
    shop.page_statuses[1] = 404
    release(shop, 1)
    release(shop, 2)
    assert (shop.roll_back()["state"], shop.running("web")) == ("succeeded", {1})


@pytest.mark.parametrize("order", ["start-first", "stop-first"])
@pytest.mark.parametrize("check", [{}, {"healthcheck": {"test": ["CMD", "true"]}}], ids=["no check", "check"])
def test_a_listed_page_fails_a_release_whose_front_page_and_visitors_are_fine(shop, order, check):
    keys = {"check_pages": ["/", {"/login?key=hunter2": 200}], "update": {"order": order}} | check
    shop.visited, shop.flaws = shop.hosts, {1: "", 2: ""}
    assert release(shop, 1, **keys)["state"] == "succeeded"
    shop.page_statuses[2, "/login?key=hunter2"] = 302
    verdict = release(shop, 2, **keys)
    assert "GET https://shop.localhost/login?… with status 302 instead of 200" in verdict["message"]
    assert outcomes(shop) == ["worked", "failed"]


def test_a_listed_page_that_fails_later_restarts_nothing(shop):
    release(shop, 1)
    release(shop, 1, check_pages=["/login"])
    shop.wait(130)
    shop.page_statuses[1] = 500
    shop.wait(130)
    assert (shop.started, set(outcomes(shop))) == ([("web", 1)], {"worked"})


@pytest.mark.parametrize("ours", [{"domains": ["shop.localhost:3000"]}, {"domains": []}], ids=["domain", "port"])
def test_a_first_release_has_to_serve_its_listed_pages(shop, ours):
    shop.page_statuses[1, "/login"] = 403
    web = site(1, check_pages=["/login"], **ours) | {"ports": ["8080:3000"]}
    verdict = shop.follow(shop.deploy({"web": web}))
    assert "/login with status 403 for 25 s" in verdict["message"]
    assert outcomes(shop) == ["failed"]


def test_an_empty_list_asks_nothing(shop):
    shop.page_statuses[2] = 500
    states = [release(shop, number, check_pages=[])["state"] for number in (1, 2)]
    assert (states, shop.page_requests) == (2 * ["succeeded"], [])


@pytest.mark.parametrize(("status", "state"), [(200, "succeeded"), (503, "succeeded"), (500, "failed")])
def test_a_backend_is_judged_by_the_pages_of_its_site(shop, status, state):
    def deploy(number):
        php = {"image": f"shop:{number}", "restart": "always", "deploy": {"update_config": {"monitor": "2s"}}}
        return shop.deploy({"web": site(1) | {"depends_on": ["php"]}, "php": php | {"healthcheck": {"test": "true"}}})

    shop.follow(deploy(1))
    shop.wait(10)
    changed = deploy(2)
    shop.wait(0.5)
    shop.page_statuses[1] = status
    verdict = shop.follow(changed)
    assert verdict["state"] == state
    assert ("shop_web, the site answered GET" in verdict["message"]) == (state == "failed")


@pytest.mark.parametrize(("status", "state", "running"), [(200, "succeeded", 2), (500, "failed", 1)])
def test_a_backend_that_starts_first_is_judged_once_it_serves_alone(shop, status, state, running):
    def deploy(number):
        update = {"monitor": "2s", "order": "start-first", "failure_action": "rollback"}
        php = {"image": f"shop:{number}", "restart": "always", "deploy": {"update_config": update}}
        return shop.deploy({"web": site(1) | {"depends_on": ["php"]}, "php": php | {"healthcheck": {"test": "true"}}})

    shop.follow(deploy(1))
    shop.wait(10)
    changed = deploy(2)
    for _ in range(20):
        if 1 in shop.running("php"):
            shop.wait(0.5)
    shop.page_statuses[1] = status
    assert (shop.follow(changed)["state"], shop.running("php")) == (state, {running})


@pytest.mark.parametrize("order", ["start-first", "stop-first"])
def test_no_check_passes_the_failed_release_once(shop, order):
    update = {"order": order}
    shop.page_statuses |= {2: 403, 3: 500}
    release(shop, 1, update=update)
    assert release(shop, 2, update=update)["state"] == "failed"
    assert release(shop, 2, update=update, no_check=True)["state"] == "succeeded"
    assert release(shop, 2, update=update)["state"] == "succeeded"
    shop.wait(40)
    assert (outcomes(shop)[-1], shop.running("web")) == ("worked", {2})
    assert release(shop, 3, update=update)["state"] == "failed"


def test_no_check_opens_a_gate_that_is_waiting(shop):
    shop.page_statuses[2] = 404
    release(shop, 1)
    shop.deploy({"web": site(2)})
    shop.wait(10)
    assert release(shop, 2, no_check=True)["state"] == "succeeded"
    assert (list_served(shop), shop.started) == ({2}, [("web", 1), ("web", 2)])


def test_no_check_accepts_a_first_release_whose_visitors_get_errors(shop):
    shop.visited = shop.hosts
    assert shop.release(1, "errors")["state"] == "failed"
    assert shop.follow(shop.deploy(shop.services(1, "errors"), no_check=True))["state"] == "succeeded"
    shop.wait(40)
    assert outcomes(shop) == ["worked"]


def test_no_check_still_notices_crashes(shop):
    shop.release(1)
    verdict = shop.follow(shop.deploy(shop.services(2, "web"), no_check=True))
    assert (verdict["state"], shop.running("web")) == ("failed", {1})
    assert "--no-check" not in verdict["message"]
