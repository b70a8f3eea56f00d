"""Says what each service runs after a change has failed."""

from ..problems.kinds import kind_of
from ..responses import ServiceRollout
from .facts import RolloutFacts, Versions
from .progress import JOBS, SUSPENDED, is_suspended

_NOT_BROKEN = ("paused", "overtaken", "unreachable")
"""The causes that do not mean that the replicas are broken."""


def describe_outcome(facts: RolloutFacts, verdict: ServiceRollout) -> str:
    """Describe the state of a service in words that follow its name: `still runs release 2`."""
    service, versions = facts["service"], facts["versions"]
    current, is_new = _name_versions([versions["current"]], versions), versions["current"] in versions["new"]
    is_blamed = "problem" in verdict and not kind_of(verdict["problem"]).spares_replicas
    has_failed = is_blamed and verdict["cause"] not in _NOT_BROKEN
    if service["mode"] == "cron":
        if is_suspended(service):
            return f"is {SUSPENDED}"
        if verdict["state"] == "succeeded" or not facts.get("is_held"):
            return f"runs {current} on schedule"
        return f"keeps its schedule, but {current} waits for another service"
    has_completed = 0 < service["replicas"] <= service["completed"]
    if service["mode"] in JOBS or (has_completed and verdict["state"] == "succeeded"):
        if not service["replicas"]:
            return f"has no replicas, so it has not run with {current}"
        if has_completed:
            return f"ran with {current}" + (", and is not undone" if is_new else "")
        has_failed |= facts.get("has_failed_in_rollback", False)
        return f"has {'failed' if has_failed else 'not completed'} with {current}"
    if verdict.get("cause") == "displaced":
        return f"is stopped with {current}"
    running = versions["running"]
    is_old = set(running).isdisjoint(versions["new"])
    is_intact = service["running"] >= service["replicas"] and is_old
    if has_failed and (not is_intact or verdict["cause"] == "stuck"):
        others = [version for version in running if version != versions["current"]]
        also = f", and also runs {_name_versions(others, versions)}" if others else ""
        return f"is {'broken' if running else 'DOWN'} with {current}{also}"
    runs = f"runs {_name_versions(running, versions)}" if running else "is not running"
    if not running and facts.get("is_returning"):
        runs = "is starting with its previous version"
    if verdict["state"] == "in-progress":
        return f"{runs}, and {'waits for another service' if facts.get('is_held') else 'is not ready yet'}"
    if not (running and is_old):
        return runs
    was_replaced = verdict.get("cause") == "rolled-back" and facts["stable_s"] < facts.get("update_age_s", 0)
    return f"{runs} again" if was_replaced else f"still {runs}"


def _name_versions(numbers: list[int], versions: Versions) -> str:
    """Name versions by their releases, if they have any."""
    releases = dict(versions.get("releases", ()))

    def name(version: int) -> str:
        if releases.get(version):
            return f"release {releases[version]}"
        return f"the new version {version}" if version in versions["new"] else f"version {version}"

    return " and ".join(dict.fromkeys(map(name, numbers)))
