"""The leader's answer about machines: what runs on each, and what its loss would stop."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from functools import partial
from typing import TypedDict

from ...messages import Question
from ...responses import MachineFacts, MachineLoss
from ...standbys.view import Condition
from ...state.machine import ClusterState
from ...state.tables.node_filters import places_left
from ...state.values.needs import needs_of
from ...state.values.records import NodeRecord, ServiceRecord
from .kinds import QuestionKind, Source
from .standbys import conditions, drained_members


class KnownMachine(TypedDict):
    """Nodes that share an engine. Hosts exchange this, so fields are only added."""

    engine: str
    nodes: list[str]
    is_ready: bool
    facts: MachineFacts


def _machines(source: Source, _: Question) -> list[KnownMachine]:
    state, table = source.state, source.state.node_table()
    groups: dict[str, list[NodeRecord]] = {}
    for node in state.nodes():
        groups.setdefault(table.engine_of(node.number), []).append(node)
    services = {record.name: record for record in state.services()}
    replicas: dict[str, Counter[str]] = {engine: Counter() for engine in groups}
    for name, (distribution, _running) in state.replica_counts().items():
        for node_name, count in distribution.items():
            replicas[table.engine_of(table.known(node_name).number)][name] += count
    data = _data_by_engine(state)
    databases = conditions(state, source.loop)
    silent = {} if source.loop is None else source.loop.controllers.nodes.silent
    found: list[KnownMachine] = []
    for engine, nodes in groups.items():
        alone = [services[name] for name, count in replicas[engine].items() if count == services[name].placed]
        alone = [record for record in alone if record.name not in databases]
        is_ready = any(node.status == "ready" and node.name not in silent for node in nodes)
        own = data.get(engine, {})
        availabilities = [node.availability for node in nodes]
        facts: MachineFacts = {
            "availability": next(one for one in ("active", "drain", "pause") if one in availabilities),
            "replicas": replicas[engine].total(),
            "loss": _loss(state, engine, alone, own) if is_ready else _lost(state, own),
        }
        names = [node.name for node in nodes]
        _add_databases(facts["loss"], databases.values(), names, is_ready=is_ready)
        if facts["availability"] == "drain" and table.has_real:
            facts |= _staying(source, names)
        found.append({"engine": nodes[0].engine, "nodes": names, "is_ready": is_ready, "facts": facts})
    return found


def _loss(state: ClusterState, engine: str, alone: list[ServiceRecord], data: dict[str, list[str]]) -> MachineLoss:
    """`alone` have all their replicas on this engine. Each continues if there is room for one of them elsewhere.
    `data` are its volumes with their services."""
    table, room = state.node_table(), state.room()
    room.open = room.open & ~table.using(engine)
    loss: MachineLoss = {"stops": [], "interrupts": [], "without_backup": _without_backup(state, data)}
    for record in sorted(alone, key=lambda one: one.name):
        needs = needs_of(record.spec)
        held = partial(state.held_by_node, record.name)
        most = places_left(state.volume_table(), record.located, room.fits(needs), held)
        continues = bool(most.any()) and not record.spec.is_global
        if continues:
            room.take_first(needs, 1, most)
        loss["interrupts" if continues else "stops"].append(record.name)
    return loss


def _add_databases(loss: MachineLoss, databases: Iterable[Condition], nodes: list[str], *, is_ready: bool) -> None:
    """Those with standbys that have a member on these nodes."""
    for database in [one for one in databases if one.on(nodes)]:
        primary = database.primary
        if not (database.survives(nodes) if is_ready else database.is_served):
            loss["stops"] = sorted({*loss["stops"], database.service})
        elif is_ready and primary is not None and primary.node in nodes:
            loss.setdefault("fails_over", []).append(database.service)


def _staying(source: Source, nodes: list[str]) -> MachineFacts:
    """What stays on a drained machine."""
    members = [one for node in nodes for one in drained_members(source.state, source.loop, node)]
    spare = [one["service"] for one in members if one["role"] == "standby" and not one["waiting"]]
    stays = sorted({name for node in nodes for name in source.state.volumes.staying_on(node) if name not in spare})
    return {"stays": stays, "standbys": spare} if spare else {"stays": stays}


def _lost(state: ClusterState, data: dict[str, list[str]]) -> MachineLoss:
    """The same for a machine that does not respond."""
    waiting = sorted({service for users in data.values() for service in users})
    return {"stops": waiting, "interrupts": [], "without_backup": _without_backup(state, data)}


def _without_backup(state: ClusterState, volumes: Iterable[str]) -> list[str]:
    backups = state.volumes.backups()
    return [name for name in volumes if name not in backups or backups[name].newest is None]


def _data_by_engine(state: ClusterState) -> dict[str, dict[str, list[str]]]:
    """The volumes that services use, each with these services. Those that standbys have copied depend on no engine."""
    volumes = state.volume_table()
    found: dict[str, dict[str, list[str]]] = {}
    for name, users in state.volumes.users(sorted(volumes.places)).items():
        database = state.database_table().with_volume(name)
        is_copied = database is not None and database.group.founder is None
        for engine in volumes.engines_with(name) if users and not is_copied else ():
            found.setdefault(engine, {})[name] = users
    return found


MACHINES = QuestionKind("machines", _machines)
