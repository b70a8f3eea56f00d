"""A health check that cannot run restarts nothing, but does not satisfy `service_healthy`."""

from collections.abc import Iterator
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, DescribeHealth

pytestmark = pytest.mark.slow

MISSING = "the check ended with 127: sh: curl: not found"


class Shop(EngineYard):
    """The answer to a health check is in `problems`, by the program that it runs."""

    def __init__(self) -> None:
        super().__init__(nodes=1)
        self.problems = {"curl": MISSING, "pg_isready": ""}
        self.engine._test = lambda replica: self.problems[replica.wanted.spec.healthcheck.test[1]]

    def deploy(self, program: str, tag: int = 1, condition: str = "service_healthy", **check: Any) -> None:
        db = {"image": "db", "healthcheck": {"test": ["CMD", program], "interval": "2s"} | check}
        app = {"image": f"app:{tag}", "restart": "always", "depends_on": {"db": {"condition": condition}}}
        self.ask(ChangeStack(stack="shop", body={"services": {"db": db, "app": app}}))

    def apps(self) -> list[str]:
        """The images of all containers of `app`."""
        replicas = self.engine._replicas.values()
        return [replica.wanted.spec.image for replica in replicas if replica.wanted.service == "shop_app"]

    def holds(self) -> list[str]:
        problems = self.ask(DescribeHealth())["problems"]
        return [problem["sentence"] for problem in problems if "cannot run" in problem["sentence"]]


@pytest.fixture
def shop() -> Iterator[Shop]:
    with Shop() as yard:
        yard.run(0)
        yield yard


def test_a_dependent_service_waits_until_the_check_is_corrected(shop: Shop) -> None:
    shop.deploy("curl")
    shop.until_running(1)
    before = shop.running_ids()
    shop.run(60)
    assert (shop.running_ids(), shop.apps()) == (before, [])
    assert shop.holds() == ["shop_app waits for shop_db, which has a health check that cannot run."]

    shop.deploy("pg_isready")
    shop.until(shop.apps, 60)


def test_a_restart_of_the_server_lets_nothing_through(shop: Shop) -> None:
    shop.deploy("curl")
    shop.run(30)
    shop.kill_program()
    shop.start_program()
    shop.run(30)
    assert shop.apps() == [] and shop.holds()

    shop.kill_program()
    shop.problems["curl"] = ""
    shop.start_program()
    shop.until(shop.apps, 30)


def test_a_replica_may_install_the_program_during_its_start_period(shop: Shop) -> None:
    shop.deploy("curl", start_period="60s")
    for problem in (MISSING, "the check ended with 7: connection refused"):
        shop.problems["curl"] = problem
        shop.run(20)
        assert (shop.apps(), shop.holds()) == ([], [])
    before = shop.running_ids()
    shop.problems["curl"] = ""
    shop.until(shop.apps, 5)
    assert before[0] in shop.running_ids()


def test_a_new_version_waits_while_the_old_one_keeps_running(shop: Shop) -> None:
    shop.deploy("pg_isready")
    shop.run(30)
    for _ in range(2):
        shop.deploy("curl", tag=2)
        shop.run(60)
        assert shop.apps() == ["app:1"] and shop.holds()

    shop.deploy("curl", tag=2, condition="service_started")
    shop.until(lambda: shop.apps() == ["app:2"], 60)


def test_a_version_that_has_run_returns_after_a_crash_of_both(shop: Shop) -> None:
    shop.deploy("pg_isready")
    shop.run(30)
    shop.problems["pg_isready"] = MISSING
    shop.run(30)
    assert len(shop.engine.kill(shop.system.now_ns, count=2)) == 2
    shop.run(30)
    assert len(shop.there()) == 2
