"""Finds the data of directories that no replica has used yet.

Engines list their volumes by themselves, but have to be asked for directories. Until all have answered, replicas wait.
Once the first one starts, the log has the place of the data, as for any volume, and nobody is asked any more.
"""

from ..specs.directories import is_directory
from ..specs.volumes import LOST
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.volume_places import places_changed
from ..values.changes import Change
from ..values.commands import RecordDirectory
from ..values.records import Outcome


def unplaced_directories(tables: ClusterTables) -> tuple[str, ...]:
    """The directories that services mount, and for which the log has no place."""
    known = tables.volumes.places
    names = [name for service in tables.services if service.spec.volumes for name in service.volumes]
    unplaced = [name for name in names if name not in known or known[name].engines == (LOST,)]
    return tuple(dict.fromkeys(filter(is_directory, unplaced)))


def record_directory(tables: ClusterTables, change: Change, command: RecordDirectory) -> Outcome:
    """Record where a directory's data is, so that replicas can start there."""
    volumes, path = tables.volumes, command.path
    if volumes.directories.get(path, ()) == command.fingerprints:
        return Outcome(duplicate=True)
    if command.fingerprints:
        volumes.directories[path] = command.fingerprints
    else:
        del volumes.directories[path]
    with_data = [engine for engine, fingerprint in command.fingerprints if fingerprint]
    if volumes.accepts_any_copy(path) and not all(volumes.moving.has_leftover(other, path) for other in with_data):
        del volumes.places[path]  # Its data is not lost.
    places_changed(tables, change)
    return Outcome(services=True)


HANDLERS: Handlers = {RecordDirectory: record_directory}
