"""The leader's facts about drained nodes, from which the front door decides whether their machines can be rebooted."""

from collections.abc import Iterable, Iterator
from itertools import islice

from ...messages import Question
from ...responses import DrainedMember
from ...rollouts.drain_facts import (
    MAX_NEIGHBOURS,
    DisplacedService,
    DrainProgress,
    DrainsFacts,
    ServiceOnNode,
)
from ...state.machine import ClusterState
from ...state.specs.taken_over import why_stays
from ...state.values.records import NodeRecord
from ...state.views import service_status
from .copies import count_staying_replicas, list_drained_copies
from .kinds import QuestionKind, Source
from .standbys import database_condition, drained_members


def _describe_drains(source: Source, question: Question) -> DrainsFacts:
    """Describe the drains of the nodes in `names`, or else of all draining nodes."""
    state, table = source.state, source.state.node_table()
    draining = state.draining()
    records = {name: state.node(name) for name in question.names or draining}
    return {
        "nodes": {name: None if node is None else _gather_facts(source, node) for name, node in records.items()},
        "draining": list(draining),
        "silent": [
            node.name
            for node in table.among(table.is_present & ~table.ready)
            if node.status == "down" and node.health != "broken"
        ],
    }


def _gather_facts(source: Source, node: NodeRecord) -> DrainProgress:
    state, table = source.state, source.state.node_table()
    engine = table.engine_of(node.number)
    stays = list(count_staying_replicas(state, source.loop, node.name))
    moves = state.volume_table().moving.moves.values()
    neighbours = (other.name for other in table.with_engine(engine) if other != node and state.load_of(other.name))
    return {
        "is_draining": node.availability == "drain",
        "is_down": node.status == "down",
        "is_broken": node.health == "broken",
        "moves_volumes": node.moves_volumes,
        "services": list(_list_services_on(state, node)),
        "displaced": list(_list_displaced(source, node)),
        "stays": stays,
        "members": _list_members(source, node, stays),
        "failed_moves": [
            (move.named_volumes[0], move.problem) for move in moves if move.problem and move.source == engine
        ],
        "neighbours": list(islice(neighbours, MAX_NEIGHBOURS)),
        "copied": list_drained_copies(state, source.loop, node.name),
        "taken_over": explain_taken_over(state, stays),
    }


def explain_taken_over(state: ClusterState, services: Iterable[str]) -> dict[str, str]:
    """For each of these services that stays with Docker's networks or ports, say why."""
    return {name: why for name in services if (why := why_stays(state.service_table().known(name).spec))}


def _list_members(source: Source, node: NodeRecord, stays: list[str]) -> list[DrainedMember]:
    """List the members of databases on a draining node. Until a new leader has examined the databases, they are listed
    as waiting, so that they are not mistaken for services that stay with their data."""
    state, members = source.state, drained_members(source.state, source.loop, node.name)
    for name in stays:
        if name in state.database_table() and database_condition(state, source.loop, name) is None:
            members.append({"service": name, "role": "standby", "waiting": f"the state of {name} is not known yet"})
    return members


def _list_services_on(state: ClusterState, node: NodeRecord) -> Iterator[ServiceOnNode]:
    tasks = state.tasks_on(node.name)
    desired = tasks.desired().per_service()
    for number, count in tasks.per_service().items():
        service, staying = state.service_table().all[number], desired.get(number, 0)
        yield {"name": service.name, "tasks": count, "desired": staying, "is_global": service.spec.is_global}


def _list_displaced(source: Source, node: NodeRecord) -> Iterator[DisplacedService]:
    for name, ran_before in node.displaced:
        if (record := source.state.service(name)) is not None:
            status = service_status(source.state, record, source.cluster, source.now_ms)
            yield {
                "name": name,
                "ran_before": ran_before,
                "running": status["running"],
                "completed": record.completed,
                "replicas": record.replicas,
                "reason": status.get("reason", ""),
            }


DRAINS = QuestionKind("drains", _describe_drains)
