"""The leader's facts about removed services, from which the front door decides whether their removal is done."""

from __future__ import annotations

from collections.abc import Sequence

from ...messages import Question
from ...rollouts.removals import Ending, RemovalFacts
from ...state.machine import ClusterState
from .kinds import QuestionKind, Source


def _describe_removal(source: Source, question: Question) -> list[RemovalFacts]:
    """Describe what is left of the services with these `names`, or of those of the stack with this `name`. A removed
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


REMOVAL = QuestionKind("removal", _describe_removal)
