"""Judges a change in the client, by the server's rules, from what the services show. Needed up to release 0.1.0."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Literal

from raftyard.actors.errors import UnknownService
from raftyard.actors.responses import ChangedService, ProblemView, RolloutView
from raftyard.actors.rollouts.facts import RolloutFacts
from raftyard.actors.rollouts.verdicts import Rollout

from ..http_client import HttpClient, TooOld


class OlderRollout:
    """Follows one change, and remembers for how long its problems have lasted."""

    def __init__(self, client: HttpClient) -> None:
        self._client = client
        self._rollout = Rollout(time.monotonic())

    def judge(self, services: Sequence[ChangedService], max_monitor_s: float | None) -> RolloutView:
        """Return the current verdict. Raises RaftyardError."""
        facts = {service["name"]: self._read_facts(service) for service in services}
        return self._rollout.judge(facts, self._read_problems(), time.monotonic(), max_monitor_s)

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
        fate: Literal["current", "rolled-back", "overtaken"] = "current"
        if is_rolled_back:
            fate = "rolled-back"
        elif is_overtaken:
            fate = "overtaken"
        return {
            "service": service | {"running": len(ages_s)},
            "fate": fate,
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
        except TooOld:
            return []
