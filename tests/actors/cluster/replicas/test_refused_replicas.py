"""Services that a setting of the server refuses: the deployment says so, and a restart with the setting starts them."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.causes.kinds import Allowance
from raftyard.actors.causes.stored import encode
from raftyard.actors.problems.allowing import not_allowed
from raftyard.actors.requests import ChangeStack, DescribeHealth, DescribeService

pytestmark = pytest.mark.slow

NEEDED = Allowance(mounts=("/srv/app/data",))
REFUSED = encode(not_allowed("mounting /srv/app/data is not allowed", NEEDED))
MOUNTS = {"volumes": [{"type": "bind", "source": "/srv/app/data", "target": "/data"}]}


def kinds(view):
    return [one["kind"] for one in view["problems"]]


def restart(yard):
    """As after Ctrl-C and a new start with the same data."""
    yard.kill_program()
    for home in yard._homes.values():
        home.starts += 1
    yard.start_program()


def test_a_deployment_says_at_once_which_setting_it_needs():
    with EngineYard() as yard:
        yard.engine.refuses_mounts = REFUSED
        services = {"web": {"image": "nginx", "volumes": ["/srv/app/data:/data"], "ports": ["8080:80"]}}

        notes = yard.ask(ChangeStack(stack="shop", body={"services": services}))["notes"]

        refused, port = notes
        assert refused["sentence"] == "shop_web cannot start: mounting /srv/app/data is not allowed."
        assert refused["reason"].startswith("Restart the server with ALLOW_MOUNTS=/srv/app/data to allow this.")
        assert port["sentence"] == "shop_web is published at localhost:8080, also from other machines."


def test_what_a_setting_now_allows_starts_as_soon_as_the_server_has_restarted():
    with EngineYard() as yard:
        yard.engine.refuses_mounts = REFUSED
        yard.serve(replicas=2, restart={"delay_s": 10_000}, **MOUNTS)
        yard.until(lambda: kinds(yard.ask(DescribeHealth())) == ["not-allowed"])

        yard.engine.refuses_mounts = ""
        restart(yard)

        yard.until_running(2, within_s=10)
        yard.settle()
        assert kinds(yard.ask(DescribeHealth())) == []


def test_a_refused_service_that_is_never_restarted_starts_once_it_is_allowed():
    with EngineYard() as yard:
        yard.engine.refuses_mounts = REFUSED
        yard.serve(replicas=1, restart={"condition": "none"}, **MOUNTS)
        yard.until(lambda: yard.ask(DescribeService(service="web"))["history"])

        yard.engine.refuses_mounts = ""
        restart(yard)

        yard.until_running(1, within_s=10)


def test_a_replica_that_crashed_keeps_its_delay_when_the_server_restarts():
    with EngineYard() as yard:
        yard.serve(replicas=1, restart={"delay_s": 10_000}, simulate={"run_s": 1, "exit_code": 1})
        yard.until(lambda: yard.ask(DescribeService(service="web"))["history"])

        restart(yard)

        yard.run(10)
        assert yard.there() == []
        assert yard.ask(DescribeService(service="web"))["pending"] == 1
