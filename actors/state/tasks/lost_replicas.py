"""Replaces the replicas of a lost node in one step, for all services of a plan that have each lost a few.

Processing the services one by one would cost as much for one replica as for a thousand, and a lost node may have had
replicas of hundreds of services. The result is the same as from `plan_execution.py`, in the same order.
"""

import numpy as np

from ..rules import Rules
from ..tables.services import Service
from ..tables.tasks import A_SERVICE, Tasks
from ..values.changes import Change
from ..values.needs import Needs
from ..values.number_runs import Ints, distinct, expand
from . import stand_ins
from .plans import ParsedPlan
lazy from ..tables.cluster_tables import ClusterTables

FEW_NODES = 50
"""Up to this number of down nodes, their tasks are found by node. With more, all tasks are examined."""


def replace_lost(tables: ClusterTables, change: Change, plan: tuple[ParsedPlan, ...]) -> bool:
    """Apply the starts of the plan if each is in the slot of a lost replica, is allowed on its node, and all of them
    fit together. Otherwise, return False without any change."""
    parts = [(service, part) for part in plan if (service := _taking_part(tables, part)) is not None]
    wanted = sum(1 for part in plan if part.starts.size)
    if wanted < 2 or len(parts) != wanted or len({service.number for service, _ in parts}) != wanted:
        return False
    services = [service for service, _ in parts]
    counts = [int(part.starts[:, 1].sum()) for _, part in parts]
    starts = np.concatenate([part.starts for _, part in parts])
    slots, nodes = expand(starts[:, 0], starts[:, 1]), np.repeat(starts[:, 2], starts[:, 1])
    numbers = np.repeat(np.array([service.number for service in services], dtype=np.int64), counts)
    lost = _lost_tasks(tables, numbers, slots)
    if lost is None or not _may_all_go(tables, services, counts, nodes):
        return False
    kinds = [tables.needs.number(service.needs) for service in services]
    needs = np.repeat(np.array(kinds, dtype=np.int64), counts)
    if not _fit_together(tables, needs, nodes):
        return False
    gone = {number: (many, runs) for number, many, runs in lost.runs_by_service()}
    change.touch(lost.node_numbers())
    tables.give_up(lost)
    stand_ins.keep(tables, lost)
    new = tables.tasks.add(
        service=numbers,
        slots=slots,
        nodes=nodes,
        needs=needs,
        version=np.repeat(np.array([service.template for service in services], dtype=np.int64), counts),
        now_ms=tables.clock_ms,
    )
    tables.count(new, +1)
    change.touch(distinct(nodes))
    come = {number: (many, runs) for number, many, runs in new.runs_by_service()}
    for service in services:
        service.has_begun = True
        for kind, told in (("tasks-lost", gone), ("tasks-placed", come)):
            many, runs = told[service.number]
            change.emit_runs(kind, runs, service=service.name, replicas=many)
    return True


def _taking_part(tables: ClusterTables, part: ParsedPlan) -> Service | None:
    """The service of this part of the plan, if its starts only depend on slots, nodes and room."""
    service = tables.services.find(part.service) if part.starts.size else None
    if service is None or service.spec.is_global or service.restarts or part.devices.size or service.volumes:
        return None
    if tables.rules >= Rules.PAUSED_UPDATES_STOP and tables.template_number_to_start(service) != service.template:
        return None
    if service.needs.gpus or service.spec.placement.max_replicas_per_node:
        return None
    return service


def _lost_tasks(tables: ClusterTables, numbers: Ints, slots: Ints) -> Tasks | None:
    """The lost task in each of these slots. None if one is missing."""
    tasks, nodes = tables.tasks, tables.nodes
    down = np.flatnonzero(nodes.is_present & ~nodes.ready & (nodes.used > 0)).tolist()
    if len(down) <= FEW_NODES:
        rows = np.concatenate([np.zeros(0, dtype=np.int64), *[tasks.of_node(number).rows for number in down]])
    else:
        rows = np.flatnonzero((tasks.node >= 0) & ~nodes.ready[tasks.node])
    lost = Tasks(tasks, rows).desired()
    keys = lost.places({})
    order = np.argsort(keys, kind="stable")
    keys, lost = keys[order], lost[order]
    asked = numbers * A_SERVICE + slots
    place = np.searchsorted(keys, asked)
    if place.size and (not keys.size or int(place.max()) >= keys.size or np.any(keys[place] != asked)):
        return None
    return lost[place]


def _may_all_go(tables: ClusterTables, services: list[Service], counts: list[int], nodes: Ints) -> bool:
    """Whether each of these nodes accepts replicas at all, and is suitable for the service that it is to get."""
    table = tables.nodes
    if np.any((nodes < 0) | (nodes >= table.open.size)) or not table.open[nodes].all():
        return False
    end = 0
    for service, count in zip(services, counts, strict=True):
        first, end = end, end + count
        if not table.suitable(service.spec)[nodes[first:end]].all():
            return False
    return True


def _fit_together(tables: ClusterTables, needs: Ints, nodes: Ints) -> bool:
    """Whether there is room for all of them on these nodes."""
    room = tables.nodes.room()
    taken: list[Needs] = [tables.needs.all[kind] for kind in distinct(needs)]
    for kind, what in zip(distinct(needs), taken, strict=True):
        room.take(what, np.bincount(nodes[needs == kind], minlength=room.open.size))
    resources = {name for what in taken for name, _ in (("slots", 1), *what.more)}
    return all(bool((room.free(name) >= 0).all()) for name in sorted(resources))
