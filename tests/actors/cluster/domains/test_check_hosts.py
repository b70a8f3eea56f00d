"""Which domains the HTTP health check of a replica gets to send."""

from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack

CHECK = {"healthcheck": {"http": ":80/healthz", "interval_s": 1}}


def test_checks_follow_the_domains_of_their_service_and_its_stack(monkeypatch: pytest.MonkeyPatch) -> None:
    def deploy(*domains: Any) -> dict[str, tuple[str, ...]]:
        site = {"image": "nginx", "x-raftyard": CHECK | {"domains": [*domains]}}
        services = {"site": site, "app": {"image": "app", "x-raftyard": CHECK}}
        yard.ask(ChangeStack(stack="shop", body={"services": services}))
        yard.run(10)
        return hosts

    def record(method: str, arguments: tuple[Any, ...], *more: Any) -> Any:
        if method == "is_healthy":
            hosts[arguments[0].service] = arguments[0].check_hosts
        return begin(method, arguments, *more)

    hosts: dict[str, tuple[str, ...]] = {}
    with EngineYard(nodes=1) as yard:
        begin = yard.engine.steps
        monkeypatch.setattr(yard.engine, "steps", record)
        first = ("shop.test", "www.users.test")
        redirect = {"name": "old.test", "redirect": "shop.test"}
        assert deploy(redirect, "*.users.test", "shop.test", "shop.test/api") == {"shop_site": first, "shop_app": first}
        assert deploy("new.test") == dict.fromkeys(["shop_site", "shop_app"], ("new.test", *first))
