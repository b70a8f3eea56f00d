"""The leader's answers about nodes."""

from ... import responses
from ...messages import Question
from ...state.tables import gpus
from ...state.values.needs import Needs
from ...state.values.records import NodeRecord
from ..nodes.removal_requests import Objection
from .conditions import add_health
from .copies import count_staying_replicas
from .drains import explain_taken_over
from .kinds import Page, QuestionKind, Source, Value, select_page
from .standbys import drained_members


def _list_nodes(source: Source, question: Question) -> Page[Value]:
    """Describe each node briefly, for clusters of thousands."""

    def show(node: NodeRecord) -> Value:
        return {
            "id": node.name,
            "address": source.address(node.name),
            "status": node.status,
            **({} if node.health == "healthy" else {"health": node.health}),
            "availability": node.availability,
            "capacity": node.capacity,
            "load": source.state.load_of(node.name),
        }

    return select_page(source.state.nodes(), question, show)


def _describe_node(source: Source, question: Question) -> responses.NodeFacts | None:
    node = source.state.node(question.name or "")
    if node is None:
        return None
    facts = _gather_node_facts(source, node)
    add_health(facts, source.loop, [node])
    if "drain" in facts and (members := drained_members(source.state, source.loop, node.name)):
        facts["drain"]["databases"] = members
        facts["drain"]["replicas_left"] += sum(bool(member["waiting"]) for member in members)
    used = {} if source.loop is None else source.loop.controllers.usage.of_node(node.name)
    if used:
        facts["usage"] = used
    return facts


def _gather_node_facts(source: Source, node: NodeRecord) -> responses.NodeFacts:
    """Gather the settings and resources of a node, and what is in use."""
    state, now_ms = source.state, source.now_ms
    taken = state.node_table().taken(node.number)
    held = dict(gpus.held(Needs(more=tuple(taken.items()))))
    taken = {name: units for name, units in taken.items() if not name.startswith(gpus.DEVICE)}
    total = node.resources.get(gpus.GPUS, 0)
    facts: responses.NodeFacts = {
        "id": node.name,
        "availability": node.availability,
        "status": node.status,
        "labels": dict(node.labels),
        "resources": dict(node.resources),
        "platform": {"os": node.platform[0], "arch": node.platform[1]},
        "taken": taken,
    }
    if node.runtimes:
        facts["runtimes"] = list(node.runtimes)
    if total:
        facts["gpus"] = {
            "model": node.gpu_model,
            "taken_milli": [held.get(device, 0) for device in range(gpus.devices_of(total))],
        }
    if node.availability == "drain":
        # The leader's next round sets the time. Until then, the full time remains.
        deadline = node.drain_deadline_s
        if node.drain_ms is not None:
            deadline = max(0, node.drain_ms - now_ms) / 1_000
        stays = count_staying_replicas(state, source.loop, node.name)
        running = len(state.tasks_on(node.name).desired())
        facts["drain"] = {
            "max_parallel": node.drain_parallel,
            "deadline_in_s": deadline,
            "replicas_left": running - sum(stays.values()),
            "stays": list(stays),
            "moves_volumes": node.moves_volumes,
        }
        if taken_over := explain_taken_over(state, stays):
            facts["drain"]["taken_over"] = taken_over
    return facts


NODES = QuestionKind("nodes", _list_nodes)
NODE = QuestionKind("node", _describe_node)
OBJECTION = QuestionKind[Objection | None]("objection")
"""Whether the nodes with these `names` may be removed. Answered after a roll call."""
