"""Defers the removal of services, and keeps removed ones, so that mistakes can be undone.

Anonymous volumes are named after the number of their service. A service that returns inherits that number, and finds
them where the log still places them. Engines delete them once the record has expired (`replicas/volumes/unused.py`).
The leader keeps extending the record of a database (`queries/volumes.py`), because no log entry may depend on which
images we recognize.
"""

from msgspec.structs import replace

from ..domains.kept_guards import spec_before_release
from ..rules import Rules
from ..specs.service import ServiceSpec, is_temporary
from ..specs.volumes import Volume, anonymous_in_slot, has_anonymous_volumes, is_anonymous, slot_with
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, has_failed, with_count_of
from ..tables.versions import pinned_image
from ..tables.volume_places import anonymous_places
from ..values.changes import Change
from ..values.commands import ExtendRemovals
from ..values.departures import Departure, Leaver
from ..values.records import Outcome
from ..values.removals import KEPT_DAYS, Definition, RemovedService
from . import served
from .like_compose import tell_hosts
from .outcomes import record_outcome
from .starts.one_offs import looks_like_one_off
from .stopping import stop_replicas
from .volume_sharing import declare_volumes, volumes_from_before_checks, withdrawn_volumes

KEPT_MS = KEPT_DAYS * 86_400_000
CLOCK_INTERVAL_MS = 3_600_000
"""How often the time is logged while removed services are being kept. A new leader continues from the logged time, so
restarts hardly delay the expiry."""
MAX_KEPT_WITHOUT_DATA = 1_000
"""Beyond this many removed services without anonymous volumes, the oldest are forgotten early."""


def keep_service(tables: ClusterTables, change: Change, service: Service) -> None:
    """Keep the definition and the anonymous volumes of a service that is about to lose replicas."""
    if tables.rules < Rules.REMOVALS_CAN_BE_UNDONE or is_temporary(service.spec):
        return
    earlier = tables.removed.pop(service.name, None)  # The records stay in the order of their expiry.
    keeps_data = not service.spec.is_job or (earlier is not None and earlier.data_number is not None)
    definition = describe_service(tables, service)
    tables.removed[service.name] = RemovedService(
        definition=definition,
        brought_images=service.brought_images if definition.image == service.next_image else (),
        index=change.index,
        stack=service.stack,
        data_number=service.data_number if keeps_data else None,
        shared_volumes=volumes_from_before_checks(service),
        is_one_off=tables.rules >= Rules.DEPLOYMENTS_CHOOSE_WHAT_RUNS and looks_like_one_off(tables, service.name),
    )
    if keeps_data and service.spec.is_global and has_anonymous_volumes(service.spec, service.owner):
        for task in tables.replicas_of(service):
            name, engines = anonymous_in_slot(service.name, task.slot), (tables.nodes.engine_of(task.node),)
            tables.volumes.places[name] = Volume(name=name, engines=engines, is_used=True, is_spare=True)


def keep_scaled_volumes(tables: ClusterTables, change: Change, service: Service, replicas_before: int) -> None:
    """Keep the anonymous volumes of the replicas that a service loses because their number has been reduced. With 0
    replicas, it only counts as stopped, and its volumes never expire."""
    spec = service.spec
    if tables.rules < Rules.SCALING_KEEPS_VOLUMES or spec.is_job or spec.is_global:
        return
    if 0 < service.replicas < replicas_before and has_anonymous_volumes(spec, service.owner):
        keep_service(tables, change, service)


def describe_service(tables: ClusterTables, service: Service) -> Definition:
    """Describe a service as it last served, or as it is if it never has."""
    template, version, spec = service.next_template, service.version, service.spec
    has_served = served.has_served(tables, service)
    if (has_failed(service) or not has_served) and service.previous is not None and served.has_way_back(service):
        template = version = service.previous[0]
        spec, has_served = with_count_of(spec_before_release(service, tables.rules), service), True
    return Definition(
        name=service.name,
        spec=spec,
        image=pinned_image(service, template),
        has_volumes=service.has_volumes,
        token_guards=service.token_guards,
        withdrawn_volumes=withdrawn_volumes(tables.services, service, spec),
        like_compose=service.like_compose,
        hostnames=service.hostnames,
        version=version,
        has_served=has_served,
    )


