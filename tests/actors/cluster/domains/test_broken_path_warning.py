"""What the status says when a proxy has found a broken path."""

from typing import Any

import pytest
from port_yard import HTTP, PortYard

from raftyard.actors.requests import DescribeHealth, RestartService

pytestmark = pytest.mark.slow


def release(yard: PortYard, **spec: Any) -> int:
    """Return the template of the new replica."""
    yard.serve(**spec)
    return await_template(yard)


def await_template(yard: PortYard) -> int:
    yard.run(20)
    ((_, _, template),) = [version for port in yard.proxy.ports for version in port.versions]
    return template


def break_path(yard: PortYard, working: int, failing: int) -> list[Any]:
    (port,) = yard.proxy.served
    yard.proxy.counted[port] = {"broken": [(12, working, failing)]}
    yard.run(4)
    return yard.ask(DescribeHealth())["problems"]


def test_the_warning_names_the_release_and_ends_with_the_errors() -> None:
    with PortYard() as yard:
        first, second = [release(yard, domains=["shop.test"], env={"VERSION": version}) for version in "12"]
        (found,) = break_path(yard, first, second)
        assert (found["kind"], found["severity"]) == ("path-fails", "warning")
        assert found["reason"] == "Its last 12 requests got a status of 500 or more. This began with release 2."
        assert found["command"] == "raftyard logs --requests --errors web"
        yard.proxy.counted = {port: {} for port in yard.proxy.served}
        yard.run(4)
        assert not yard.ask(DescribeHealth())["problems"]


def test_a_restart_is_no_release_and_a_published_port_has_no_request_log() -> None:
    with PortYard() as yard:
        release(yard, **HTTP)
        before = release(yard, **HTTP, env={"VERSION": "2"})
        yard.ask(RestartService(service="web"))
        (found,) = break_path(yard, before, await_template(yard))
        assert "release" not in found["reason"]
        assert found["command"] == "raftyard logs --since 1h web"


def test_a_service_whose_requests_may_fail_gets_no_warning() -> None:
    with PortYard() as yard:
        template = release(yard, **HTTP, update={"max_failure_ratio": 1})
        assert not break_path(yard, template, template)
