"""Turns what was seen during an event into verdicts on services, domains and data."""

from collections.abc import Iterable, Iterator, Sequence
from graphlib import TopologicalSorter
from itertools import pairwise
from math import inf
from typing import Literal

import msgspec

from ..leader.services.cron_schedules import due_after
from ..runtimes.simulated.volumes import DECLARED_PATH
from ..state.specs.backups import VolumeBackup
from ..state.specs.containers import Mount
from ..state.specs.volumes import is_among, name_of, staying_mounts
from .copies import find_longest_loss_s, list_copied_services
from .events import MAX_RESTORE_DELAY_S, Event, find_backups
from .performance import Interval, Observation, find_domains
from .project import Project

_SCHEDULE_FROM_MS = 1_767_225_600_000
"""The beginning of 2026. Any date would do."""
_BACKUPS_COMPARED = 100


class Downtime(msgspec.Struct, frozen=True, kw_only=True):
    """For how long a service or a domain is down. Times are infinite if it waits for a host or a person."""

    name: str
    is_domain: bool
    down_s: float
    own_s: float
    """The downtime of the service itself, without the time during which only its dependencies are down."""
    through: tuple[str, ...]
    """The services that it depends on, directly or not, which are down themselves."""

    @property
    def verdict(self) -> Literal["stays-up", "returns", "waits"]:
        if self.down_s == inf:
            return "waits"
        return "returns" if self.down_s else "stays-up"


class DataVerdict(msgspec.Struct, frozen=True, kw_only=True):
    """What happens to a volume in an event. The verdict `stays` means that the volume keeps a service on a drained
    host."""

    volume: str
    """Its name in the cluster. Anonymous volumes are called `SERVICE:PATH`."""
    service: str
    mount: Mount
    verdict: Literal["stays", "waits", "lost"]
    lost_s: float = 0.0
    """The longest time whose writes can be lost. Infinite if nothing limits it."""
    has_backup: bool = False
    """Whether a backup survives the event."""


