"""Proposes the lines that remove the weaknesses which a rehearsal has found. Only what can really run is proposed."""

from collections.abc import Callable, Iterator, Sequence
from math import inf

from msgspec.structs import replace

from ..parsing.compose.extensions import OURS
from ..state.specs.backups import Keep
from ..state.specs.containers import Mount
from ..state.specs.directories import overlap
from ..state.specs.privileges import privileges_of
from ..state.specs.volumes import name_of, staying_mounts, written_mounts
from .advice import Cost, Proposal, Remedy, measure_harm
from .copies import list_copied_services
from .events import find_backups
from .guesses import has_data, is_rebuilt, may_migrate, may_run_twice
from .known_images import is_cache, is_postgres
from .one_offs import states_restart
from .overrides import (
    DESTINATION,
    PASSWORD,
    REQUIRED,
    change_service,
    configure_volume,
    find_entry,
    mount_read_only,
    name_volume,
)
from .project import UNKNOWN_PATH, Document, Project, merge_documents
from .verdicts import DataVerdict, Verdicts, list_data

_HOURLY = "0 * * * *"
KEEP = {"hourly": 24, "daily": 7, "weekly": 4}

Choices = list[Proposal]
"""The proposals for one weakness, the best first."""
ChangeProject = Callable[[Document], Project | None]
"""Reads the project with an override file. None if a deployment would refuse it."""


def propose_against_releases(project: Project, rows: Sequence[Verdicts]) -> Iterator[Choices]:
    """Propose a careful update for each service that a release takes down. The failed update of a service with data is
    paused on purpose, because the new version may have migrated the data, and no proposal changes this."""
    rows = [row for row in rows if row.event.kind in ("good-release", "bad-release")]
    for name in project.released:
        if measure_harm(project, name, rows).down_s and not has_data(project, name):
            yield [*_propose_updates(project, name, waits=any(row.downtimes[name].own_s == inf for row in rows))]


def _propose_updates(project: Project, name: str, *, waits: bool) -> Iterator[Proposal]:
    spec = project.specs[name]
    action = ""
    if not spec.update.failure_action:
        action = "pause" if may_migrate(project, name) else "rollback"
    on_failure = {"failure_action": action} if action else {}

    def propose(config: Document, more: Document, *costs: Cost) -> Proposal:
        change = change_service(project, name, ({"deploy": {"update_config": config}} if config else {}) | more)
        costs += ("rollback",) if action == "rollback" else ()
        return Proposal(services=(name,), remedy="update", change=change, costs=frozenset(costs))

    port = next((port.target or port.published for port in spec.ports if port.protocol == "tcp"), 0)
    if spec.update.order != "stop-first" and (port or spec.healthcheck) and may_run_twice(project, name):
        order = {} if spec.update.order else {"order": "start-first"}
        if order:  # What starts first is rolled back by default.
            yield propose(order | (on_failure if action == "pause" else {}), {}, "start-first")
        # Only a stack that is not like Compose's needs more than the order.
        check = {OURS: {"healthcheck": {"tcp": port}}} if spec.healthcheck is None else {}
        if check or action == "rollback":
            yield propose(order | on_failure, check, "start-first")
    if waits and action == "rollback":
        yield propose(on_failure, {})


def propose_against_crashes(project: Project, rows: Sequence[Verdicts]) -> Iterator[Choices]:
    """Propose a restart for each service that stays down after a crash, unless the file says that it should. Only
    failures are restarted, because the service may be one that exits when its work is done."""
    rows = [row for row in rows if row.event.kind == "crash"]
    for name in project.specs:
        is_stated = states_restart(project.document["services"][project.shorten(name)])
        if measure_harm(project, name, rows).down_s == inf and not is_stated:
            change = change_service(project, name, {"restart": "on-failure"})
            yield [Proposal(services=(name,), remedy="restart", change=change)]


def propose_against_losses(project: Project, rows: Sequence[Verdicts], change: ChangeProject) -> Iterator[Choices]:
    """Propose changes for the services that a lost host takes down, or whose data is lost with it."""
    rows = [row for row in rows if row.event.kind == "lose"]
    if not rows:
        return
    losses = _Losses(project, rows, change)
    copied, copies = list_copied_services(project), losses.propose_copies()
    if copies is not None:
        yield [copies]
        copied = [*copies.services]
    for group in group_by_data(project):
        if any(project.specs[name].is_global for name in group):
            continue
        is_copied = any(name in copied for name in group)
        is_harmed = any(measure_harm(project, name, rows).down_s for name in group) or losses.list_lost(group)
        if is_harmed and not is_copied:
            yield [*losses.propose_for_group(group)]
        if is_copied or not losses.list_lost(group):
            yield [*losses.propose_precautions(group)]


