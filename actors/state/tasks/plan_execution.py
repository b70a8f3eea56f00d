"""Applies plans: tasks stop, are replaced and start, as far as the state still allows it."""

import numpy as np

from ..rules import Rules
from ..services import updates
from ..services.order import admitted
from ..standbys import standbys
from ..tables import exit_history, gpus, restarts, volume_places
from ..tables.node_filters import within_limit
from ..tables.services import Service, at_a_time
from ..tables.tasks import Tasks
from ..tables.version_that_ran import as_placed
from ..values.changes import Change
from ..values.commands import AddReplica, RebalanceMove
from ..values.needs import Needs
from ..values.number_runs import Ints, Mask, are_among, expand
from ..values.records import Outcome, Refused, UpdateStatus
from ..values.settings import PRIORITY_GAP
from . import stand_ins
from .lost_replicas import replace_lost
from .plans import ParsedPlan
lazy from ..tables.cluster_tables import ClusterTables


def carry_out(tables: ClusterTables, change: Change, plan: tuple[ParsedPlan, ...]) -> None:
    """Apply a plan: all stops before all starts, because one service may use what another one releases."""
    for part in plan:
        service = tables.services.find(part.service)
        if service is not None and part.admits:
            admitted.admit(tables, service, part.admits)
        if service is not None and part.stops.size:
            _stop(tables, change, service, part.stops)
        if service is not None and part.retires.size:
            _retire(tables, change, service, part.retires, part.preempted_by)
    if replace_lost(tables, change, plan):
        return
    for part in plan:
        service = tables.services.find(part.service)
        if service is not None and part.starts.size and not service.is_stopped:
            _start(tables, change, service, part.starts, part.devices)


def move(tables: ClusterTables, change: Change, what: RebalanceMove, needs: Needs) -> None:
    """Stop a task with these needs, and start another one in its slot on the target."""
    devices = np.zeros(0, dtype=np.int64)
    if needs.gpus:
        devices = gpus.choose(tables.nodes.room().gpu_free(), needs, np.array([what.target]))
    plan = ParsedPlan(
        what.service,
        starts=np.array([[what.slot, 1, what.target]], dtype=np.int64),
        stops=np.zeros((0, 2), dtype=np.int64),
        retires=np.array([[what.task, 1]], dtype=np.int64),
        devices=devices,
    )
    carry_out(tables, change, (plan,))


def add_replica(tables: ClusterTables, change: Change, command: AddReplica) -> Outcome:
    """Start a replica beyond the desired number."""
    service = tables.services.known(command.name)
    if service.version != command.version or not service.is_settled:
        raise Refused("stale-version", f"{command.name} has changed since this was decided")
    starts = np.array([[command.slot, 1, command.node]], dtype=np.int64)
    _start(tables, change, service, starts, np.zeros(0, dtype=np.int64), extra=1)
    return Outcome(services=bool(change.nodes))


def _stop(tables: ClusterTables, change: Change, service: Service, stops: Ints) -> None:
    """Stop the tasks in these slots, in the order of the plan, but never more than there are surplus ones."""
    replicas = tables.replicas_of(service).by_slot()
    slots = replicas.slots
    low = slots.searchsorted(stops[:, 0])
    found = replicas[expand(low, slots.searchsorted(stops[:, 0] + stops[:, 1]) - low)]
    surplus = found.first(service.placed + service.lost - service.replicas)
    if service.replicas:  # With 0 replicas, it is only stopped.
        volume_places.forget_slots(tables, service, surplus)
    tables.release(change, surplus, "tasks-stopped")


def _retire(tables: ClusterTables, change: Change, service: Service, retires: Ints, preempted_by: str) -> None:
    """End these tasks, whose slots are still needed. IDs are never reused, so an outdated plan does no harm."""
    replicas = tables.tasks.in_runs(retires).of_services([service.number]).desired()
    if not preempted_by:
        tables.release(change, replicas, "tasks-stopped")
    elif replicas and _may_preempt(tables, preempted_by, service):
        tables.preempted[service.number] = preempted_by
        tables.release(change, replicas, "tasks-preempted", by=preempted_by)


def _may_preempt(tables: ClusterTables, name: str, victim: Service) -> bool:
    """Whether a waiting service may still displace replicas of this one."""
    by = tables.services.find(name)
    if by is None or not by.pending or not tables.settings.preemption:
        return False
    return by.spec.priority >= victim.spec.priority + PRIORITY_GAP


