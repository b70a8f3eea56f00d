"""The leader's answers about removals: whether one is done, and which services wait for a release first."""

from collections.abc import Sequence
from typing import NotRequired, TypedDict

import msgspec

from ...messages import Question
from ...rollouts.departures import describe_candidate
from ...rollouts.facts import DepartureFacts, RolloutFacts
from ...rollouts.guards import guard_digests
from ...rollouts.removals import Ending, RemovalFacts
from ...scheduling.preview.plan_requests import StackPlanRequest
from ...state.machine import ClusterState
from ...state.releases.departure_choice import Candidate
from ...state.tables.services import Service
from ...state.values.releases import REMOVED
from .kinds import QuestionKind, Source


def _describe_removal(source: Source, question: Question) -> list[RemovalFacts]:
    """Describe what is left of the services with these `names`, or of the stack with this `name`. A removed
    service exists until its last task has ended, so several can have the same name."""
    table = source.state.service_table()
    numbers: dict[tuple[str, str], list[int]] = {}
    for service in table.all.values():
        if service.name in question.names or service.stack == question.name:
            numbers.setdefault((service.name, service.stack), []).append(service.number)
    return [
        {
            "name": name,
            "stack": stack,
            "exists": not all(table.all[number].is_removed for number in own),
            "ending": count_ending(source.state, own),
        }
        for (name, stack), own in numbers.items()
    ]


def count_ending(state: ClusterState, services: Sequence[int]) -> Ending:
    """Count the tasks of the services with these numbers. On a node that is down, only real replicas could run."""
    nodes, tasks = state.node_table(), state.tasks_of_numbers(services)
    down = tasks.on(nodes.is_real & ~nodes.ready).node_numbers()
    return {"stopping": len(tasks.on(nodes.ready)), "down_nodes": [nodes.records[number].name for number in down]}


class LeaverChoice(TypedDict):
    """A `Candidate`, with its `Leaver` in JSON, and what a plan says about it."""

    name: str
    leaver: str
    seems_to_listen: bool
    has_ports: bool
    sentence: str
    as_worker: NotRequired[str]
    """The `Leaver` in JSON if it does not listen, and is kept all the same."""
    refused_for: NotRequired[list[str]]
    """The outdated services because of which the deployment is refused, if this one listens."""


def _choose_leavers(source: Source, question: Question) -> list[LeaverChoice]:
    deployment = question.of
    if not isinstance(deployment, StackPlanRequest):
        return []
    outdated = None if deployment.outdated is None else [f"{deployment.name}_{name}" for name in deployment.outdated]
    candidates = source.state.choose_leavers(deployment.name, dict(deployment.services), deployment.keeps, outdated)
    return [_describe_choice(candidate) for candidate in candidates]


def _describe_choice(candidate: Candidate) -> LeaverChoice:
    choice: LeaverChoice = {
        "name": candidate.leaver.name,
        "leaver": msgspec.json.encode(candidate.leaver).decode(),
        "seems_to_listen": candidate.seems_to_listen,
        "has_ports": candidate.has_ports or candidate.is_running_job,  # No host has to look at its ports.
        "sentence": describe_candidate(candidate),
    }
    if candidate.as_worker is not None:
        choice["as_worker"] = msgspec.json.encode(candidate.as_worker).decode()
    if candidate.is_refused:
        choice["refused_for"] = [*candidate.leaver.outdated]
    return choice


def add_departures(source: Source, services: dict[str, RolloutFacts | None]) -> None:
    """Describe what has become of the services that have left a stack, and add that to the facts of one of the stack's
    remaining services."""
    state, table = source.state, source.state.service_table()
    known = [facts for facts in services.values() if facts is not None]
    for facts in known:
        if "release" in facts and (release := state.newest_release(facts["service"]["stack"])) is not None:
            gone = [name for name, fields in release.changes.items() if fields == REMOVED and not table.find(name)]
            facts["removed"] = [name for name in gone if not state.was_step(name)]
    leavers = table.leavers()
    for leaver in leavers:
        members = [facts for facts in known if facts["service"].get("stack") == leaver.stack]
        if members and leaver.name not in services:
            members[0].setdefault("departures", []).append(_describe_departure(source, leaver))
    if leavers:
        # A successor has no guards to wait for until it has the domain.
        digests = guard_digests(state.domains.sites())
        for facts in known:
            facts.pop("guards", None)
            if digest := digests.get(facts["service"]["name"]):
                facts["guards"] = digest


def _describe_departure(source: Source, leaver: Service) -> DepartureFacts:
    state, departure = source.state, leaver.departure
    assert departure is not None
    judgement = state.judge_departure(leaver, source.now_ms)
    outdated = state.list_outdated(departure)
    return {
        "name": leaver.name,
        "phase": departure.phase,
        "is_running": bool(state.running_count(leaver.name)),
        "has_crashed": any(past.at_ms >= departure.since_ms for past in state.history(leaver.name, 1)),
        "is_due": judgement == "monitoring" or (judgement == "worked" and not outdated),
        "is_changing": state.choose_departure_step(leaver, source.now_ms) != departure,
        "may_return": state.may_return(leaver),
        "age_s": (source.now_ms - departure.since_ms) / 1_000,
        "opened_by": departure.opened_by,
        "successors": [*dict.fromkeys([obstacle.successor for obstacle in departure.obstacles])],
        "displaced": departure.displaced,
        "is_job": leaver.spec.is_job,
        "outdated": outdated,
    }


LEAVERS = QuestionKind("leavers", _choose_leavers)
REMOVAL = QuestionKind("removal", _describe_removal)