class _Losses:
    """What lost hosts have done to a project."""

    def __init__(self, project: Project, rows: Sequence[Verdicts], change: ChangeProject) -> None:
        self._project = project
        self._has_majority = len(project.surroundings.hosts) >= 3
        self._lost = {data.volume: data for row in rows for data in row.data.values() if data.verdict == "lost"}
        read_only = self._make_read_only([*project.specs])
        self._freed = (change(read_only.change) if read_only.change else None) or project
        """The project in which all settings are read-only. Small files then travel with their replicas."""

    def list_lost(self, group: Sequence[str]) -> list[DataVerdict]:
        return [data for data in self._lost.values() if data.service in group]

    def propose_for_group(self, group: tuple[str, ...]) -> Iterator[Proposal]:
        """Yield the proposals for services that share their data, or for a single one, the best first."""
        project, lost, (name, *others) = self._project, self.list_lost(group), group
        read_only = self._make_read_only(group)
        can_move = self._has_majority and not any(member in self._freed.surroundings.ties for member in group)
        can_move &= all(data.mount.target != UNKNOWN_PATH for data in lost)
        if not lost:
            if not others and self._can_double(name):
                service = project.document["services"][project.shorten(name)]
                lines = {"scale": 2} if "scale" in service else {"deploy": {"replicas": 2}}
                yield _combine(read_only, "replicas", [change_service(project, name, lines)])
            if can_move and read_only.change:
                yield read_only
            return
        needed = [data for data in lost if not _is_dispensable(project, data)]
        kept = [data for data in needed if data.mount.source]
        if kept and not others and self._can_have_standbys(name, lost):
            standbys = _combine(read_only, "standbys", [change_service(project, name, {OURS: {"standbys": 2}})])
            yield self._back_up(standbys, kept, [])
        if can_move and kept == needed:
            anywhere = [(data, {"anywhere": True}) for data in lost if data not in kept]
            restore = self._back_up(_combine(read_only, "backup" if kept else "cache", []), kept, anywhere)
            yield from [restore] if restore.change else ()
        backup = self._back_up(Proposal(services=group, remedy="backup", change={}, moves=False), kept, [])
        yield from [backup] if backup.change else ()

    def propose_precautions(self, group: tuple[str, ...]) -> Iterator[Proposal]:
        """Propose backups for data that survives a lost host, because standbys and copies also replicate every
        mistake."""
        project, known = self._project, find_backups(self._project)
        named = {data.volume: data for name in group for data in list_data(project, name) if data.mount.source}
        kept = [data for data in named.values() if data.volume not in known and not _is_dispensable(project, data)]
        precaution = Proposal(services=group, remedy="backup", change={}, moves=False, is_precaution=True)
        backup = self._back_up(precaution, kept, [])
        if backup.change:
            yield backup

    def propose_copies(self) -> Proposal | None:
        """Propose copies if all lost data already has backups, because copies are no substitute for backups. Copies
        need named volumes."""
        project = self._project
        mounts = {name: staying_mounts(spec.volumes) for name, spec in project.specs.items() if not spec.standbys}
        services = tuple([name for name, staying in mounts.items() if staying])
        is_possible = self._has_majority and not any(spec.copies > 1 for spec in project.specs.values())
        is_possible &= all(mount.type == "volume" for staying in mounts.values() for mount in staying)
        is_possible &= not any(name in project.surroundings.ties for name in services)
        if is_possible and self._lost and all(data.has_backup for data in self._lost.values()):
            return Proposal(services=services, remedy="copies", change={OURS: {"copies": 2}})
        return None

    def _can_double(self, name: str) -> bool:
        spec, hosts = self._project.specs[name], self._project.surroundings.hosts
        is_single = spec.replicas == 1 and spec.autoscale is None
        is_free = len(hosts) > 1 and name not in self._freed.surroundings.ties
        return is_single and is_free and may_run_twice(self._freed, name)

    def _can_have_standbys(self, name: str, lost: Sequence[DataVerdict]) -> bool:
        """Check whether standbys can be proposed for a service. The project's own files are no obstacle, because they
        are sent to all members, but other files and permissions exist on only one host."""
        spec, surroundings = self._project.specs[name], self._project.surroundings
        has_volume = [data.mount.type for data in lost] == ["volume"]
        uses_host = any(mount.type == "bind" and mount.source not in surroundings.paths for mount in spec.volumes)
        is_kept = name in surroundings.replicas  # A running service keeps its mounts and its tie.
        is_free = name not in surroundings.ties or not (uses_host or is_kept or any(privileges_of(spec)))
        return self._has_majority and is_postgres(spec.image) and not spec.standbys and has_volume and is_free

    def _back_up(
        self, proposal: Proposal, kept: Sequence[DataVerdict], others: Sequence[tuple[DataVerdict, Document]]
    ) -> Proposal:
        """Add backups of the `kept` volumes to a proposal, together with their costs, and add the given settings of the
        `others`."""
        with_restore = proposal.moves and proposal.remedy != "standbys"
        backups = [(data, self._complete_backup(data, with_restore=with_restore)) for data in kept]
        costs = [cost for data, settings in backups for cost in self._list_costs(data, settings)]
        pausing = [data for data, settings in backups if "password" in settings.get("backup", ())]
        users = [name for data in pausing for name in _list_users(self._project, data)]
        paused = [name for name in users if written_mounts(self._project.specs[name])]
        configured = self._configure(proposal, [*others, *backups])
        return replace(configured, costs=frozenset(costs), paused=tuple(paused))

    def _complete_backup(self, data: DataVerdict, *, with_restore: bool) -> Document:
        """Return the settings that a volume lacks for a recent backup on another machine."""
        project = self._project
        known = find_backups(project).get(data.volume)
        backup: Document = {} if data.has_backup else {"to": REQUIRED[DESTINATION]}
        if known is None:
            backup |= {"password": REQUIRED[PASSWORD]}
        backup |= {} if known and known.schedule else {"schedule": _HOURLY}
        backup |= {"keep": KEEP} if backup and (known is None or known.keep == Keep()) else {}
        restore = {"on_loss": "restore"} if with_restore and not (known and known.restore_after_s is not None) else {}
        return ({"backup": backup} if backup else {}) | restore

    def _list_costs(self, data: DataVerdict, settings: Document) -> list[Cost]:
        backup = settings.get("backup", {})
        applies: dict[Cost, bool] = {
            "destination": "to" in backup,
            "hourly": "schedule" in backup,
            "keep": "keep" in backup,
            "pruning": "keep" in backup and "to" not in backup,
            "restore": "on_loss" in settings,
            "cache": is_cache(self._project.specs[data.service].image),
        }
        return [cost for cost, is_true in applies.items() if is_true]

    def _configure(self, proposal: Proposal, wanted: Sequence[tuple[DataVerdict, Document]]) -> Proposal:
        """Add settings of volumes to a proposal. Anonymous volumes need a name for that."""
        project, changes, names = self._project, list[Document](), list[str]()
        for data, settings in wanted:
            if not data.mount.source:
                key, change = name_volume(project, data.service, data.mount, settings)
                changes, names = [*changes, change], [*names, key]
            elif settings:
                users = [(name, mount) for name in proposal.services for mount in _find_writers(project, name, data)]
                changes += [*filter(None, [configure_volume(project, *user, settings) for user in users])][:1]
        return replace(_combine(proposal, proposal.remedy, changes), new_volumes=tuple(names))

    def _make_read_only(self, group: Sequence[str]) -> Proposal:
        """Propose `:ro` for the settings of these services, wherever they are mounted."""
        project, settings = self._project, self._project.surroundings.settings
        paths = [mount.source for name in group for mount in project.specs[name].volumes if mount.source in settings]
        changes = [
            mount_read_only(project, name, mount)
            for name, spec in project.specs.items()
            for mount in spec.volumes
            if mount.source in paths and not mount.read_only and find_entry(project, name, mount) is not None
        ]
        written = tuple(dict.fromkeys(map(project.write_path, paths)))
        change = merge_documents({}, changes)
        return Proposal(services=tuple(group), remedy="read-only", change=change, read_only=written)


