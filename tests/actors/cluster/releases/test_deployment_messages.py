"""What deployments say about replicas that do not start, and about the failure of a host."""

from typing import Any

import msgspec
import pytest
from engine_yard import EngineYard
from failing_hosts import FailingHosts

from raftyard.actors.problems.single_hosts import single_host_note
from raftyard.actors.requests import ChangeStack, DescribeHealth, DescribeService, DescribeStack
from raftyard.actors.state.values.records import UpdateStatus

pytestmark = pytest.mark.slow

BROKEN: dict[str, Any] = {"simulate": {"fails_to_start": True}}


@pytest.mark.parametrize(("first", "verb"), [({}, "rollback"), (BROKEN, "inspect")])
def test_a_failed_update_says_why_and_only_advises_a_rollback_to_what_ran(first: dict[str, Any], verb: str) -> None:
    with EngineYard() as yard:
        for version, spec in enumerate((first, BROKEN, BROKEN)):
            yard.serve(env={"VERSION": str(version)}, restart={"delay_s": 1}, **spec)
            yard.run(3)

        (problem,) = yard.ask(DescribeHealth())["problems"]

        assert problem["reason"] == "1 of 1 replicas failed: the command was not found. No replica is running."
        assert problem["command"] == f"raftyard service {verb} web"


@pytest.mark.parametrize(("more", "has_run"), [((), True), ((False,), False)])
def test_updates_are_read_from_snapshots_with_and_without_what_ran(more: tuple[bool, ...], has_run: bool) -> None:
    stored = ["paused", 5_000, 1, 1, "1 of 1 replicas failed", None, *more]

    assert msgspec.convert(stored, UpdateStatus).previous_ran is has_run


def test_a_version_that_starts_slowly_is_not_shown_with_the_error_of_the_previous_one() -> None:
    with EngineYard() as yard:
        yard.serve(restart={"delay_s": 1}, **BROKEN)
        yard.run(3)
        yard.serve(simulate={"start_s": 60}, healthcheck={"test": ["CMD", "true"], "start_period_s": 100})
        yard.run(15)

        reason = yard.ask(DescribeService(service="web"))["reason"]

        assert reason.startswith("starting:") and "not found" not in reason


def test_a_deployment_on_several_hosts_says_what_the_failure_of_one_would_stop() -> None:
    services = {
        "worker": {"image": "shop"},
        "web": {"image": "shop", "deploy": {"replicas": 2}},
        "files": {"image": "shop", "deploy": {"replicas": 2}, "volumes": ["data:/data"]},
        "agent": {"image": "shop", "deploy": {"mode": "global"}},
        "migrate": {"image": "shop", "deploy": {"mode": "replicated-job"}},
        "cache": {"image": "redis"},
    }
    request = ChangeStack(stack="shop", body={"services": services, "volumes": {"data": {}}})
    with FailingHosts() as hosts:
        for name in "abc":
            hosts.engine(name).images.with_volumes = ("redis",)

        (note,) = hosts.ask("b", request)["notes"]
        hosts.run(1)
        later = single_host_note(hosts.ask("b", DescribeStack(stack="shop"))["services"])

    assert note["sentence"].startswith("The failure of a single host would stop shop_files (volume shop_data), shop_")
    assert later is not None
    assert later["sentence"].count("(") == 3
    assert "shop_cache (anonymous volume of its image)" in later["sentence"]
    assert later["sentence"].endswith(" and shop_worker (one replica).")
    with EngineYard() as yard:
        assert "notes" not in yard.ask(request)
