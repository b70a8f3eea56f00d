"""Proposes the lines of a Compose file that remove a weakness, and checks them against a rehearsal that has them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Literal

import msgspec

from ..parsing.compose.document import OURS
from ..parsing.errors import InvalidCall
from .copies import list_copied_services
from .events import Kind, find_backups
from .known_images import is_cache, is_postgres
from .project import REMOTE_REPOSITORY, Document, Project, change_project, find_target, merge_documents
from .verdicts import DataVerdict, Verdicts

MAX_REMAINING_SHARE = 0.5
"""Advice helps if at most this share of a downtime or a loss remains, and nothing gets worse."""
_HOURLY = "0 * * * *"

Remedy = Literal["replicas", "standbys", "copies", "cache", "backup", "update"]


class Harm(msgspec.Struct, frozen=True, kw_only=True):
    """The worst that one kind of event does to a service itself. Infinite if there is no limit."""

    down_s: float = 0.0
    lost_s: float = 0.0


class Advice(msgspec.Struct, frozen=True, kw_only=True):
    """A `change` of the Compose file for one service, and its effect on the kinds of events that it improves."""

    service: str
    remedy: Remedy
    change: Document
    effects: dict[Kind, tuple[Harm, Harm]] = {}
    """Without the change, and with it."""


def propose_against_losses(project: Project, rows: Sequence[Verdicts]) -> list[Advice]:
    """Propose changes for the services that a lost host takes down, or whose data it takes along."""
    lost, copied = _group_losses(rows), list_copied_services(project)
    proposals = []
    for name, spec in project.specs.items():
        if name in copied:
            continue
        if name in lost and not spec.is_global:
            proposals.append(_propose_for_data(project, name, [*lost[name].values()]))
        elif measure_harm(project, name, rows).down_s and spec.mode == "replicated" and spec.replicas == 1:
            service = project.document["services"][project.shorten(name)]
            replicas = {"scale": 2} if "scale" in service else {"deploy": {"replicas": 2}}
            proposals.append(_advise(project, name, "replicas", replicas))
    return [advice for advice in proposals if advice.change]


def propose_copies(project: Project, rows: Sequence[Verdicts]) -> list[Advice]:
    """Propose copies if some data could otherwise only return from a backup. They gather all volumes on one host, so
    only the loss of every host shows their effect."""
    has_copies = any(spec.copies > 1 for spec in project.specs.values())
    remedies = [advice.remedy for advice in propose_against_losses(project, rows)]
    is_needed = "backup" in remedies or any(data.has_backup for row in rows for data in row.data.values())
    if has_copies or not is_needed or len(rows) < len(project.surroundings.hosts):
        return []
    changes: list[Document] = [{OURS: {"copies": 2}}]
    for name, spec in project.specs.items():
        anonymous = [mount for mount in spec.volumes if mount.type == "volume" and not mount.source]
        changes += [_name_volume(project.shorten(name), mount.target, {}) for mount in anonymous]
    return [Advice(service=name, remedy="copies", change=merge_documents({}, changes)) for name in _group_losses(rows)]


def _group_losses(rows: Sequence[Verdicts]) -> dict[str, dict[str, DataVerdict]]:
    """Group the data that is lost by service and volume."""
    lost: dict[str, dict[str, DataVerdict]] = {}
    for data in [data for row in rows for data in row.data.values() if data.verdict == "lost"]:
        lost.setdefault(data.service, {})[data.volume] = data
    return lost


def propose_against_releases(project: Project, rows: Sequence[Verdicts]) -> list[Advice]:
    """Propose a health check and a careful update for the services that a release takes down."""
    proposals = []
    for name in project.released:
        spec = project.specs[name]
        if not measure_harm(project, name, rows).down_s:
            continue
        is_alone = spec.is_global or any(mount.type == "volume" and not mount.anywhere for mount in spec.volumes)
        update = {} if is_alone or spec.update.order == "start-first" else {"order": "start-first"}
        update |= {} if spec.update.failure_action == "rollback" else {"failure_action": "rollback"}
        lines: Document = {"deploy": {"update_config": update}} if update else {}
        if spec.healthcheck is None and not spec.standbys:
            port = next((port.target or port.published for port in spec.ports if port.protocol == "tcp"), 0)
            lines |= {OURS: {"healthcheck": {"tcp": port}}} if port else {"healthcheck": {"test": "YOUR-CHECK"}}
        proposals += [_advise(project, name, "update", lines)] if lines else []
    return proposals


def select_valid(project: Project, proposals: Sequence[Advice]) -> list[Advice]:
    """Drop the proposals that a server would refuse, alone or beside the others."""
    if _is_valid(project, *proposals):
        return [*proposals]
    valid: list[Advice] = []
    for advice in proposals:
        valid += [advice] if _is_valid(project, *valid, advice) else []
    return valid


def confirm_advice(
    project: Project, proposals: Sequence[Advice], before: Sequence[Verdicts], after: Sequence[Verdicts]
) -> Iterator[Advice]:
    """Yield the proposals that have helped. `after` are the same events as `before`, with all proposals applied."""
    kinds = dict.fromkeys(row.event.kind for row in after)
    for advice in proposals:
        harms = {
            kind: (
                measure_harm(project, advice.service, [row for row in before if row.event.kind == kind]),
                measure_harm(project, advice.service, [row for row in after if row.event.kind == kind]),
            )
            for kind in kinds
        }
        effects = {kind: pair for kind, pair in harms.items() if _is_much_better(*pair)}
        if effects and not any(_is_much_better(new, old) for old, new in harms.values()):
            yield msgspec.structs.replace(advice, effects=effects)


def measure_harm(project: Project, service: str, rows: Sequence[Verdicts]) -> Harm:
    """Find the worst that these events do to a service, apart from what it depends on."""
    sources = {mount.source for mount in project.specs[service].volumes if mount.source}
    data = [one for row in rows for one in row.data.values() if one.service == service or one.mount.source in sources]
    return Harm(
        down_s=max((row.downtimes[service].own_s for row in rows if service in row.downtimes), default=0.0),
        lost_s=max((one.lost_s for one in data), default=0.0),
    )


def _is_much_better(old: Harm, new: Harm) -> bool:
    pairs = (old.down_s, new.down_s), (old.lost_s, new.lost_s)
    return any(now < was and now <= was * MAX_REMAINING_SHARE for was, now in pairs)


def _advise(project: Project, name: str, remedy: Remedy, lines: Document) -> Advice:
    return Advice(service=name, remedy=remedy, change={"services": {project.shorten(name): lines}})


def _propose_for_data(project: Project, name: str, lost: Sequence[DataVerdict]) -> Advice:
    spec = project.specs[name]
    if is_postgres(spec.image) and len(project.surroundings.hosts) >= 3:
        standbys = _advise(project, name, "standbys", {OURS: {"standbys": 2}})
        if _is_valid(project, standbys):
            return standbys
    # Whoever has named the volume of a cache wants to keep its data.
    is_dispensable = is_cache(spec.image) and not any(data.mount.source for data in lost)
    settings = [{"anywhere": True} if is_dispensable else _complete_backup(project, data) for data in lost]
    changes = [_configure_volume(project, data, ours) for data, ours in zip(lost, settings, strict=True) if ours]
    return Advice(service=name, remedy="cache" if is_dispensable else "backup", change=merge_documents({}, changes))


def _is_valid(project: Project, *proposals: Advice) -> bool:
    try:
        change_project(project, [advice.change for advice in proposals])
    except InvalidCall:
        return False
    return True


def _complete_backup(project: Project, data: DataVerdict) -> Document:
    """Return the settings that a volume lacks to continue from a recent backup on another host."""
    known = find_backups(project).get(data.volume)
    backup: Document = {} if known and known.schedule else {"schedule": _HOURLY}
    backup |= {} if data.has_backup else {"to": REMOTE_REPOSITORY}
    backup |= {} if known else {"password": "YOUR-PASSWORD", "pause": True}
    restore = {} if known and known.restore_after_s is not None else {"on_loss": "restore"}
    return ({"backup": backup} if backup else {}) | restore


def _configure_volume(project: Project, data: DataVerdict, settings: Document) -> Document:
    """Return the change that gives settings to a volume. An anonymous volume needs a name for that."""
    service, mount = project.shorten(data.service), data.mount
    entries = project.document["services"][service].get("volumes", ())
    entry = next((entry for entry in entries if find_target(entry) == mount.target), None)
    if entry is None:
        return {}  # It is inherited from a service that gets advice of its own.
    if mount.type == "bind":
        ours = merge_documents(entry.get(OURS, {}) if isinstance(entry, dict) else {}, [settings])
        bind = {"type": "bind", "source": mount.source, "target": mount.target, OURS: ours}
        return {"services": {service: {"volumes": [bind]}}}
    if key := entry.get("source") if isinstance(entry, dict) else entry.rpartition(f":{mount.target}")[0]:
        return {"volumes": {key: {OURS: settings}}}
    return _name_volume(service, mount.target, {OURS: settings})


def _name_volume(service: str, target: str, definition: Document) -> Document:
    key = f"{service}-{target.rpartition('/')[2]}"
    return {"services": {service: {"volumes": [f"{key}:{target}"]}}, "volumes": {key: definition}}
