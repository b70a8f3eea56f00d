"""Which failed updates are undone, what they return to, and what gets a release past the judge."""

import pytest
from released_shop import released_shop

from raftyard.actors.replicas.engine import listening
from raftyard.actors.runtimes.interface import PortCheck
from raftyard.actors.scenarios.hosts.visitors import is_domain_served

pytestmark = pytest.mark.slow


def release_web(shop, number, flaw="", update=None, **more):
    web = shop.services(number, flaw)["web"] | {"depends_on": {}} | more
    web["deploy"]["update_config"] |= update or {}
    return shop.follow(shop.deploy({"web": web}))


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ({"ports": []}, "rolled-back"),
        ({"container_name": "web"}, "rolled-back"),
        ({"ports": [], "volumes": ["/data"]}, "update-failed"),
        ({"ports": [], "update": {"order": "stop-first"}}, "update-failed"),
        ({"ports": [], "update": {"failure_action": "pause"}}, "update-failed"),
    ],
)
def test_a_service_that_stops_first_returns_unless_it_has_data_or_says_otherwise(settings, cause):
    with released_shop() as shop:
        release_web(shop, 1, **settings)
        verdict = release_web(shop, 2, "web", **settings)
        assert verdict["services"][0]["cause"] == cause
        assert (shop.running("web") == {1}) == (cause == "rolled-back")


def test_a_maintenance_page_can_be_forced_and_the_next_failure_returns_to_it():
    with released_shop() as shop:
        shop.visited = shop.hosts
        release_web(shop, 1)
        shop.wait(2)
        message = release_web(shop, 2, "errors")["message"]
        assert "add --no-check" in message
        assert release_web(shop, 2, "errors", {"max_failure_ratio": 1})["state"] == "succeeded"
        assert release_web(shop, 3, "web")["state"] == "failed"
        assert shop.visit() == {2}


def test_a_failure_returns_to_a_version_that_ran_despite_its_errors():
    with released_shop() as shop:
        shop.visited = shop.hosts
        release_web(shop, 1)
        shop.wait(2)
        release_web(shop, 2, "errors", {"failure_action": "continue"})
        shop.wait(5)
        release_web(shop, 3, "web")
        assert shop.visit() == {2}


def test_errors_that_were_there_before_are_a_warning():
    with released_shop() as shop:
        shop.visited, shop.habit = shop.hosts, "failing webhook"
        release_web(shop, 1)
        for _ in range(2):
            shop.wait(4)
            verdict = release_web(shop, 2)
            assert verdict["state"] == "succeeded"
            assert "already failing" in verdict["problems"][0]["reason"]


@pytest.mark.parametrize("service", ["", "web"], ids=["stack", "service"])
def test_a_users_rollback_is_not_judged_by_its_requests(service):
    with released_shop() as shop:
        shop.visited = shop.hosts
        release_web(shop, 1)
        release_web(shop, 2)
        shop.flaws[1] = "errors"
        shop.begin_rollback(service)
        shop.wait(8)
        assert shop.visit() == {1}


@pytest.mark.parametrize("service", ["", "web"], ids=["stack", "service"])
def test_a_users_rollback_that_crashes_pauses_and_keeps_the_remaining_replicas(service):
    with released_shop(replicas=2) as shop:
        release_web(shop, 1)
        release_web(shop, 2)
        changed = shop.begin_rollback(service)
        shop.wait(1.5)
        [host] = shop.hosts
        for replica in host.engine.seen():
            if host.engine._replicas[replica.id].wanted.spec.image == "shop:1":
                host.engine._end(host.engine._replicas[replica.id], 1, "unknown column")
        assert shop.follow(changed)["services"][0]["cause"] == "rollback-failed"
        assert 2 in shop.running("web")


@pytest.mark.parametrize("settings", [{}, {"container_name": "web"}], ids=["canary", "stops first"])
def test_a_release_fails_if_one_of_the_ports_that_were_open_stays_closed(settings, monkeypatch):
    monkeypatch.setattr(listening, "MAX_START_S", 3.0)
    monkeypatch.setattr(listening, "MAX_OTHER_PORTS_S", 1.0)
    with released_shop() as shop:
        web = {"image": "shop:1", "ports": ["8080:80", "8443:443"]} | settings
        shop.follow(shop.deploy({"web": web}))
        shop.hosts[0].engine.ports["shop_web"] = PortCheck(closed=(444,))
        changed = shop.deploy({"web": web | {"image": "shop:2", "ports": ["8080:80", "8443:444"]}})
        assert "nothing listened on port 444" in shop.follow(changed)["message"]
        shop.wait(1)
        assert shop.running("web") == {1}


@pytest.mark.parametrize("hosts", [1, 3])
def test_a_domain_is_served_while_its_container_port_changes(hosts):
    def deploy(release, port, **simulate):
        ours = {"domains": [f"shop.test:{port}"], "simulate": {"start_s": 2} | simulate}
        return shop.deploy({"web": {"image": f"shop:{release}", "x-raftyard": ours}})

    def check_served_until(release):
        for _ in range(100):
            shop.sim.wait(0.1)
            assert is_domain_served(shop.sim.hosts, "shop.test", shop.hosts)
        assert shop.running("web") == {release}

    with released_shop(hosts) as shop:
        shop.follow(deploy(1, 3000))
        deploy(2, 8000, run_s=1, exit_code=1)
        check_served_until(1)
        deploy(3, 8000)
        check_served_until(3)
        shop.begin_rollback("web")
        check_served_until(1)


@pytest.mark.parametrize("flaw", ["", "errors"])
def test_a_renamed_service_gets_its_visitors_back_if_its_successor_fails_them(flaw):
    with released_shop() as shop:
        shop.visited = shop.hosts
        release_web(shop, 1)
        shop.wait(2)
        app = shop.services(2, flaw)["web"] | {"depends_on": {}}
        verdict = shop.follow(shop.deploy({"app": app}))
        shop.wait(15)
        assert verdict["services"][0].get("cause") == ("displaced" if flaw else None)
        assert (shop.running("web"), shop.visit()) == (({1}, {1}) if flaw else (set(), {2}))

        repaired = shop.services(3)["web"] | {"depends_on": {}}
        assert shop.follow(shop.deploy({"app": repaired}))["state"] == "succeeded"
        shop.wait(2)
        assert (shop.running("web"), shop.visit()) == (set(), {3})
