"""Records which volumes are known to have data, so that no replica creates one of them again, empty.

Hosts look for these volumes before each start (`replicas/volumes/vanished.py`). Volumes with backups wait for a restore
instead (`missing_data.py`), and a member of a database with standbys copies its data from the others.
"""

from msgspec.structs import replace

from ...causes.kinds import VolumeVanished
from ...causes.stored import decode
from ..rules import Rules
from ..specs.service import runtime_of
from ..specs.volumes import Owner, is_anonymous, of_slot, volumes_of
from ..tables.cluster_tables import ClusterTables
from ..tables.tasks import Tasks
from ..tables.versions import pinned_image
from ..tables.volume_places import mounted_by, tasks_with
from ..values.task_states import TaskState
from .backed_up import backed_up


def record_data(tables: ClusterTables, reported: Tasks) -> None:
    """Note that the volumes of these tasks exist, if their containers or processes have run."""
    if tables.rules < Rules.VANISHED_VOLUMES_WAIT or not tables.nodes.has_real:
        return
    places, real = tables.volumes.places, reported.desired().on(tables.nodes.is_real)
    for task in real.running() | real.in_state(TaskState.COMPLETE):
        service = tables.services.all[task.service]
        spec = service.template_at(task.version)
        if runtime_of(spec, tables.nodes.records[task.node].runtimes) == "simulated":
            continue
        # After a rollback, `has_volumes` may describe another image.
        image = pinned_image(service, task.version)
        is_declared = service.has_volumes and bool(image) and image == service.image_with_volumes
        owner = Owner(service.name, service.stack, is_declared, with_directories=False)
        for name in of_slot(volumes_of(spec, owner), task.slot):
            if name in places and not places[name].has_data:
                places[name] = replace(places[name], has_data=True)


def adopt_listed_volumes(tables: ClusterTables) -> None:
    """Record the named volumes that were used under older rules, and still exist."""
    volumes = tables.volumes
    for name, place in volumes.places.items():
        if place.is_used and all(name in volumes.found.get(engine, ()) for engine in place.engines):
            volumes.places[name] = replace(place, has_data=True)


def expected_volumes(tables: ClusterTables, tasks: Tasks) -> dict[int, list[str]]:
    """List the volumes that must exist before these tasks start, by the number of their service."""
    expected: dict[int, list[str]] = {}
    if not tables.volumes.places:
        return expected
    for task in tasks.before(TaskState.RUNNING):
        names = [name for name in mounted_by(tables, task) if _is_expected(tables, name)]
        expected.setdefault(task.service, []).extend(names)
    return expected


def has_vanished(tables: ClusterTables, name: str, *, is_listed: bool) -> bool:
    """Check whether a host misses a volume. `is_listed`: engines report the volume under this name."""
    if not _is_expected(tables, name):
        return False
    missed = [decode(stored.notice.text, VolumeVanished) for notices in tables.notices.values() for stored in notices]
    if any(cause is not None and cause.volume == name for cause in missed):
        return True
    lists = [tables.volumes.found.get(engine, (name,)) for engine in tables.volumes.places[name].engines]
    is_absent = is_listed and not is_anonymous(name) and not any(name in names for names in lists)
    return is_absent and not tasks_with(tables, name)  # The list may be older than a new replica.


def _is_expected(tables: ClusterTables, name: str) -> bool:
    place, backups = tables.volumes.places.get(name), tables.backups.get(name)
    if place is None or not place.has_data or tables.databases.with_volume(name) is not None:
        return False
    if backups is None or not backups.may_have_backups:
        return True
    return all(settings.volume != name for settings in backed_up(tables.services))
