"""A shop moves from Docker Compose to Raftyard and back while it takes orders.

The real one has nginx, Django, Celery, PostgreSQL and Redis, and prints how long each direction takes:

    tests/engines/month/build-images
    bash .ci/long takeovers
"""

import itertools
import json
import shutil
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event, Thread

import pytest
import yaml
from engine_case import Raftyard
from moving_project import MovingProject
from waiting import until
from yard_process import ROOT, free_base

pytestmark = [pytest.mark.engines, pytest.mark.timeout(900)]

MONTH = Path(__file__).with_name("month")
MOVES = (["raftyard up --yes"], ["raftyard down", "docker compose up -d"])


class Customer:
    """Places one order after another, and remembers when each was acknowledged."""

    def __init__(self, port: int, path: str) -> None:
        self.orders: dict[str, float] = {}
        self._port, self._path = port, path
        self._ended = Event()
        self._thread = Thread(target=self._place_orders)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()
        self._thread.join()

    def check_orders(self) -> None:
        """Wait for new orders, and check that the shop has all that it has acknowledged."""
        count = len(self.orders)
        until(lambda: len(self.orders) > count + 2, 180)
        acknowledged = set(self.orders)
        assert acknowledged <= set(json.loads(until(lambda: self._request(f"{self._path}s"))))

    def _place_orders(self) -> None:
        keys = map(str, itertools.count())
        while not self._ended.wait(0.1):
            if self._request(self._path, f"key={(key := next(keys))}") is not None:
                self.orders[key] = time.monotonic()

    def _request(self, path: str, form: str | None = None) -> bytes | None:
        headers = {"Host": "shop.example.com", "Content-Type": "application/x-www-form-urlencoded"}
        with suppress(OSError, HTTPException), closing(HTTPConnection("127.0.0.1", self._port, timeout=3)) as shop:
            shop.request("POST" if form else "GET", path, form, headers)
            response = shop.getresponse()
            return response.read() if response.status == 200 else None
        return None


def read_for_compose(folder: Path) -> dict:
    """Read a shop's file as it was before its owner knew Raftyard."""
    document = yaml.safe_load((folder / "compose.yaml").read_text())
    for service in document["services"].values():
        service.pop("x-raftyard", None)
        service.pop("deploy", None)
    return document | {"volumes": {"db": {}}}


def move_while_ordering(shop: MovingProject, document: dict, front: tuple[str, int], path: str, moves) -> None:
    port = free_base()
    document["services"][front[0]]["ports"] = [f"127.0.0.1:{port}:{front[1]}"]
    shop.write(yaml.safe_dump(document))
    with closing(shop), closing(Customer(port, path)) as customer:
        shop.run("docker compose up -d")
        customer.check_orders()
        for commands in moves:
            first, began_s = len(customer.orders) - 1, time.monotonic()
            for command in commands:
                shop.run(command)
            took_s = time.monotonic() - began_s
            customer.check_orders()
            assert bool(shop.compose_containers()) == commands[-1].startswith("docker")
            closed_s = max(end - start for start, end in itertools.pairwise(list(customer.orders.values())[first:]))
            print(f"{' && '.join(commands)}: {took_s:.1f} s, without orders for {closed_s:.1f} s")


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)  # On Podman, Compose does not inherit the volume.
def test_a_small_shop_with_an_anonymous_volume_loses_no_order(raftyard: Raftyard, tmp_path: Path) -> None:
    document = read_for_compose(MONTH / "small_shop")
    del document["services"]["nginx"], document["services"]["db"]["volumes"], document["volumes"]
    shop = MovingProject(tmp_path / "stall", raftyard.environment | {"RELEASE": "1"})
    move_while_ordering(shop, document, ("web", 8000), "/cgi-bin/order", MOVES)


@pytest.mark.release("takeovers")
@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_the_real_shop_loses_no_order(raftyard: Raftyard, tmp_path: Path) -> None:
    folder = shutil.copytree(MONTH / "shop", tmp_path / "store")
    shop = MovingProject(folder, raftyard.environment | {"DOCKER_BUILDKIT": "0"})
    shop.run(f"{ROOT}/.ci/engines import {shop.environment['DOCKER_HOST']} postgres")
    shop.run(f"docker import {ROOT}/build/engines/shop.tar shop-base")
    shop.run("docker build -q --tag nginx:1.22 nginx")
    shop.run("docker build -q --tag shop:1 --build-arg RELEASE=1 app")
    moves = (["docker compose down", "docker compose up -d"], *MOVES, *MOVES)
    move_while_ordering(shop, read_for_compose(folder), ("nginx", 80), "/order", moves)
