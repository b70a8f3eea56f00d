"""The leader's answer about machines: what runs on each, and what its loss would stop."""

from collections import Counter
from collections.abc import Iterable
from functools import partial
from typing import TypedDict

from ...copies.condition import PoolCondition
from ...messages import Question
from ...responses import MachineFacts, MachineLoss
from ...scheduling.preview.local_images import LocalImages
from ...standbys.view import Condition
from ...state.machine import ClusterState
from ...state.tables.node_filters import places_left
from ...state.values.needs import needs_of
from ...state.values.records import NodeRecord, ServiceRecord
from .conditions import add_health
from .copies import count_staying_replicas, pool_conditions
from .kinds import QuestionKind, Source
from .standbys import database_conditions, drained_members


class KnownMachine(TypedDict):
    """Nodes that share an engine. Hosts exchange this, so fields are only added."""

    engine: str
    nodes: list[str]
    is_ready: bool
    facts: MachineFacts


def _list_machines(source: Source, _: Question) -> list[KnownMachine]:
    state, table = source.state, source.state.node_table()
    groups: dict[str, list[NodeRecord]] = {}
    for node in state.nodes():
        groups.setdefault(table.engine_of(node.number), []).append(node)
    services = {record.name: record for record in state.services()}
    replicas: dict[str, Counter[str]] = {engine: Counter() for engine in groups}
    for name, (distribution, _running) in state.replica_counts().items():
        for node_name, count in distribution.items():
            replicas[table.engine_of(table.known(node_name).number)][name] += count
    data = _group_volumes_by_engine(state)
    databases = database_conditions(state, source.loop)
    pools = pool_conditions(state, source.loop)
    silent = {} if source.loop is None else source.loop.controllers.nodes.silent
    images = LocalImages() if source.loop is None else source.loop.controllers.spare_images.describe_images()
    found: list[KnownMachine] = []
    for engine, nodes in groups.items():
        alone = [services[name] for name, count in replicas[engine].items() if count == services[name].placed]
        alone = [record for record in alone if record.name not in databases]
        is_ready = any(node.status == "ready" and node.name not in silent for node in nodes)
        own = data.get(engine, {})
        availabilities = [node.availability for node in nodes]
        loss = _predict_loss(state, engine, alone, own, images) if is_ready else _describe_lost_machine(state, own)
        facts: MachineFacts = {
            "availability": min(availabilities, key=("active", "drain", "pause").index),
            "replicas": replicas[engine].total(),
            "loss": loss,
        }
        add_health(facts, source.loop, nodes)
        names = [node.name for node in nodes]
        _add_databases_to_loss(loss, databases.values(), names, is_ready=is_ready)
        if is_ready:
            _add_takeovers_to_loss(loss, pools, names, images)
        if facts["availability"] == "drain" and table.has_real:
            facts |= _list_staying_services(source, names)
        found.append({"engine": nodes[0].engine, "nodes": names, "is_ready": is_ready, "facts": facts})
    return found


def _predict_loss(
    state: ClusterState, engine: str, alone: list[ServiceRecord], data: dict[str, list[str]], images: LocalImages
) -> MachineLoss:
    """Predict which services the loss of this engine would stop. `alone` are the services that have all their replicas
    on it. Each of them continues if there is room for one replica on a node that can get its image. `data` maps the
    engine's volumes to their services."""
    table, room = state.node_table(), state.room()
    room.open = room.open & ~table.using(engine)
    lost = [node.name for node in table.with_engine(engine)]
    loss: MachineLoss = {"stops": [], "interrupts": [], "without_backup": _volumes_without_backup(state, data)}
    for record in sorted(alone, key=lambda service: service.name):
        needs = needs_of(record.spec)
        held = partial(state.held_by_node, record.name)
        most = places_left(state.volume_table(), record.located, room.fits(needs), held)
        if record.name in images.by_service:
            for node in table.present():
                most[node.number] *= images.can_get_image(record.name, node.name, lost)
        continues = bool(most.any()) and not record.spec.is_global
        if continues:
            room.take_first(needs, 1, most)
        loss["interrupts" if continues else "stops"].append(record.name)
    return loss


def _add_databases_to_loss(
    loss: MachineLoss, databases: Iterable[Condition], nodes: list[str], *, is_ready: bool
) -> None:
    """Add the databases with standbys that have a member on these nodes."""
    for database in [database for database in databases if database.on(nodes)]:
        primary = database.primary
        if not (database.survives(nodes) if is_ready else database.is_served):
            loss["stops"] = sorted({*loss["stops"], database.service})
        elif is_ready and primary is not None and primary.node in nodes:
            loss.setdefault("fails_over", []).append(database.service)


def _add_takeovers_to_loss(
    loss: MachineLoss, pools: Iterable[PoolCondition], nodes: list[str], images: LocalImages
) -> None:
    """Count the services that would continue with a copy of their volumes as interrupted."""
    for condition in [condition for condition in pools if condition.heirs and condition.source_node in nodes]:
        for service in condition.pool.services:
            if service in loss["stops"] and images.can_get_image(service, condition.heirs[0].node, nodes):
                loss["stops"].remove(service)
                loss["interrupts"] = sorted([*loss["interrupts"], service])


def _list_staying_services(source: Source, nodes: list[str]) -> MachineFacts:
    """List the services and standbys that stay on a drained machine."""
    members = [member for node in nodes for member in drained_members(source.state, source.loop, node)]
    spare = [member["service"] for member in members if member["role"] == "standby" and not member["waiting"]]
    staying = {name for node in nodes for name in count_staying_replicas(source.state, source.loop, node)}
    stays = sorted(staying.difference(spare))
    return {"stays": stays, "standbys": spare} if spare else {"stays": stays}


def _describe_lost_machine(state: ClusterState, data: dict[str, list[str]]) -> MachineLoss:
    """List the services that wait for the data of a machine that does not respond."""
    waiting = sorted({service for users in data.values() for service in users})
    return {"stops": waiting, "interrupts": [], "without_backup": _volumes_without_backup(state, data)}


def _volumes_without_backup(state: ClusterState, volumes: Iterable[str]) -> list[str]:
    backups = state.volumes.backups()
    return [name for name in volumes if name not in backups or backups[name].newest is None]


def _group_volumes_by_engine(state: ClusterState) -> dict[str, dict[str, list[str]]]:
    """Map each engine to its volumes in use, and each volume to its services. Omit volumes that standbys have copied,
    because they depend on no single engine."""
    volumes = state.volume_table()
    found: dict[str, dict[str, list[str]]] = {}
    for name, users in state.volumes.users(sorted(volumes.places)).items():
        database = state.database_table().with_volume(name)
        is_copied = database is not None and database.group.founder is None
        if users and not is_copied:
            for engine in volumes.engines_with(name):
                found.setdefault(engine, {})[name] = users
    return found


MACHINES = QuestionKind("machines", _list_machines)
