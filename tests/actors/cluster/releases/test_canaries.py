"""What visitors get during good and bad releases of a stack that `raftyard up` deploys, and what is said about them."""

from contextlib import contextmanager

import pytest
from served_simulation import VisitedProxy

from raftyard.actors.replicas.engine import failed_starts, listening
from raftyard.actors.requests import (
    ChangeStack,
    DescribeHealth,
    DescribeRollout,
    MoveVolume,
    PauseUpdate,
    ResumeUpdate,
)
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.runtimes.interface import PortCheck
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.hosts import machine

pytestmark = pytest.mark.slow

NEVER = 86_400


def web(image="web:1", replicas=1, ports=("8080:80",), more=None, **simulate):
    ours = {"simulate": {"start_s": 1} | simulate}
    return {"image": image, "scale": replicas, "ports": [*ports], "x-raftyard": ours} | (more or {})


class VisitedHostProxy(machine.NumberingProxy, VisitedProxy):
    pass


class Shop:
    """Watches the proxies of all hosts during releases."""

    def __init__(self, sim):
        self.sim, self.hosts = sim, sim.hosts.hosts
        self.reached = {}
        """When requests first and last reached each version of web that answers. Version 0 stands for no answer."""

    def deploy(self, like_compose=True, **services):
        document = {"services": services, "volumes": {"data": None}, "x-raftyard": {"like_compose": like_compose}}
        return versions_in([self.sim.ask(ChangeStack(stack="shop", body=document), "deploy")])

    def release(self, like_compose=True, **services):
        """Return the final verdict. `verdicts` has all of them."""
        changed, began_s = self.deploy(like_compose, **services), self.sim.now
        self.reached, self.verdicts = {}, []
        while not (self.verdicts and self.verdicts[-1]["is_final"]):
            assert self.sim.now - began_s < 60, self.verdicts[-1]
            for _ in range(5):
                self.sim.wait(0.1)
                for version in self.visit():
                    self.reached[version] = self.reached.get(version, [self.sim.now])[0], self.sim.now
            self.verdicts.append(self.sim.ask(DescribeRollout(services=changed, max_monitor_s=0.5), "the verdict"))
        self.took_s = self.sim.now - began_s
        return self.verdicts[-1]

    def visit(self):
        """Return the versions that a request could reach."""
        reached = set()
        for host in self.hosts:
            ready = host.engine.list_ready("shop_web", self.sim.now_ns)
            versions = {port: one.version for one in ready for _, port in one.ports}
            running = {port for one in host.engine.seen() if one.state == "running" for _, port in one.ports}
            backends = [one.port for key, some in host.proxy.served.items() if key[1] == "shop_web" for one in some]
            reached |= {versions.get(port, 0) for port in backends if port in running}
        return reached or {0}

    def containers(self):
        return {(host.id, one.id) for host in self.hosts for one in host.engine.seen() if one.state == "running"}

    def problems(self):
        return self.sim.ask(DescribeHealth(), "the status")["problems"]


@contextmanager
def running_shop(hosts=1, like_compose=True, **services):
    with Simulation(hosts=hosts, always=()) as sim:
        shop = Shop(sim)
        assert shop.release(like_compose, **services)["state"] == "succeeded"
        sim.wait(6)
        yield shop


SHAPES = pytest.mark.parametrize(("hosts", "replicas"), [(1, 1), (1, 3), (3, 1), (3, 3)])


@pytest.mark.release("long-tests")
@SHAPES
def test_a_bad_release_ends_no_old_replica_and_a_good_one_fails_no_request(hosts, replicas, monkeypatch):
    monkeypatch.setattr(machine, "NumberingProxy", VisitedHostProxy)
    monkeypatch.setattr(listening, "MAX_START_S", 4.0)
    monkeypatch.setattr(failed_starts, "MAX_FINISH_S", 1.0)
    with running_shop(hosts, web=web(replicas=replicas)) as shop:
        before = shop.containers()

        def fails(bad, reason, *, is_reached=False, stops_within_s=0.5):
            verdict = shop.release(web=bad)
            assert (verdict["state"], verdict["services"][0]["cause"]) == ("failed", "rolled-back")
            shop.sim.wait(stops_within_s)  # A replica that its host has found to be broken stops after it has failed.
            assert shop.containers() == before
            assert 0 not in shop.reached and len(shop.reached) == 1 + is_reached
            assert reason in verdict["message"]
            assert "still running, and gets all requests." in verdict["message"]
            assert [problem["kind"] for problem in shop.problems()] == ["rolled-back"]

        fails(web("missing", replicas), "missing")
        fails(web("web:2", replicas, start_s=NEVER), "nothing listened on port 80 within 4 s", stops_within_s=3)
        assert any("until the new replica listens on port 80" in verdict["message"] for verdict in shop.verdicts)
        failed = f"1 of {replicas} replicas failed with exit code"
        fails(web("web:2", replicas, run_s=0.01, exit_code=3), f"{failed} 3")
        fails(web("web:2", replicas, more={"restart": "no"}, run_s=0.01), f"{failed} 0")
        fails(web("web:3", replicas, run_s=5, exit_code=1), f"{failed} 1", is_reached=True)
        assert shop.took_s < 8
        for host in shop.hosts:
            host.proxy.errors = lambda template: 10 if template > 1 else 0
        fails(web("web:4", replicas), "requests with errors", is_reached=True)
        for host in shop.hosts:
            host.proxy.errors = lambda _: 0

        assert shop.release(web=web("web:5", replicas))["state"] == "succeeded"
        old, new = shop.reached
        assert 0 not in shop.reached and shop.visit() == {new}
        assert shop.reached[old][1] - shop.reached[new][0] > 4.7
        assert len(shop.containers()) == replicas and not shop.containers() & before and not shop.problems()


