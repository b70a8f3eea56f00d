"""`up`, the list of releases and rollbacks agree on a release, whether or not a client has waited for it."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import StopService
from raftyard.actors.runtimes.interface import PortCheck

pytestmark = pytest.mark.slow
TAKEN = 8081


@pytest.fixture(params=[1, 3], ids=["one host", "three hosts"])
def shop(request):
    with released_shop(hosts=request.param) as shop:
        take_ports(shop, TAKEN)
        shop.follow(deploy(shop, 1))
        yield shop


def take_ports(shop, *numbers):
    for host in shop.hosts:
        host.proxy._refuse = lambda port: "another program has it" if port.published in numbers else ""


def deploy(shop, release, port=8080, worker=1):
    services = shop.services(release)
    web = services["web"] | {"ports": [f"{port}:80"], "depends_on": []}
    return shop.deploy({"web": web, "worker": shop.services(worker)["worker"]})


def outcomes(shop):
    return [release["outcome"] for release in shop.sim.releases("shop")][::-1]


@pytest.mark.parametrize("is_awaited", [True, False])
def test_a_rollback_skips_a_release_whose_port_was_taken(shop, is_awaited):
    changed = deploy(shop, 2, TAKEN)
    if is_awaited:
        assert shop.follow(changed)["state"] == "failed"
    else:
        shop.wait(20)
    assert outcomes(shop) == ["worked", "failed"]
    assert shop.follow(deploy(shop, 3))["state"] == "succeeded"
    assert (shop.roll_back()["state"], shop.running("web")) == ("succeeded", {1})


def test_a_later_client_gets_the_recorded_verdict_at_once(shop):
    changed = deploy(shop, 2, TAKEN)
    shop.wait(20)
    shop.follow(changed)
    assert shop.verdicts[0]["state"] == "failed"


@pytest.mark.parametrize("is_repeated", [True, False])
def test_the_release_has_worked_once_its_port_is_free(shop, is_repeated):
    shop.follow(deploy(shop, 2, TAKEN))
    take_ports(shop)
    if is_repeated:
        assert shop.follow(deploy(shop, 2, TAKEN))["state"] == "succeeded"
    else:
        shop.wait(20)
    assert outcomes(shop) == ["worked", "worked"]


def test_stopping_the_service_does_not_make_its_release_work(shop):
    shop.follow(deploy(shop, 2, TAKEN))
    shop.sim.ask(StopService(service="shop_web"), "stop")
    shop.wait(40)
    assert outcomes(shop) == ["worked", "failed"]


def test_later_trouble_fails_only_the_deployments_that_meet_it(shop):
    shop.wait(10)
    take_ports(shop, 8080)
    shop.wait(15)
    assert shop.follow(deploy(shop, 1))["state"] == "failed"
    shop.wait(10)
    assert outcomes(shop) == ["worked"]
    assert shop.follow(deploy(shop, 1, worker=2))["state"] == "failed"
    assert outcomes(shop) == ["worked", "failed"]


def test_a_release_that_never_listens_has_not_worked(shop):
    for host in shop.hosts:
        host.engine.ports["shop_web"] = PortCheck(closed=(80,))
    services = shop.services(2)
    web = services["web"] | {"depends_on": [], "deploy": {"update_config": {"order": "stop-first", "monitor": "2s"}}}
    shop.deploy({"web": web})
    shop.wait(40)
    assert outcomes(shop)[-1] in ("in-progress", "failed")