class Verdicts(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one event. `downtimes` has all services and domains, and `data` only the affected volumes."""

    event: Event
    downtimes: dict[str, Downtime]
    data: dict[str, DataVerdict]
    unplaced: dict[str, int]
    """The number of replicas that find no host, by service."""


def judge_event(project: Project, event: Event, seen: Observation) -> Verdicts:
    """Follow outages through `depends_on`, and find the data that is lost or waits."""
    own = _add_restore_delays(project, seen.outages) if event.is_outage else seen.outages
    downtimes: dict[str, Downtime] = {}
    totals: dict[str, list[Interval]] = {}
    domains = find_domains(project)
    needs = {name: [*spec.depends_on] for name, spec in project.specs.items()}
    needs |= {domain: [service] for domain, service in domains.items()}
    for name in TopologicalSorter(needs).static_order():
        # A job is never down itself, but whoever waits for a migration usually needs its database, too.
        totals[name] = _unite([*own.get(name, ()), *[span for other in needs[name] for span in totals[other]]])
        causes = [cause for other in needs[name] for cause in (other, *downtimes[other].through) if cause in own]
        downtimes[name] = Downtime(
            name=name,
            is_domain=name in domains,
            down_s=_measure_s(totals[name]),
            own_s=_measure_s(own.get(name, ())),
            through=tuple(dict.fromkeys(causes)),
        )
    return Verdicts(
        event=event,
        downtimes={name: downtimes[name] for name in needs if name in domains or project.is_lasting(name)},
        data={data.volume: data for data in _judge_data(project, event, seen)},
        unplaced={
            name: count
            for name, count in seen.unplaced.items()
            # As in `plan loss`, a lost member only counts if its database stops.
            if not project.specs[name].standbys or downtimes[name].own_s == inf
        },
    )


def select_worst(runs: Sequence[Verdicts]) -> Verdicts:
    """Combine the runs of one event with several seeds."""
    data = sorted([data for run in runs for data in run.data.values()], key=lambda data: data.lost_s)
    return Verdicts(
        event=runs[0].event,
        downtimes={
            name: max((run.downtimes[name] for run in runs), key=lambda down: (down.down_s, down.own_s))
            for name in runs[0].downtimes
        },
        data={worst.volume: worst for worst in data},
        unplaced={name: max(other.unplaced.get(name, 0) for other in runs) for run in runs for name in run.unplaced},
    )


def _add_restore_delays(project: Project, outages: dict[str, list[Interval]]) -> dict[str, list[Interval]]:
    """Lengthen each outage that was ended by a restore, adding the part of the restore's delay that was not
    simulated."""
    backups, lengthened = find_backups(project), dict(outages)
    for name, spec in project.specs.items():
        mounted = [backups.get(name_of(mount, project.stack)) for mount in staying_mounts(spec.volumes)]
        delays_s = [backup.restore_after_s for backup in mounted if backup and backup.restore_after_s is not None]
        if name in outages and delays_s and not spec.standbys:
            *earlier, (start_s, end_s) = outages[name]
            lengthened[name] = [*earlier, (start_s, end_s + max(0.0, max(delays_s) - MAX_RESTORE_DELAY_S))]
    return lengthened


def _unite(intervals: Iterable[Interval]) -> list[Interval]:
    united: list[Interval] = []
    for start_s, end_s in sorted(intervals):
        if united and start_s <= united[-1][1]:
            united[-1] = united[-1][0], max(end_s, united[-1][1])
        else:
            united.append((start_s, end_s))
    return united


def _measure_s(intervals: Iterable[Interval]) -> float:
    return sum((end_s - start_s for start_s, end_s in intervals), 0.0)


def _judge_data(project: Project, event: Event, seen: Observation) -> Iterator[DataVerdict]:
    backups, lost = find_backups(project), [name for name, lost_s in seen.lost_s.items() if lost_s]
    for service, spec in project.specs.items():
        waits = event.is_outage and _measure_s(seen.outages.get(service, ())) == inf
        stays = event.kind == "drain" and service in seen.staying and not spec.is_global and not spec.standbys
        for verdict in list_data(project, service):
            name, mount = verdict.volume, verdict.mount
            if name in lost and service in list_copied_services(project):
                lost_s = max(seen.lost_s[name], find_longest_loss_s(is_isolated=event.kind == "isolate"))
                yield msgspec.structs.replace(verdict, verdict="lost", lost_s=lost_s)
            elif any(_is_volume_of(other, name, service, mount) for other in lost):
                backup = backups.get(name)
                survivor = None if backup is None or backup.to.startswith("/") else backup
                lost_s = inf if survivor is None else _find_longest_interval_s(survivor)
                yield msgspec.structs.replace(verdict, verdict="lost", lost_s=lost_s, has_backup=survivor is not None)
            elif waits or stays:
                yield msgspec.structs.replace(verdict, verdict="waits" if waits else "stays")


def list_data(project: Project, service: str) -> Iterator[DataVerdict]:
    """Yield the volumes of a service, before any event has affected them."""
    for mount in _list_data_mounts(project, service):
        name = name_of(mount, project.stack) if mount.source else f"{service}:{mount.target}"
        yield DataVerdict(volume=name, service=service, mount=mount, verdict="waits")


def _list_data_mounts(project: Project, service: str) -> list[Mount]:
    """List the mounts to which a service writes data that only one host has. For jobs, anonymous volumes do not
    count."""
    spec, settings = project.specs[service], project.surroundings.settings
    mounts = (*spec.volumes, *[Mount(target=path) for path in project.image_volumes.get(service, ())])
    anonymous = [
        mount for mount in mounts if mount.type == "volume" and not mount.source and project.is_lasting(service)
    ]
    staying = [mount for mount in staying_mounts(spec.volumes) if mount.source not in settings]
    return [mount for mount in (*staying, *anonymous) if not mount.read_only]


def _is_volume_of(simulated: str, name: str, service: str, mount: Mount) -> bool:
    if mount.source:
        return is_among(simulated, (name,))
    return simulated.startswith(f"{service}.") and simulated.endswith((mount.target, DECLARED_PATH))


def _find_longest_interval_s(backup: VolumeBackup) -> float:
    """Find the longest time between two scheduled backups."""
    times_ms: list[int] = []
    due_ms = due_after(backup, _SCHEDULE_FROM_MS) if backup.schedule else None
    while due_ms is not None and len(times_ms) < _BACKUPS_COMPARED:
        times_ms.append(due_ms)
        due_ms = due_after(backup, due_ms)
    return max(((later - earlier) / 1_000 for earlier, later in pairwise(times_ms)), default=inf)