def waits_for_time(tables: ClusterTables, now_ms: int) -> bool:
    """Check whether the cluster clock has to be advanced in the log for the sake of removed services."""
    if not tables.removed:
        return False
    oldest, newest = next(iter(tables.removed.values())), next(reversed(tables.removed.values()))
    if oldest.until_ms is None or newest.until_ms is None:
        return True
    return now_ms >= min(oldest.until_ms, tables.clock_ms + CLOCK_INTERVAL_MS)


def expire_removals(tables: ClusterTables, change: Change) -> list[str]:
    """Start the period of new records, and forget the records whose period is over. Returns their names."""
    if not waits_for_time(tables, tables.clock_ms):
        return []
    with_data = {slot_with(name)[0] for name in tables.volumes.places if is_anonymous(name)}
    expired = [name for name in tables.removed if name not in with_data][:-MAX_KEPT_WITHOUT_DATA]
    for name, removed in tables.removed.items():
        if removed.until_ms is None:
            tables.removed[name] = replace(removed, until_ms=tables.clock_ms + KEPT_MS)
        elif removed.until_ms <= tables.clock_ms:
            expired.append(name)
    for name in dict.fromkeys(expired):
        if name in with_data:
            for volume in _kept_volumes(tables, name):
                del tables.volumes.places[volume]
                change.emit("volume-expired", volume=volume, service=name)
        del tables.removed[name]
    return expired


def extend_removals(tables: ClusterTables, change: Change, command: ExtendRemovals) -> Outcome:
    for name in command.services:
        removed = tables.removed.pop(name, None)  # The records stay in the order of their expiry.
        if removed is not None:
            tables.removed[name] = replace(removed, until_ms=None)
    return Outcome()


def _kept_volumes(tables: ClusterTables, name: str) -> list[str]:
    """List the anonymous volumes that will be deleted when the record of this service expires."""
    is_removed = tables.services.find(name) is None
    return [volume.name for volume in anonymous_places(tables, name).values() if is_removed or volume.is_spare]


# -- services that are only removed once a release has worked (`state/releases/departure_choice.py`)


def begin_departure(tables: ClusterTables, change: Change, service: Service, leaver: Leaver) -> bool:
    """Let a service that a deployment omits wait for its removal. Returns whether its departure is new, or has changed
    its phase."""
    record_outcome(tables, service)
    known = service.departure
    if known is None:
        history = tables.releases.of_stack(service.stack)
        release = history.releases[-1].number + 1 if history and history.releases else 1
        departure = Departure(release=release, first_index=change.index, last_index=change.index)
        # Otherwise, hosts would take a successor with the same volume for a service that shares it.
        declare_volumes(tables, change, service, ServiceSpec())
        _mark_stack_changed(tables, change, service.stack)
    else:
        phase = "serving" if known.phase == "returned" else known.phase
        departure = replace(known, last_index=change.index, phase=phase, displaced={})
    departure = replace(departure, since_ms=tables.clock_ms, obstacles=leaver.obstacles, stays_for=leaver.stays_for)
    departure = replace(departure, outdated=leaver.outdated)
    if leaver.obstacles and not leaver.stays_for:
        departure = replace(departure, phase="stopped")
        stop_replicas(tables, change, service)
    store_departure(tables, change, service, departure)
    return known is None or known.phase != departure.phase


def cancel_departure(tables: ClusterTables, change: Change, service: Service) -> None:
    """Make a service a member of its stack again."""
    store_departure(tables, change, service, None)
    _mark_stack_changed(tables, change, service.stack)


def store_departure(tables: ClusterTables, change: Change, service: Service, departure: Departure | None) -> None:
    service.departure = departure
    tables.services.settle(service)
    tell_hosts(tables, change)


def _mark_stack_changed(tables: ClusterTables, change: Change, stack: str) -> None:
    for service in tables.services.of_stack(stack):
        service.stack_index = change.index