def test_a_release_that_overtakes_a_canary_is_rolled_back_to_the_version_that_has_proved_itself():
    with running_shop(web=web()) as shop:
        before = shop.containers()
        for start_s in (NEVER, 0):
            shop.deploy(web=web("web:2", start_s=start_s))
            shop.sim.wait(2)
            assert shop.release(web=web("web:3", run_s=3, exit_code=1))["services"][0]["cause"] == "rolled-back"
            assert shop.containers() == before


def test_a_paused_release_keeps_its_canary_and_the_old_replica():
    with running_shop(web=web()) as shop:
        shop.deploy(web=web("web:2"))
        shop.sim.wait(3)
        for request, versions in ((PauseUpdate, {1, 2}), (ResumeUpdate, {2})):
            shop.sim.ask(request(service="shop_web"), "steer")
            shop.sim.wait(6)
            assert shop.visit() == versions


@pytest.mark.release("long-tests")
def test_ten_services_wait_for_their_canaries_at_the_same_time():
    def services(image):
        return {f"web{number}": web(image, ports=[f"{8080 + number}:80"]) for number in range(10)}

    with running_shop(**services("web:1")) as shop:
        assert shop.release(**services("web:2"))["state"] == "succeeded"
        assert 6 < shop.took_s < 11
        watched = shop.verdicts[6]["services"]
        assert all(0 < one["canary_s"] < 5 and one["progress"].endswith("the new replica") for one in watched)


def test_a_port_that_the_old_version_does_not_use_either_is_not_waited_for():
    ports = ["8080:80", "8443:443"]
    with Simulation(hosts=1, always=()) as sim:
        shop = Shop(sim)
        shop.hosts[0].engine.ports["shop_web"] = PortCheck(closed=(443,))
        shop.release(web=web(ports=ports))
        assert shop.release(web=web("web:2", ports=ports))["state"] == "succeeded"
        assert shop.took_s < 25


def test_a_service_with_data_is_not_rolled_back():
    data = {"volumes": ["data:/data"]}
    with running_shop(web=web(more=data)) as shop:
        verdict = shop.release(web=web("web:2", more=data, run_s=3, exit_code=1))
        assert verdict["services"][0]["cause"] == "update-failed"
        assert "previous version is" not in verdict["message"]
        shop.sim.wait(10)
        assert {one.version for one in shop.hosts[0].engine.seen()} == {2}


def test_in_any_stack_a_late_crash_leaves_the_remaining_old_replicas_running():
    with running_shop(like_compose=False, web=web(replicas=3, start_s=0)) as shop:
        before = shop.containers()
        verdict = shop.release(like_compose=False, web=web("web:2", 3, start_s=0, run_s=3, exit_code=1))
        assert verdict["services"][0]["cause"] == "update-failed"
        shop.sim.wait(1)
        assert len(shop.containers() & before) == 2
        assert shop.problems()[0]["reason"] == (
            "1 of 3 replicas failed with exit code 1. "
            "The previous version is running in 2 replicas, and the new one in 1, so requests reach both."
        )


def test_if_all_replicas_are_replaced_at_once_and_crash_the_status_counts_them():
    at_once = {"deploy": {"update_config": {"parallelism": 0, "order": "stop-first"}}}
    with running_shop(web=web(replicas=3, more=at_once)) as shop:
        shop.release(web=web("web:2", 3, more=at_once, start_s=0, run_s=3, exit_code=1))
        shop.sim.wait(1)
        assert shop.problems()[0]["reason"] == (
            "3 of 3 replicas failed with exit code 1. "
            "The new version is running in 3 of 3 replicas, and gets all requests."
        )


def test_a_drain_keeps_the_only_replica_until_its_successor_listens():
    with running_shop(3, web=web(start_s=3)) as shop:
        [node] = shop.sim.view.service("shop_web").on
        shop.sim.drain(node)
        for _ in range(60):
            shop.sim.wait(0.1)
            assert shop.visit() == {1}
        assert node not in shop.sim.view.service("shop_web").on


@pytest.mark.parametrize("hosts", [1, 3])
def test_a_port_stays_open_while_its_only_replica_is_replaced_but_not_when_it_is_stopped(hosts):
    data = {"volumes": ["data:/data"]}
    with running_shop(hosts, web=web(more=data)) as shop:
        closings = []
        for host in shop.hosts:

            def serve(ports, *more, serve=host.proxy.serve):
                closings.extend([] if ports else [shop.sim.now])
                return serve(ports, *more)

            host.proxy.serve = serve
        assert shop.release(web=web("web:2", more=data))["state"] == "succeeded"
        if hosts > 1:
            other = min({"node_0", "node_1"} - {*shop.sim.view.service("shop_web").on})
            shop.sim.ask(MoveVolume(volume="shop_data", node=other), "move")
            shop.sim.wait(5)
        assert not closings

        shop.release(web=web("web:2", replicas=0, more=data))
        assert not any(host.proxy.served for host in shop.hosts)
