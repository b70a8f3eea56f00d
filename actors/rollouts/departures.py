"""Extends the verdict on a release with the services that were removed from the stack, and what happens to them."""

from collections.abc import Mapping, Sequence
from shlex import quote

from ..errors import command_line
from ..problems.words import some
from ..responses import ProblemView, RolloutView, ServiceRollout
from ..state.releases.departure_choice import MAX_RETRY_MS, Candidate
from ..state.services.running_jobs import describe_run
from ..state.values.departures import Obstacle
from .facts import DepartureFacts, RolloutFacts

MAX_OUTPUT_LINES = 10
MAX_RETURN_S = MAX_RETRY_MS / 1_000 + 5
"""How long after a deployment a stopped service may still be restarted. Until then, a failure is not final."""
_RESOURCES = {
    "data": "its data in {name}",
    "port": "its port {name}",
    "name": "its name {name}",
    "address": "its address {name}",
    "subnet": "its subnet {name}",
    "device": "its device {name}",
    "room": "its room",
}
AT_ONCE = "is removed at once"
UNTIL_SUCCESSOR = "keeps running until the added services can start"
_AFTER_RUN = "is running, and is removed once it has finished"

Services = Mapping[str, RolloutFacts | None]


def describe_candidate(candidate: Candidate) -> str:
    """Describe what a plan does to a listening service that the stack no longer has. The text follows its name."""
    if candidate.is_running_job:
        return _AFTER_RUN
    obstacles = candidate.leaver.obstacles
    if not obstacles:
        handover = "; its clients move once its successor is ready" if candidate.has_heirs else ""
        outdated = [*candidate.leaver.outdated]
        restart = f", and {describe_restart(outdated)}" if outdated else ""
        return f"keeps running until the release has worked{restart}{handover}"
    unless = ", unless its data has been opened" if any(need.resource == "data" for need in obstacles) else ""
    if not all(obstacle.is_new for obstacle in obstacles):
        return f"stops first, because {_describe_obstacle(obstacles[0])}; it returns if that is rolled back{unless}"
    return f"stops first, because {_describe_obstacle(obstacles[0])}; it returns if the release fails{unless}"


def describe_restart(outdated: Sequence[str]) -> str:
    """Say which restart a leaving service waits for. The text follows `until`."""
    has, its = ("has", "its") if len(outdated) == 1 else ("have", "their")
    return f"{some(outdated, 'service')} {has} restarted with {its} edited settings"


def _describe_obstacle(obstacle: Obstacle) -> str:
    if obstacle.resource == "port" and not obstacle.name:
        return f"{obstacle.successor} may need its ports in the host's network"
    return f"{obstacle.successor} needs {_RESOURCES[obstacle.resource].format(name=obstacle.name)}"


def list_departures(services: Services) -> list[DepartureFacts]:
    return [departure for facts in services.values() if facts for departure in facts.get("departures", ())]


def fail_displaced(verdicts: list[ServiceRollout], services: Services) -> None:
    """Mark new services as failed if they were stopped so that their predecessors could run again.

    They have no replicas, and would otherwise seem to have succeeded."""
    by_name = {verdict["name"]: verdict for verdict in verdicts}
    for departure in list_departures(services):
        for name, failure in departure["displaced"].items():
            facts = services.get(name)
            if facts is not None and facts["service"].get("is_stopped"):
                problem = _describe_displacement(name, departure["name"], failure)
                by_name[name].update({"state": "failed", "cause": "displaced", "problem": problem})


def _describe_displacement(name: str, leaver: str, failure: str) -> ProblemView:
    how, *output = failure.split("\n")
    problem: ProblemView = {
        "kind": "displaced",
        "severity": "error",
        "sentence": f"{name} has failed: {how.rstrip('.')}." if how else f"The release of {name} has failed.",
        "reason": f"It was stopped, so that {leaver} can run again.",
        "command": "",
        "service": name,
    }
    if output:
        problem["output"] = "\n".join(output[-MAX_OUTPUT_LINES:])
    return problem


def with_departures(view: RolloutView, services: Services, max_monitor_s: float | None) -> RolloutView:
    """Keep a verdict open while removed services are about to be deleted or restarted, and list those services."""
    departures = list_departures(services)
    has_failed = view["state"] == "failed"
    leaving = {departure["name"]: _describe_departure(departure, has_failed) for departure in departures}
    if has_failed:
        removed = [name for facts in services.values() if facts for name in facts.get("removed", ())]
        leaving |= dict.fromkeys(removed, "was removed, and only returns with a rollback")
        if any(map(_is_returning, departures)):
            view["is_final"] = False
    due = [departure["name"] for departure in departures if departure["is_due"]]
    if view["state"] == "succeeded" and due and max_monitor_s != 0:
        message = f"monitoring the release before {some(due, 'service')} {'is' if len(due) == 1 else 'are'} removed"
        view.update({"state": "in-progress", "is_final": False, "message": message})
    for job in [departure["name"] for departure in departures if departure.get("is_job")]:
        _wait_for_run(view, job)
    if leaving:
        view["leaving"] = leaving
    return view


def _wait_for_run(view: RolloutView, job: str) -> None:
    """Keep a change in progress while a job that it removes is finishing, and give that job its own line."""
    if view["state"] == "failed":
        return
    progress = f"waiting for {describe_run(job, 'remove')}"
    command = f"raftyard service remove {quote(job)}"
    view["services"].append({"name": job, "state": "in-progress", "progress": progress, "ending_command": command})
    view.update({"state": "in-progress", "is_final": False, "message": view["message"] or progress})


def _is_returning(departure: DepartureFacts) -> bool:
    if departure["phase"] == "returned":
        return not (departure["is_running"] or departure["has_crashed"])
    return departure["is_changing"] or (departure["may_return"] and departure["age_s"] < MAX_RETURN_S)


def _describe_departure(departure: DepartureFacts, has_failed: bool) -> str:
    if departure.get("is_job"):
        return f"{_AFTER_RUN} (to end it now: raftyard service remove {quote(departure['name'])})"
    if departure["opened_by"] and departure["phase"] == "stopped":
        return f"stays stopped, because {departure['opened_by']} has opened its data"
    if departure["phase"] == "stopped":
        for_whom = f" for {some(departure['successors'], 'service')}" if departure["successors"] else ""
        return f"was stopped{for_whom}, and is removed once a release has worked"
    if not departure["is_running"]:
        return "is not running, and is removed once a release has worked"
    if (outdated := departure.get("outdated")) and not has_failed:
        command = command_line("restart", *outdated)
        return f"still runs, until {describe_restart(outdated)} (to remove it: {command})"
    runs = "runs again" if departure["phase"] == "returned" else "still runs"
    return f"{runs}, until a release without it has worked"
