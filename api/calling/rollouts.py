"""Asks a server whether a change has succeeded. For servers that are too old to say, the same rules run here."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, cast

from raftyard.actors.errors import Conflict, NotFound, RaftyardError, UnknownCluster, UnknownService

from .http_client import HttpClient, Rejected

if TYPE_CHECKING:
    from raftyard.actors.responses import ChangedService, ProblemView, RolloutView
    from raftyard.actors.rollouts.facts import RolloutFacts
    from raftyard.actors.rollouts.verdicts import Rollout


class RolloutReader:
    """Reads the verdict on one change."""

    def __init__(self, client: HttpClient, services: Sequence[ChangedService]) -> None:
        self._client, self.services = client, services
        self._local: Rollout | None = None

    def read(self, max_monitor_s: float | None = None) -> RolloutView:
        """Return the current verdict. Raises RaftyardError."""
        if self._local is None:
            path = f"clusters/{self._client.cluster}/rollout"
            body = {"services": self.services, "max_monitor_s": max_monitor_s}
            try:
                return cast("RolloutView", self._client.ask_server("POST", path, body))
            except RaftyardError as error:
                if not is_too_old(error):
                    raise
            from raftyard.actors.rollouts.verdicts import Rollout

            self._local = Rollout(time.monotonic())
        facts = {service["name"]: self._read_facts(service) for service in self.services}
        return self._local.judge(facts, self._read_problems(), time.monotonic(), max_monitor_s)

    def _read_facts(self, changed: ChangedService) -> RolloutFacts | None:
        try:
            service = self._client.ask("GET", f"services/{changed['name']}")
            tasks = self._client.all(f"services/{changed['name']}/tasks")["results"]
        except UnknownService:
            return None
        is_changed = service["version"] != changed["version"]
        is_rolled_back = is_changed and service.get("update", {}).get("state", "").startswith("rollback")
        specs = [old["spec"] for old in service.get("earlier", ()) if old["version"] == changed["version"]]
        is_overtaken = any(spec | {"replicas": 0} != service["spec"] | {"replicas": 0} for spec in specs)
        ages_s = [task["age_s"] for task in tasks if task["state"] == task["desired"] == "RUNNING"]
        has_crashed = any(past["version"] >= changed["version"] for past in service.get("history", ()))
        return {
            "service": service | {"running": len(ages_s)},
            "fate": "rolled-back" if is_rolled_back else "overtaken" if is_overtaken else "current",
            "began_update": False,
            "age_s": 0.0,
            "pulling": sum(task["state"] == "PREPARING" for task in tasks),
            "stable_s": (min if has_crashed else max)(ages_s, default=0.0),
            "has_crashed": has_crashed,
            "member_ages_s": [(task["id"], task["age_s"]) for task in tasks if "role" in task],
        }

    def _read_problems(self) -> list[ProblemView]:
        try:
            return list(self._client.ask("GET", "health")["problems"])
        except RaftyardError as error:
            if not is_too_old(error):
                raise
            return []


def read_removal(client: HttpClient, paths: Sequence[str]) -> RolloutView:
    """Return the verdict on the first of these removals that has not succeeded. Each path is `services/NAME` or
    `stacks/NAME`. For older servers, a removal is done once it is accepted."""
    try:
        for path in paths:
            verdict = cast("RolloutView", client.ask_server("GET", f"clusters/{client.cluster}/{path}/removal"))
            if verdict["state"] != "succeeded":
                return verdict
    except RaftyardError as error:
        if not is_too_old(error):
            raise
    return {"state": "succeeded", "is_final": True, "message": "", "services": [], "problems": []}


def is_too_old(error: RaftyardError) -> bool:
    """Check whether the server lacks a route, or its leader does not know the question."""
    if isinstance(error, Rejected):
        return error.status == 404
    return isinstance(error, NotFound | Conflict) and not isinstance(error, UnknownCluster)
