"""Finds volumes that are being moved, that a new image has left behind, or whose backups are unsafe."""

from collections.abc import Iterable, Iterator, Sequence

from ..responses import ProblemView
from ..state.machine import ClusterState
from ..state.specs.databases.backups import list_unpaused_databases
from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import is_mounted
from ..state.tables.volume_moves import VolumeMove
from .kinds import problem
from .words import sentence

DROPPED_MS = 24 * 3_600_000
"""How long after a deployment the status names a volume that it has left behind."""


def move_problems(moves: Iterable[VolumeMove]) -> Iterator[ProblemView]:
    for move in moves:
        volume = move.named_volumes[0]
        if move.problem:
            yield problem("volume-not-moved", volume=volume, node=move.node, reason=sentence(move.problem))
        else:
            yield problem("volume-moving", volume=volume, node=move.node)


def dropped_volume_problems(state: ClusterState, wall_ms: int) -> Iterator[ProblemView]:
    """Report the data that services have lost sight of, because their new image declares no volume for it."""
    for service in state.service_table():
        if not service.dropped_paths or service.spec.is_job or wall_ms - service.deployed_ms > DROPPED_MS:
            continue
        # The cluster keeps no record of the volumes of global services.
        is_deleted = not (service.spec.is_global or state.volumes.slots_with_data(service.name))
        if is_deleted:
            continue
        for path in service.dropped_paths:
            if not is_mounted(service.spec, path):
                yield problem("volume-dropped", service=service.name, path=path)


def unpaused_problems(specs: Sequence[ServiceSpec]) -> Iterator[ProblemView]:
    """Report the databases of a stack that are backed up without a pause or a dump."""
    for backup in list_unpaused_databases(specs):
        yield problem("backup-not-paused", volume=backup.volume)