def list_anonymous_data(project: Project) -> list[DataVerdict]:
    """List the anonymous volumes that deserve backups. No proposal gives them a name, because they would start
    empty."""
    anonymous = [data for name in project.specs for data in list_data(project, name) if not data.mount.source]
    return [data for data in anonymous if data.mount.target != UNKNOWN_PATH and not _is_dispensable(project, data)]


def _is_dispensable(project: Project, data: DataVerdict) -> bool:
    """Check whether a volume's data can be lost without harm. A cache's named volume is not dispensable, because the
    user may have named it to keep its data, unless the cache saves nothing."""
    is_unnamed_cache = not data.mount.source and is_cache(project.specs[data.service].image)
    is_empty = data.service in project.volatile and len(_list_users(project, data)) == 1
    return is_unnamed_cache or is_empty or (data.mount.type == "volume" and is_rebuilt(data.mount))


def _list_users(project: Project, data: DataVerdict) -> list[str]:
    """List the services that mount a volume, or a directory around or within it."""
    source = data.mount.source
    return [
        name
        for name, spec in project.specs.items()
        if name == data.service
        or (source and any(source == mount.source or overlap(source, mount.source) for mount in spec.volumes))
    ]


def _find_writers(project: Project, service: str, data: DataVerdict) -> list[Mount]:
    mounts = project.specs[service].volumes
    return [mount for mount in mounts if mount.source == data.mount.source and not mount.read_only]


def group_by_data(project: Project) -> list[tuple[str, ...]]:
    """Group the services that share a volume or a directory, directly or not."""
    groups: list[tuple[tuple[str, ...], list[str]]] = []
    for name, spec in project.specs.items():
        mounts = [mount for mount in staying_mounts(spec.volumes) if mount.source not in project.surroundings.settings]
        own = [name_of(mount, project.stack) for mount in mounts]
        joined = [group for group in groups if any(a == b or overlap(a, b) for a in own for b in group[1])]
        groups = [group for group in groups if group not in joined]
        members = [member for group in joined for member in group[0]]
        groups.append(((*members, name), [*own, *[volume for group in joined for volume in group[1]]]))
    return [members for members, _ in groups]


def _combine(proposal: Proposal, remedy: Remedy, changes: Sequence[Document]) -> Proposal:
    return replace(proposal, remedy=remedy, change=merge_documents(proposal.change, changes))
