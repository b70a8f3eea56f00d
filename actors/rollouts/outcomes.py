"""Says what each service runs after a change has failed."""

from __future__ import annotations

from ..responses import ServiceRollout
from .facts import RolloutFacts, Versions
from .progress import JOBS

_NOT_BROKEN = ("paused", "overtaken", "unreachable")
"""These causes say nothing about the replicas."""


def describe_outcome(facts: RolloutFacts, verdict: ServiceRollout) -> str:
    """Describe the state of a service in words that follow its name: `runs the new version 4`."""
    service, versions = facts["service"], facts["versions"]
    current = _name_version(versions["current"], versions)
    has_failed = verdict["state"] == "failed" and verdict["cause"] not in _NOT_BROKEN
    if service["mode"] == "cron":
        return f"runs {current} on schedule"
    if service["mode"] in JOBS:
        if service["completed"] >= service["replicas"]:
            return f"has completed with {current}"
        has_failed |= facts.get("has_failed_in_rollback", False)
        return f"has {'failed' if has_failed else 'not completed'} with {current}"
    running = versions["running"]
    is_intact = service["running"] >= service["replicas"] and set(running).isdisjoint(versions["new"])
    if has_failed and (not is_intact or verdict["cause"] == "stuck"):
        others = [version for version in running if version != versions["current"]]
        return f"is broken with {current}" + (f", and also runs {_list_versions(others, versions)}" if others else "")
    runs = f"runs {_list_versions(running, versions)}" if running else "is not running"
    if verdict["state"] == "in-progress":
        return f"{runs}, and {'waits for another service' if facts.get('is_held') else 'is not ready yet'}"
    return runs


def _list_versions(running: list[int], versions: Versions) -> str:
    return " and ".join([_name_version(version, versions) for version in running])


def _name_version(version: int, versions: Versions) -> str:
    return f"the new version {version}" if version in versions["new"] else f"version {version}"
