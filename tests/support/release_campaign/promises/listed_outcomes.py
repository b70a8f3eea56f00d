"""The list of releases is true, and does not change its mind about a failure."""

from typing import Any

from raftyard.actors.errors import NotFound
from raftyard.actors.requests import DescribeReleases

from ..changes import OperatorChange
from ..roles import CRON, JOBS, STACK, role_of
from ..world import ShopWorld
from .promise import PromiseChecker

_AGREEING = {"succeeded": ("worked", "untested"), "failed": ("failed", "crashing"), "in-progress": ("in-progress",)}


class OutcomesAreTrue(PromiseChecker):
    """A release has only `worked` if all that it has changed has been ready, or has completed. A failure is final once
    a newer release exists. The verdict on a deployment agrees with the outcome of the release that it has made.

    Exceptions:
    - Cron services, and the services that the list calls `untested`, need not have run.
    - The jobs of a rollback may have failed.
    - While a deployment waits for the next attempt of a replica that has failed, its release is listed as failed.
    - A verdict leaves out the services that `up SERVICE` does not name, or that the operator has stopped meanwhile.
    - A database's first version counts once it has been replaced, even if it has never listened.
    """

    name = "outcomes are true"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._failed: set[int] = set()
        self._stopped_s = -1.0

    def note_change(self, change: OperatorChange) -> None:
        if change.verb == "stop":
            self._stopped_s = change.began_s
        if change.ends_cluster:
            self._failed = set()

    def note_verdict(self, change: OperatorChange) -> None:
        verdict = change.verdict
        if change.verb != "deploy" or verdict is None or "release" not in verdict:
            return
        if any(service.get("cause") in ("overtaken", "removed", "paused") for service in verdict["services"]):
            return  # The operator has interfered, so the verdict says nothing about the release.
        judged = {service["name"] for service in verdict["services"]}
        is_whole = judged.issuperset(_list_staying(verdict["release"]["changes"])) and self._stopped_s < change.began_s
        if verdict["state"] == "succeeded" and not is_whole:
            return
        number, state = verdict["release"]["number"], verdict["state"]
        releases = self.world.ask(DescribeReleases(stack=STACK))["results"]
        outcome = next(release["outcome"] for release in releases if release["number"] == number)
        if state == "in-progress" and "last exit" in verdict["message"] and outcome in _AGREEING["failed"]:
            return
        self.require(outcome in _AGREEING[state], f"the deployment is {state}, but release {number} is {outcome}")

    def note_rest(self) -> None:
        try:
            releases = self.world.ask(DescribeReleases(stack=STACK))["results"]
        except NotFound:
            return
        for release in releases:
            number, outcome = release["number"], release["outcome"]
            is_failure = outcome in ("failed", "crashing")
            self.require(is_failure or number not in self._failed, f"release {number} has become {outcome}")
            if outcome == "worked":
                self._check_success(release)
        self._failed |= {release["number"] for release in releases[1:] if release["outcome"] == "failed"}

    def _check_success(self, release: dict[str, Any]) -> None:
        for service, exact_image in release["images"].items():
            role, image = role_of(service), exact_image.partition("@")[0]
            if service not in release["changes"] or service in release.get("untested", ()):
                continue
            if role == "db" and release["changes"][service] == "added":
                continue
            if role == CRON or (role in JOBS and "restores" in release):
                continue
            condition = "completed" if role in JOBS else "healthy"
            has_worked = any(run.has_met(condition, self.world.now_s) for run in self.world.list_runs(service, image))
            self.require(has_worked, f"release {release['number']} has worked, but {service} ({image}) never has")


def _list_staying(changes: dict[str, str]) -> list[str]:
    return [name for name, change in changes.items() if change != "removed"]
