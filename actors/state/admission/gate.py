"""Decides when a new version of a service may run. `waits_for` is the only definition of that.

`Service.spec` is what the user wants, and `Service.admitted` is what may run. Crashes, reboots, `start`, `scale` and
schedules use the admitted version. The leader admits a newer one as soon as `waits_for` is empty:

1. It waits until everything that it needs, directly or not, has met its condition with its own wanted version. A
   failure does not end that wait (`needs.py`).
2. It stops no running job, and no healthy server that such a job needs (`runs.py`).
3. A step that writes to the data of its service withdraws that service's admission (`services/order/admitted.py`).
4. The rollback of one service withdraws the versions that were waiting for it (`services/order/withdrawals.py`).

The log only gets the result, so this folder can change without new log rules.
"""

from collections.abc import Iterator
from itertools import chain

from msgspec.structs import replace

from ..services.running_jobs import runs_once
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import find_owner, steps_of, stops_for_steps
from ..tables.services import Service
from .needs import list_needs
from .runs import list_awaited_runs
from .waits import (
    BACKUPS,
    IMAGE_CHECK,
    Met,
    Prerequisite,
    is_admitted,
    take_first_stage,
)


def waits_for(tables: ClusterTables, service: Service, met: Met | None = None) -> Iterator[Prerequisite]:
    """Yield what the wanted version of a service waits for. A job asks again before each attempt."""
    if service.awaits_backup:
        return iter([Prerequisite(BACKUPS, service.name if tables.releases.lacks_backup(service) else "")])
    is_due = runs_once(service) and not (service.placed or service.done)
    if is_admitted(service) and not is_due:
        return iter(())
    needs = chain(list_awaited_runs(tables, service), list_needs(tables, service, {} if met is None else met))
    return take_first_stage(_list_own_holds(service), needs, _list_rivals(tables, service))


def as_admitted(tables: ClusterTables, service: Service, met: Met | None = None) -> Service:
    """Return the service as the next plan leaves it. This is a modified copy if that plan admits a version."""
    if not service.awaits_admission or any(waits_for(tables, service, met)):
        return service
    return replace(service, admitted=service.next_template)


def _list_own_holds(service: Service) -> Iterator[Prerequisite]:
    if service.departure is not None:
        yield Prerequisite("its removal")
    elif service.withdrawn_for:
        yield Prerequisite(f"the next deployment, because {service.withdrawn_for} was rolled back", service.name)
    elif service.awaits_admission and service.update is not None and service.update.is_paused:
        yield Prerequisite("its update to be resumed", service.name)


def _list_rivals(tables: ClusterTables, service: Service) -> Iterator[Prerequisite]:
    owner = find_owner(service, tables.services)
    if owner is not None:
        yield from take_first_stage(_list_owner_changes(tables, owner), _list_owner_replicas(tables, owner))
    services = tables.services
    for leaver in (*services.leavers(), *[services.all[number] for number in services.removed_numbers()]):
        if leaver.departure is None or service.name not in leaver.departure.stays_for:
            continue
        if not leaver.is_removed or tables.tasks.of_service(leaver.number).on(tables.nodes.ready):
            yield Prerequisite(f"{leaver.name} to be stopped")


def _list_owner_changes(tables: ClusterTables, owner: Service) -> Iterator[Prerequisite]:
    """Yield what would make the steps of a service run twice, or too early."""
    members = (owner, *steps_of(owner, tables.services))
    if any(member.awaits_backup for member in members):
        yield Prerequisite(BACKUPS)
    elif any(member.is_looking for member in members):
        yield Prerequisite(IMAGE_CHECK)
    elif stops_for_steps(owner, tables.services):
        yield from list_awaited_runs(tables, owner)


def _list_owner_replicas(tables: ClusterTables, owner: Service) -> Iterator[Prerequisite]:
    if not stops_for_steps(owner, tables.services):
        return
    if not _gives_way(tables, owner) or tables.tasks.of_service(owner.number).on(tables.nodes.ready):
        yield Prerequisite(f"{owner.name} to be stopped")


def _gives_way(tables: ClusterTables, owner: Service) -> bool:
    """Check that a service waits for its steps. Otherwise, it could start a replica at any time."""
    if not (owner.has_begun and owner.replicas and owner.admitted):
        return True
    if any(step.rerun == "begun" for step in steps_of(owner, tables.services)):
        return True
    return not (is_admitted(owner) or owner.has_paused_update)


def is_in_way_of_step(tables: ClusterTables, service: Service) -> bool:
    """Check whether a `pre_start` step only waits for the replicas of its service to end."""
    if not stops_for_steps(service, tables.services) or not _gives_way(tables, service):
        return False
    if any(_list_owner_changes(tables, service)):
        return False
    due = [step for step in steps_of(service, tables.services) if step.done < step.replicas]
    stages = [
        chain(_list_own_holds(step), list_awaited_runs(tables, step), list_needs(tables, step, {})) for step in due
    ]
    return any(not any(stage) for stage in stages)


def is_only_held_by_leavers(tables: ClusterTables, service: Service) -> bool:
    """Check whether an added service starts as soon as the workers that it replaces have stopped."""
    earlier_stages = chain(
        _list_own_holds(service), list_awaited_runs(tables, service), list_needs(tables, service, {})
    )
    return is_admitted(service) or not (service.awaits_backup or any(earlier_stages))
