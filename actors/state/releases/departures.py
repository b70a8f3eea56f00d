"""Applies the steps that `departure_choice.py` has chosen for a leaving service. Nothing is chosen here."""

from msgspec.structs import replace

from ..domains.kept_guards import update_removed_guards
from ..services.commands import remove_service
from ..services.outcomes import record_failure, record_outcome
from ..services.removals import store_departure
from ..services.stopping import start_replicas, stop_replicas
from ..specs.shared_addresses import share_addresses
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import Service, ServiceTable
from ..values import commands as c
from ..values.changes import Change
from ..values.departures import Departure
from ..values.records import Outcome


def advance_departure(tables: ClusterTables, change: Change, command: c.AdvanceDeparture) -> Outcome:
    """Carry out the leader's decision, unless a user's change has overtaken it."""
    service, departure = tables.services.find(command.name), command.departure
    if service is None or service.departure is None or command.chosen_at != find_last_decision(tables, service):
        return Outcome(duplicate=True)
    if service.departure.phase == "returned":
        return Outcome(duplicate=True)  # A `JudgeHandover` has come first. Only the next deployment changes that.
    if departure is None:
        return _remove_leaver(tables, change, service, service.departure)
    had_made_way = service.has_made_way
    store_departure(tables, change, service, departure)
    if service.has_made_way:
        stop_replicas(tables, change, service)
    elif had_made_way:
        for name in departure.displaced:
            if (successor := tables.services.find(name)) is not None:
                record_outcome(tables, successor)
                stop_replicas(tables, change, successor)
        start_replicas(tables, change, service)
        service.has_begun = True  # What it depended on may be gone.
    return Outcome(services=True)


def judge_handover(tables: ClusterTables, change: Change, command: c.JudgeHandover) -> Outcome:
    """Keep a renamed service for longer, or give it its clients back, because of what its successor answers."""
    service, heir = tables.services.find(command.name), tables.services.find(command.heir)
    if service is None or service.departure is None or service.departure.phase != "handed-over":
        return Outcome(duplicate=True)
    if heir is None or heir.template != command.template:
        return Outcome(duplicate=True)
    if not command.failure:
        service.departure = replace(service.departure, held_until_ms=command.held_until_ms)
        return Outcome(services=True)
    returned = replace(service.departure, phase="returned", displaced={heir.name: command.failure})
    store_departure(tables, change, service, returned)
    record_failure(tables, heir)
    stop_replicas(tables, change, heir)
    return Outcome(services=True)


def find_last_decision(tables: ClusterTables, leaver: Service) -> int:
    """Return the index of the last log entry that has changed the stack of a leaving service, or has deployed the stack
    without that service."""
    assert leaver.departure is not None
    changed = [max(service.updated_index, service.stack_index) for service in tables.services.of_stack(leaver.stack)]
    return max(leaver.departure.last_index, *changed)


def list_heirs(services: ServiceTable, leaver: Service) -> list[Service]:
    """List the services that get a domain or a proxied port of a leaving one."""
    members = [service for service in services.of_stack(leaver.stack) if service.departure is None]
    return [member for member in members if share_addresses(leaver.spec, member.spec)]


def is_successor(leavers: list[Service], service: Service) -> bool:
    """Check whether a service takes the place of a leaving one, and has to listen before it counts as running."""
    for leaver in leavers:
        if leaver.stack == service.stack and leaver.departure is not None and service.departure is None:
            is_blocked = any(obstacle.successor == service.name for obstacle in leaver.departure.obstacles)
            if is_blocked or share_addresses(leaver.spec, service.spec):
                return True
    return False


def _remove_leaver(tables: ClusterTables, change: Change, service: Service, departure: Departure) -> Outcome:
    outcome = remove_service(tables, change, c.RemoveService(name=service.name))
    # What its successors have got since then, they have taken over from it.
    tables.removed[service.name] = replace(tables.removed[service.name], index=departure.first_index)
    for member in tables.services.of_stack(service.stack):
        update_removed_guards(tables.removed, member)
    return outcome


HANDLERS: Handlers = {c.AdvanceDeparture: advance_departure, c.JudgeHandover: judge_handover}
