"""Random sequences of good, bad, overtaken and interrupted releases, of rollbacks, and of what people do in between.
They are judged by what visitors get, and by `release_model.py`."""

from collections import Counter
from random import Random
from typing import Any

import pytest
from release_model import Build, ReleaseModel, Stack
from released_shop import FLAWS, HABITS, STEP_S, ReleasedShop, released_shop

from raftyard.actors import requests as r
from raftyard.actors.scenarios.stage import StepFailed
from raftyard.actors.state.forks import fork
from raftyard.actors.state.releases.choice import RollbackRequest
from raftyard.actors.state.values.records import Refused

STEPS = 7
SERVICES = ("migrate", "web", "worker")
FAILING = {"": (), "migration": ("migrate", "web"), "worker": ("worker",), "crashes": ("web", "worker")}
"""The services that do not get a release with this flaw. With the other flaws, that is web."""


class ReleaseStory:
    """Besides its three services, the shop has a guarded domain, whose allowed address changes with each release."""

    shop: ReleasedShop

    def __init__(self, seed: int) -> None:
        self.seed, self.chance = seed, Random(seed)
        self.model = ReleaseModel()
        self.last = self.guard = 1
        self.is_clean = True
        """Whether all services exist, and none is stuck in a release."""

    @property
    def serving(self) -> int:
        return self.model.running["web"].tag

    def tell(self) -> None:
        hosts, replicas = self.chance.choice([(1, 1), (1, 2), (3, 1), (3, 3)])
        with released_shop(hosts, replicas, self.seed) as self.shop:
            shop = self.shop
            shop.visited = self.chance.choice([shop.hosts, [self.chance.choice(shop.hosts)]])
            shop.refuses_newer_schema = self.chance.random() < 0.5
            shop.habit = self.chance.choice(HABITS)
            visitors = f"{len(shop.visited)} visited {shop.habit}"
            print(f"RAFTYARD_SEED={self.seed}: {hosts} hosts, {replicas} replicas, {visitors}")
            assert shop.follow(shop.deploy(shop.services(1) | self._admin()))["state"] == "succeeded"
            self.model.release(dict.fromkeys(SERVICES, Build(1)))
            shop.wait(7)
            self.release()
            changes = [self.release, self.release, self.overtake, self.roll_back, self.roll_back]
            habits = [self.restart, self.scale, self.stop_and_start, self.down_and_up, self.drain]
            habits += [self.edit, self.release_worker, self.roll_back_web, self.guard_during_rollback]
            for _ in range(STEPS):
                if self.is_clean:
                    habit = self.chance.choice(habits)
                    print(habit.__name__)
                    habit()
                self.check_targets()
                self.chance.choice(changes)()
                self.check_list()

    # -- releases and rollbacks

    def release(self) -> None:
        flaw = self.chance.choice(["", "", "", *FLAWS])
        first_task, changed = self.shop.next_task(), self._deploy(flaw, FAILING.get(flaw, ("web",)))
        is_interrupted = self._may_interrupt()
        verdict = self.shop.follow(changed)
        self.check_verdict(verdict, flaw)
        # If an update begins while the worker is down, there is nothing to return to.
        self.is_clean = not any(record.update and not record.update.completed_ms for record in self._state().services())
        if flaw and not is_interrupted:
            self.check_only_canary_started(self.shop.started_since(first_task), flaw)
            self.check_outcomes(verdict)

    def overtake(self) -> None:
        """Begin a release, and replace or remove it before it can have succeeded."""
        self._deploy(self.chance.choice([*FLAWS]), SERVICES)
        self.is_clean = False
        self.shop.wait(self.chance.choice([0.25, 1, 2]))
        self.chance.choice([self.release, self.roll_back, self.undo_down])()

    def undo_down(self) -> None:
        print("down")
        self.shop.sim.undeploy("shop", within="1m")
        self.roll_back()
        self.shop.wait(7)

    def roll_back(self) -> None:
        shop, target = self.shop, self.model.find_target(is_clean=self.is_clean)
        print(f"roll back to {target}")
        if target is None:
            with pytest.raises(StepFailed, match=r"differs from what runs|cannot be undone: .* of shop_admin"):
                shop.begin_rollback()
            return
        replaces_web = self.is_clean and target["web"] != self.model.running["web"]
        first_task, changed = shop.next_task(), shop.begin_rollback()
        shop.wait(0.75)
        if replaces_web and self.chance.random() < 0.4:
            print("again, while it is pending")
            changed = shop.begin_rollback()
        if not self._may_interrupt() and replaces_web and shop.replicas > 1:
            self.check_visitors_are_relieved_first()
        verdict = shop.follow(changed)
        self.check_only_served_return(shop.started_since(first_task), target)
        self._expect(target, verdict)
        self.is_clean = True

    def roll_back_web(self) -> None:
        if target := self.model.find_service_target("web"):
            self._expect(target, self.shop.roll_back("web"))

    def release_worker(self) -> None:
        self.last += 1
        spec = {"image": self.shop.services(self.last)["worker"]["image"]}
        self._change_worker(spec, self.model.running["worker"]._replace(tag=self.last))

    def edit(self) -> None:
        setting = len(self.model.releases)
        self._change_worker({"env": {"SETTING": str(setting)}}, self.model.running["worker"]._replace(setting=setting))

    def _change_worker(self, patch: dict[str, Any], build: Build) -> None:
        self._expect({"worker": build}, self._patch("worker", patch))

    def guard_during_rollback(self) -> None:
        """Change the guard between the choice of a rollback and its log entry."""
        if self.model.find_target() is None:
            return
        chosen = self._state().choose_rollback(RollbackRequest("shop")).command
        self.guard += 1
        self._expect({}, self._patch("admin", self._admin()["admin"]["x-raftyard"]))
        state = fork(self._state())
        state.apply(state.applied_index + 1, 1, chosen)
        self.check_guard(state)

    # -- what is no release

    def restart(self) -> None:
        self._ask(r.RestartService(service=self.chance.choice(["shop_web", "shop_worker"])))

    def scale(self) -> None:
        for replicas in (self.shop.replicas + 1, self.shop.replicas):
            self._patch("web", {"replicas": replicas})

    def stop_and_start(self) -> None:
        self._ask(r.StopService(service="shop_worker"))
        self._ask(r.StartService(service="shop_worker"))

    def down_and_up(self) -> None:
        shop, (newest, failed) = self.shop, self.model.releases[-1]
        if failed or (shop.refuses_newer_schema and newest["migrate"].tag < max(shop.migrations)):
            return  # The same file would fail.
        services = {name: shop.services(build.tag, shop.flaws[build.tag])[name] for name, build in newest.items()}
        if newest["worker"].setting:
            services["worker"]["environment"] = {"SETTING": newest["worker"].setting}
        shop.sim.undeploy("shop", within="1m")
        assert shop.follow(shop.deploy(services | self._admin()))["state"] == "succeeded"
        shop.wait(7)

    def drain(self) -> None:
        """Move the replicas of a host to the others."""
        if len(self.shop.hosts) > 1:
            self.shop.sim.drain(f"node_{self.chance.randrange(3)}", for_="8s")
            self.shop.wait(15)

    def _admin(self) -> dict[str, Any]:
        domain = {"name": "admin.shop.localhost", "allow": f"10.0.0.{self.guard}"}
        return {"admin": {"image": "admin:1", "restart": "always", "x-raftyard": {"domains": [domain]}}}

    def _deploy(self, flaw: str, failing: tuple[str, ...]) -> dict[str, Any]:
        self.last += 1
        self.guard += 1
        print(f"release {self.last} {flaw}")
        self.model.release(dict.fromkeys(SERVICES, Build(self.last)), failing)
        return self.shop.deploy(self.shop.services(self.last, flaw) | self._admin())

    def _patch(self, service: str, patch: dict[str, Any]) -> dict[str, Any]:
        return self._ask(r.ChangeService(service=f"shop_{service}", body=patch, is_patch=True))

    def _ask(self, request: Any) -> dict[str, Any]:
        verdict = self.shop.follow(self.shop.sim.ask(request, "change"))
        assert verdict["state"] == "succeeded", verdict
        return verdict

    def _expect(self, changed: Stack, verdict: dict[str, Any]) -> None:
        self.model.release(changed)
        self.check_result(verdict)
        self.check_guard(self._state())

    def _state(self) -> Any:
        return self.shop.sim.inside.state()

    def _may_interrupt(self) -> bool:
        """Sometimes kill the leader's server for a moment, while the replicas continue."""
        if self.chance.random() >= 0.25:
            return False
        self.shop.wait(self.chance.choice([0, 0.5]))
        print("the leader is killed")
        self.shop.sim.break_part("leader", "server", for_="1s")
        self.shop.wait(1.5)
        return True

    # -- what must hold

    def check_verdict(self, verdict: dict[str, Any], flaw: str) -> None:
        """A release succeeds exactly if it is good, and then visitors get it. They never keep a bad one."""
        visited = self.shop.visit()
        assert verdict["state"] == ("failed" if flaw else "succeeded"), verdict
        assert not any(problem["kind"] == "requests-fail" for problem in verdict["problems"]), verdict
        if flaw in ("", "worker"):
            assert visited == {self.last}, f"visitors get {visited}"
        else:
            assert visited and self.last not in visited, f"visitors get {visited}"

    def check_only_canary_started(self, started: list[tuple[str, int]], flaw: str) -> None:
        """A release that fails its visitors gets no further than its canary, wherever they arrive."""
        assert flaw not in ("errors", "hangs") or started.count(("web", self.last)) == 1, started

    def check_visitors_are_relieved_first(self) -> None:
        """The first host that a rollback takes the release from is one with visitors."""
        shop = self.shop
        before = shop.hosts_serving(self.serving)
        for _ in range(200):
            if relieved := [host for host in before if host not in shop.hosts_serving(self.serving)]:
                break
            shop.wait(STEP_S)
        assert any(host in shop.visited for host in relieved) or not any(host in shop.visited for host in before)

    def check_outcomes(self, verdict: dict[str, Any]) -> None:
        """A failed release says truly which services have it, and which are broken."""
        shop, told = self.shop, {service["name"]: service["outcome"] for service in verdict["services"]}
        starts_before = len(shop.started)
        shop.wait(5)
        restarts = Counter(shop.started[starts_before:])
        new = f"runs release {verdict['release']['number']}"
        assert (told["shop_web"] == new) == (self.last in shop.running("web")), told
        assert (told["shop_worker"] == new) == (self.last in shop.running("worker")), told
        assert "is broken" not in told["shop_worker"] and not restarts["worker", self.last], told
        assert verdict["command"] == "raftyard rollback -p shop"

    def check_list(self) -> None:
        """The stack has the releases of the model, with their outcomes."""
        listed = {release["number"]: release["outcome"] == "worked" for release in self.shop.sim.releases("shop")}
        expected = {position + 1: not self.model.releases[position][1] for position in self.model.kept}
        assert listed == expected, (listed, expected)

    def check_targets(self) -> None:
        """The rollbacks of the stack and of web would go where the model says."""
        targets = {RollbackRequest("shop"): self.model.find_target(is_clean=self.is_clean)}
        if self.is_clean:
            targets[RollbackRequest(service="shop_web")] = self.model.find_service_target("web")
        for request, target in targets.items():
            try:
                chosen = _read_builds(self._state().choose_rollback(request).command.services)
            except Refused:
                chosen = None
            assert chosen == target, f"{request} goes to {chosen}, not to {target}"

    def check_guard(self, state: Any) -> None:
        """Whatever has been rolled back, the domain has the guard that was deployed last."""
        [domain] = state.service("shop_admin").spec.domains
        assert domain.allow == (f"10.0.0.{self.guard}",), domain

    def check_only_served_return(self, started: list[tuple[str, int]], target: Stack) -> None:
        """A rollback starts no replica and no job of another release."""
        others = [(service, tag) for service, tag in started if service in target and tag != target[service].tag]
        assert not others, f"the rollback to {target} has started {others}"

    def check_result(self, verdict: dict[str, Any]) -> None:
        """A rollback or an edit succeeds, and everybody gets what the model says."""
        expected = self.model.running
        assert verdict["state"] == "succeeded", verdict
        assert _read_builds(self._state().services()) == expected
        assert (self.shop.visit(), self.shop.running("worker")) == ({self.serving}, {expected["worker"].tag})


def _read_builds(services: Any) -> Stack:
    return {
        service.name.removeprefix("shop_"): Build(int(service.spec.image[5:]), int(service.spec.env.get("SETTING", 0)))
        for service in services
        if service.spec.image.startswith("shop:")
    }
