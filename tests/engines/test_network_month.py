"""A shop on three hosts goes through an ordinary month, and is judged by what its visitors see.

The real one has nginx, Django, Celery, PostgreSQL and Redis, and takes ten minutes for each order of the events:

    tests/engines/month/build-images
    bash .ci/long month
"""

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from random import Random
from threading import Event, Thread

import pytest
from month.events import DJANGO, EVENTS, SMALL, WITH_STANDBYS, Shop
from month.visitors import Visit, outage_s, summary
from released_versions import PREVIOUS_RELEASE, released_command
from shared_cluster import PATIENCE_S, SharedCluster, list_programs_of
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(1800), pytest.mark.image_store]

UNNOTICED_S = 15
"""The status must not say that all is well if requests have been failing for this long."""


def go_through(shop: Shop, name: str) -> list[Visit]:
    """Checks everything about an event that does not depend on speed, and returns the visits that failed."""
    event, hosts = EVENTS[name], shop.cluster.hosts
    before, first = shop.containers(), len(shop.visitors.rounds)
    away = event.happen(shop)
    shop.wait_until_served()
    until(lambda: len(shop.hosts_of("web")) == 3 and len(shop.hosts_of("nginx")) == 2, PATIENCE_S)
    until(lambda: all(shop.health(host)["level"] == "ok" for host in hosts), PATIENCE_S)
    failed = shop.visitors.failed(first, without=away.address if away else "")
    print(f"{name}: {summary(failed)}")
    assert event.outage_s or not failed, f"{name}: {summary(failed)}"
    assert event.replaces or before <= shop.containers(), f"{name} has replaced healthy replicas"
    assert not shop.lost_orders(), name
    return failed


@pytest.mark.release("long-host-tests")
@pytest.mark.parametrize(
    "events",
    [
        "release restart-servers power-cut",
        pytest.param("release hiccup restart-servers move-database power-cut", marks=pytest.mark.release("month")),
    ],
    ids=["short", "long"],
)
def test_a_small_shop_that_resolves_names_once_stays_open(cluster: SharedCluster, tmp_path: Path, events: str) -> None:
    with closing(Shop(cluster, SMALL, tmp_path)) as shop:
        for name in events.split():
            go_through(shop, name)


@contextmanager
def times_of_all_is_well(shop: Shop) -> Iterator[list[float]]:
    """When any host said so."""
    times: list[float] = []
    ended = Event()

    def watch(host: Host) -> None:
        while not ended.wait(2):
            with suppress(OSError):
                if shop.health(host)["level"] == "ok":
                    times.append(time.monotonic())

    threads = [Thread(target=watch, args=(host,)) for host in shop.cluster.hosts]
    for thread in threads:
        thread.start()
    try:
        yield times
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def kept_failing(failed: list[Visit], at_s: float) -> bool:
    """Whether visits have failed every few seconds, from more than UNNOTICED_S before this time until after it."""
    return {int((at_s - visit.time_s) // (UNNOTICED_S / 3)) for visit in failed} >= {-1, 0, 1, 2, 3}


@pytest.mark.release("month")
@pytest.mark.parametrize("seed", [0, 1, 2])
def test_the_real_shop_stays_open_and_the_status_is_true(shop_hosts: list[Host], tmp_path: Path, seed: int) -> None:
    cluster = SharedCluster(shop_hosts, ALLOW_MOUNTS=str(tmp_path / "backups"))
    names = Random(seed).sample([*EVENTS], len(EVENTS)) if seed else [*EVENTS]
    with closing(Shop(cluster, DJANGO, tmp_path, seed)) as shop, times_of_all_is_well(shop) as said_well:
        for name in names:
            failed = go_through(shop, name)
            assert outage_s(failed) <= EVENTS[name].outage_s, f"{name}: {summary(failed)}"
            assert not any(kept_failing(failed, at_s) for at_s in said_well), f"all was well during {name}"


@pytest.mark.release("month")
@pytest.mark.parametrize("with_redis", [False, True])
def test_the_real_shop_with_standbys_loses_the_host_of_its_primary(
    shop_hosts: list[Host], tmp_path: Path, with_redis: bool
) -> None:
    cluster = SharedCluster(shop_hosts, ALLOW_MOUNTS=str(tmp_path / "backups"))
    with closing(Shop(cluster, WITH_STANDBYS, tmp_path)) as shop:

        def primary() -> Host:
            node = cluster.ask(shop_hosts[0], "GET", "services/shop_db")["standbys"]["primary"]
            return next(host for host in shop_hosts if shop.node(host) == node)

        lost = primary()
        if (lost in shop.hosts_of("redis")) != with_redis:
            others = [shop.node(host) for host in shop_hosts if (host is lost) != with_redis]
            shop.raftyard("node", "pause", *others)
            shop.raftyard("service", "restart", "shop_redis", "--wait")
            shop.raftyard("node", "activate", *others)
        assert (lost in shop.hosts_of("redis")) == with_redis
        shop.wait_until_served()
        first = len(shop.visitors.rounds)
        lost.end()
        shop.wait_until_served(without=lost.address)
        failed = shop.visitors.failed(first, without=lost.address)
        print(summary(failed))
        assert not shop.lost_orders(shop.other_than(lost))
        assert outage_s(failed) <= 15, summary(failed)


@pytest.mark.release("upgrades")
def test_an_upgrade_with_the_real_shop_loses_no_request(shop_hosts: list[Host], tmp_path: Path) -> None:
    old = released_command(PREVIOUS_RELEASE, tmp_path)
    cluster = SharedCluster(shop_hosts, program=old, ALLOW_MOUNTS=str(tmp_path / "backups"))
    with closing(Shop(cluster, DJANGO, tmp_path)) as shop:
        before = shop.containers()
        for host in shop_hosts:
            cluster.upgrade(host)
            shop.wait_until_served()
        assert shop.containers() == before
        assert not shop.lost_orders()
        assert not shop.visitors.failed(0), summary(shop.visitors.failed(0))
        print(f"the slowest request took {shop.visitors.longest_s:.1f} s")


@pytest.mark.release("upgrades")
@pytest.mark.parametrize(
    "release", ["9366b918", "13b3035b", "e24b1744", "0b5d9326", "c2c041f7", "bc26800f", "37c9eef7", "992790eb"]
)
def test_the_real_shop_of_an_older_release_keeps_its_containers_and_orders(
    shop_hosts: list[Host], tmp_path: Path, release: str
) -> None:
    old = released_command(release, tmp_path)
    # 9366b918 cannot serve domains on all addresses of a machine with IPv6.
    cluster = SharedCluster(shop_hosts, program=old, PUBLISH_HOST="", ALLOW_MOUNTS=str(tmp_path / "backups"))
    with closing(Shop(cluster, DJANGO, tmp_path)) as shop:
        shop.wait_until_served()
        before = shop.containers()
        cluster.upgrade_all_at_once()
        until(lambda: not list_programs_of(old), PATIENCE_S)
        shop.wait_until_served()
        assert shop.containers() == before
        assert not shop.lost_orders()
        print(f"while the proxies were replaced: {summary(shop.visitors.failed(0))}")
