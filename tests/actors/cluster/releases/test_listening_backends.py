"""A backend that has listened must listen again, because no port or domain shows that it has started."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import RollBackStack
from raftyard.actors.runtimes.interface import PortCheck

pytestmark = pytest.mark.slow

SILENT = PortCheck(has_any_port=False)


@pytest.fixture
def shop():
    with released_shop() as shop:
        shop.ports = shop.hosts[0].engine.ports
        yield shop


def stack(release, *, is_needed=True, **api):
    web = {"image": "nginx:1", "ports": ["8080:80"], "depends_on": ["api"] if is_needed else []}
    return {"api": {"image": f"shop:{release}", "restart": "always", **api}, "web": web}


def release_silently(shop, silent_s, **api):
    """Deploy a version that listens, and then one that does not for some time."""
    shop.follow(shop.deploy(stack(1, **api)))
    shop.ports["shop_api"] = SILENT
    changed = shop.deploy(stack(2, **api))
    shop.wait(silent_s)
    shop.ports.clear()
    return shop.follow(changed)


def test_a_backend_that_crashes_late_without_listening_is_rolled_back(shop):
    shop.follow(shop.deploy(stack(1)))
    shop.ports["shop_api"] = SILENT
    changed = shop.deploy(stack(2, **{"x-raftyard": {"simulate": {"run_s": 15, "exit_code": 1}}}))
    shop.wait(17)
    shop.ports.clear()
    assert (shop.follow(changed)["state"], shop.running("api")) == ("failed", {1})
    assert shop.sim.releases("shop")[0]["outcome"] == "failed"


def test_a_backend_gets_as_much_time_as_a_site(shop):
    assert release_silently(shop, 110)["state"] == "succeeded"


def test_each_new_replica_has_to_listen_before_the_next_is_replaced(shop):
    shop.follow(shop.deploy(stack(1, deploy={"replicas": 3})))
    changed = shop.deploy(stack(2, deploy={"replicas": 3}))
    shop.wait(3)
    shop.ports["shop_api"] = SILENT
    shop.wait(60)
    assert shop.running("api") == {1, 2}
    shop.ports.clear()
    assert shop.follow(changed)["state"] == "succeeded"


def test_a_replica_that_does_not_listen_yet_is_avoided(shop):
    keys = {"deploy": {"update_config": {"order": "start-first"}}}
    shop.follow(shop.deploy(stack(1, **keys)))
    shop.ports["shop_api"] = SILENT
    changed = shop.deploy(stack(2, **keys))
    shop.wait(10)
    assert [*shop.hosts[0].engine.routing.health.values()] == [None]
    shop.ports.clear()
    shop.follow(changed)
    assert None not in shop.hosts[0].engine.routing.health.values()


def test_a_rollback_starts_a_site_after_the_backend_that_returns_with_it(shop):
    for release in (1, 2):
        services = stack(release)
        services["web"]["image"] = f"nginx:{release}"
        shop.follow(shop.deploy(services))
    task = shop.next_task()
    assert shop.follow(shop.sim.ask(RollBackStack(stack="shop"), "rollback"))["state"] == "succeeded"
    assert sorted(shop.started_since(task)) == [("api", 1), ("web", 1)]
    assert "waiting for shop_api to be updated" in shop.verdicts[0]["message"]


def test_the_message_says_what_was_expected(shop):
    message = release_silently(shop, 122)["message"]
    assert "has not listened within 120 s, unlike its previous version" in message
    assert "give it a health check, which replaces this rule" in message


@pytest.mark.parametrize(
    "keys", [{"is_needed": False}, {"healthcheck": {"test": "true", "interval": "1s"}}], ids=["worker", "health check"]
)
def test_other_services_may_give_up_their_port(shop, keys):
    shop.follow(shop.deploy(stack(1, **keys)))
    shop.ports["shop_api"] = SILENT
    assert shop.follow(shop.deploy(stack(2, **keys)))["state"] == "succeeded"


def test_a_backend_that_has_never_listened_need_not(shop):
    shop.ports["shop_api"] = SILENT
    shop.follow(shop.deploy(stack(1)))
    assert shop.follow(shop.deploy(stack(2)))["state"] == "succeeded"
