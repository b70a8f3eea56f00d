"""A replica that fails because of its host is tried on another one before its release fails."""

import pytest
from released_shop import released_shop

from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = pytest.mark.release("long-tests")

SETTINGS = {"volumes": ["/srv/settings:/settings:ro"]}


def refuse_replicas(shop, host):
    host.engine.refuses_mounts = "the path does not exist"


def refuse_image(shop, host):
    pull = host.engine.images.pull

    def refuse(image, **options):
        if image == "shop:2":
            raise EngineRefused("no space left on device")
        return pull(image, **options)

    host.engine.images.pull = refuse


def crash(why):
    def crash_new_replicas(shop, host):
        shop.crashes_on[host.id] = why

    return crash_new_replicas


def release_web(shop, release, order):
    web = shop.services(release)["web"] | SETTINGS | {"depends_on": {}, "restart": "no"}
    web["deploy"]["update_config"]["order"] = order
    return shop.follow(shop.deploy({"web": web}))


@pytest.mark.parametrize("order", ["start-first", "stop-first"])
@pytest.mark.parametrize(
    ("fault", "number"),
    [(refuse_replicas, 0), (refuse_image, 0), (crash("No space left on device"), 0), (crash("a segfault"), 2)],
    ids=["refused", "image", "disk", "only-there"],
)
def test_a_good_release_goes_around_one_faulty_host(fault, number, order):
    with released_shop(hosts=3, replicas=3) as shop:
        release_web(shop, 1, order)
        fault(shop, shop.hosts[number])
        verdict = release_web(shop, 2, order)
        assert (verdict["state"], shop.running("web"), shop.problems()) == ("succeeded", {2}, [])
        assert not any(verdict["state"] == "failed" for verdict in shop.verdicts)


@pytest.mark.parametrize("fault", [refuse_replicas, refuse_image, crash("No space left on device")])
def test_a_failure_on_a_second_host_is_that_of_the_release(fault):
    with released_shop(hosts=3, replicas=3) as shop:
        release_web(shop, 1, "start-first")
        for host in shop.hosts:
            fault(shop, host)
        assert release_web(shop, 2, "start-first")["services"][0]["cause"] == "rolled-back"
        assert (shop.running("web"), shop.started.count(("web", 2)) <= 2) == ({1}, True)
