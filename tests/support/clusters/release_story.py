"""Random sequences of good, bad, overtaken and interrupted releases and rollbacks, judged by what visitors get."""

from __future__ import annotations

from collections import Counter
from random import Random
from typing import Any

from released_shop import FLAWS, HABITS, STEP_S, ReleasedShop, released_shop

STEPS = 7


class ReleaseStory:
    """Remembers what its user knows: which releases have succeeded, and to which one a rollback has to return."""

    shop: ReleasedShop

    def __init__(self, seed: int) -> None:
        self.seed, self.chance = seed, Random(seed)
        self.last = self.serving = 1
        self.succeeded = {1}
        self.undoes_to: int | None = None
        """The release before the one that serves, if the last change has succeeded."""

    def tell(self) -> None:
        hosts, replicas = self.chance.choice([(1, 1), (1, 2), (3, 1), (3, 3)])
        with released_shop(hosts, replicas, self.seed) as self.shop:
            shop = self.shop
            shop.visited = self.chance.choice([shop.hosts, [self.chance.choice(shop.hosts)]])
            shop.refuses_newer_schema = self.chance.random() < 0.5
            shop.habit = self.chance.choice(HABITS)
            visitors = f"{len(shop.visited)} visited {shop.habit}"
            print(f"RAFTYARD_SEED={self.seed}: {hosts} hosts, {replicas} replicas, {visitors}")
            assert shop.release(1)["state"] == "succeeded"
            shop.wait(7)
            self.release()
            for _ in range(STEPS):
                self.chance.choice([self.release, self.release, self.overtake, self.roll_back, self.roll_back])()

    # -- what the user does

    def release(self) -> None:
        flaw = self.chance.choice(["", "", "", *FLAWS])
        first_task, changed = self.shop.next_task(), self._deploy(flaw)
        is_interrupted = self._may_interrupt()
        verdict = self.shop.follow(changed)
        self.check_verdict(verdict, flaw)
        if verdict["state"] == "succeeded":
            self.undoes_to, self.serving = self.serving, self.last
            self.succeeded.add(self.last)
        else:
            self.undoes_to = self.serving
            if not is_interrupted:
                self.check_only_canary_started(self.shop.started_since(first_task), flaw)
                self.check_outcomes(verdict)

    def overtake(self) -> None:
        """Begin a release, and replace it before it can have succeeded."""
        self._deploy(self.chance.choice([*FLAWS]))
        self.shop.wait(self.chance.choice([0.25, 1, 2.5]))
        self.undoes_to = self.serving
        self.chance.choice([self.release, self.roll_back])()

    def roll_back(self) -> None:
        shop, expected = self.shop, self.undoes_to
        assert expected is not None
        has_failed = self.undoes_to == self.serving
        print(f"roll back to {expected}")
        first_task, changed = shop.next_task(), shop.begin_rollback()
        shop.wait(0.75)
        if not has_failed and self.chance.random() < 0.4:
            print("again, while it is pending")
            changed = shop.begin_rollback()
        if not self._may_interrupt() and not has_failed and shop.replicas > 1:
            self.check_visitors_are_relieved_first()
        verdict = shop.follow(changed)
        self.check_only_served_return(shop.started_since(first_task), expected)
        self.check_rollback(verdict, expected)
        self.undoes_to, self.serving = self.serving, expected

    def _deploy(self, flaw: str) -> dict[str, Any]:
        self.last += 1
        print(f"release {self.last} {flaw}")
        return self.shop.deploy(self.shop.services(self.last, flaw))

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
        assert ("new version" in told["shop_web"]) == (self.last in shop.running("web")), told
        assert ("new version" in told["shop_worker"]) == (self.last in shop.running("worker")), told
        assert "is broken" not in told["shop_worker"] and not restarts["worker", self.last], told
        assert verdict["command"] == "raftyard rollback -p shop"

    def check_only_served_return(self, started: list[tuple[str, int]], expected: int) -> None:
        """A rollback starts no replica and no job of a release that has not succeeded."""
        others = [(service, release) for service, release in started if release not in self.succeeded]
        assert not others, f"the rollback to {expected} has started {others}"

    def check_rollback(self, verdict: dict[str, Any], expected: int) -> None:
        """A rollback succeeds, and everybody gets the release that served before."""
        assert verdict["state"] == "succeeded", verdict
        assert (self.shop.visit(), self.shop.running("worker")) == ({expected}, {expected})