def _start(
    tables: ClusterTables, change: Change, service: Service, starts: Ints, devices: Ints, extra: int = 0
) -> None:
    """Start tasks in these slots on these nodes. Tasks that no longer fit stay pending. extra: how many there may be
    beyond the desired number."""
    slots = expand(starts[:, 0], starts[:, 1])
    nodes = starts[:, 2].repeat(starts[:, 1])
    placed_as = service if service.update is None else as_placed(tables, service)
    fits = _may_go(tables, placed_as, slots, nodes)
    needs, masks = placed_as.needs, np.zeros(slots.size, dtype=np.int64)
    if devices.size:
        masks = np.repeat(devices, starts[:, 1])
    if needs.gpus:
        fits[fits] = gpus.are_sound(tables.nodes.devices(), needs, nodes[fits], masks[fits])
    current = tables.replicas_of(service)
    placed, lost = current.on(tables.nodes.ready), current.on(~tables.nodes.ready)
    fits &= ~are_among(slots, placed.slots)
    replaces = are_among(slots, lost.slots)
    taken = service.placed + (0 if service.spec.is_global else service.lost)
    reopened = are_among(slots, restarts.slots_of(service.restarts, restarts.WAITS))
    fits &= ~are_among(slots, restarts.slots_of(service.restarts, restarts.GIVEN_UP, restarts.COMPLETED))
    policy = updates.policy_of(service)
    surges = service.has_active_update and _starts_first(tables, service, service.update)
    more = (policy.parallelism or service.replicas) if surges else extra
    if tables.rules and _starts_first(tables, service):
        # Replicas that have to leave their nodes do so once others run.
        more = max(more, service.misplaced)
    anew = fits & ~replaces & ~reopened
    fits &= replaces | reopened | (anew.cumsum() <= service.replicas - service.held - taken + more)
    fits &= replaces | ((fits & ~replaces).cumsum() <= at_a_time(service.spec, service.replicas) - taken + more)
    version = tables.template_number_to_start(service)
    if version is None:
        return
    slots, nodes = slots[fits], nodes[fits]
    kept = _within_capacity(tables, placed_as, nodes, placed)
    if needs.gpus:
        kept[kept] = gpus.accepted(tables.nodes.room().gpu_free(), needs, nodes[kept], masks[fits][kept])
    if placed_as.volumes and tables.rules >= Rules.VOLUMES_ARE_RECORDED:
        places = zip(slots[kept].tolist(), nodes[kept].tolist(), strict=True)
        claim = standbys.claim if service.spec.standbys else volume_places.claim
        kept[kept] = [claim(tables, placed_as, slot, node) for slot, node in places]
    slots, nodes = slots[kept], nodes[kept]
    updated = _updated(tables, service, lost)
    replaced = lost.in_slots(slots)
    tables.lose(change, replaced)
    stand_ins.keep(tables, replaced)
    kinds = _kinds(tables, needs, masks[fits][kept])
    versions = np.where(are_among(slots, updated), service.template, version)
    _add_tasks(tables, change, service, slots, nodes, kinds, versions)


def _starts_first(tables: ClusterTables, service: Service, update: UpdateStatus | None = None) -> bool:
    """Check whether new replicas start before old ones stop, in the given update or, without one, in general."""
    if tables.rules < Rules.VOLUMES_ARE_RECORDED:
        return service.spec.starts_first(service.spec.update if update is None else updates.policy_of(service))
    return updates.order_of(service.replacement, update) == "start-first"


def _updated(tables: ClusterTables, service: Service, lost: Tasks) -> Ints:
    """The slots that keep the new version while the service's update is paused, because their failed or lost task had
    that version. With start-first, a failed task has not replaced any other, so it does not count."""
    if not service.has_paused_update:
        return np.zeros(0, dtype=np.int64)
    slots = lost.of_version(service.template).slots
    if _starts_first(tables, service):
        return slots
    failed = exit_history.slots_of(service.history, service.template)
    return np.concatenate((slots, failed[np.isin(failed, restarts.rows_of(service.restarts)[:, restarts.SLOT])]))


def _kinds(tables: ClusterTables, needs: Needs, masks: Ints) -> int | Ints:
    """The number of the needs of each task, according to its devices."""
    if not needs.gpus:
        return tables.needs.number(needs)
    chosen, which = np.unique(masks, return_inverse=True)
    kinds = [tables.needs.number(gpus.on_devices(needs, mask)) for mask in chosen.tolist()]
    return np.array(kinds, dtype=np.int64)[which]


def _may_go(tables: ClusterTables, service: Service, slots: Ints, nodes: Ints) -> Mask:
    """Find the starts whose nodes allow replicas of this service."""
    known = (nodes >= 0) & (nodes < tables.nodes.size)
    fits = np.zeros(nodes.size, dtype=bool)
    accepts = tables.nodes.open | tables.staying(service)
    may = accepts & tables.nodes.suitable(service.spec)
    fits[known] = may[nodes[known]]
    if service.spec.is_global:
        fits &= slots == nodes + 1
    return fits


def _within_capacity(tables: ClusterTables, service: Service, nodes: Ints, placed: Tasks) -> Mask:
    """Find the placements that fit, with priority for earlier ones on each node."""
    most = tables.nodes.room().fits(service.needs, tables.staying(service))
    most = within_limit(service.spec.placement, most, lambda: placed.per_node(most.size))
    wanted = np.bincount(nodes, minlength=most.size)
    if (wanted <= most).all():
        return np.ones(nodes.size, dtype=bool)
    order = np.argsort(nodes, kind="stable")
    rank = np.empty(nodes.size, dtype=np.int64)
    rank[order] = np.arange(nodes.size) - np.repeat(np.cumsum(wanted) - wanted, wanted)
    return rank < most[nodes]


def _add_tasks(
    tables: ClusterTables,
    change: Change,
    service: Service,
    slots: Ints,
    nodes: Ints,
    needs: int | Ints,
    versions: Ints,
) -> None:
    if not slots.size:
        return
    new = tables.tasks.add(
        service=service.number,
        slots=slots,
        nodes=nodes,
        needs=needs,
        version=versions,
        now_ms=tables.clock_ms,
    )
    tables.count(new, +1)
    service.has_begun = True
    if service.spec.pre_start_of:
        admitted.withdraw_from_owner(tables, service)
    if service.restarts:
        service.set_restarts(restarts.started(service.restarts, slots))
        tables.services.settle(service)
    tables.tell_tasks(change, new, "tasks-placed")
