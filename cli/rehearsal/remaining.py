"""Says which services stay down until a person intervenes after a lost host, a crash or a bad release, and why."""

from collections.abc import Iterator
from math import inf

from raftyard.actors.errors import command_line
from raftyard.actors.rehearsal.guesses import may_migrate
from raftyard.actors.rehearsal.project import Project
from raftyard.actors.rehearsal.proposals import group_by_data
from raftyard.actors.rehearsal.rehearsal import Report
from raftyard.actors.rehearsal.verdicts import Verdicts
from raftyard.actors.state.specs.privileges import privileges_of
from raftyard.actors.state.specs.volumes import staying_mounts

from .words import list_names, list_services


def list_remaining(report: Report) -> Iterator[str]:
    """Yield a sentence for each reason. Services that are only down because of a dependency are left out; the table
    shows them."""
    reasons: dict[str, dict[str, None]] = {}
    for row in report.rows:
        waiting = [down.name for down in row.downtimes.values() if down.own_s == inf and not down.is_domain]
        for name in waiting:
            if reason := _explain_wait(report, row, name):
                reasons.setdefault(reason, {})[name] = None
    for reason, names in reasons.items():
        yield f"{list_services(report.project, [*names])}: {reason}."


def _explain_wait(report: Report, row: Verdicts, name: str) -> str:
    project = report.project
    match row.event.kind:
        case "lose":
            return _explain_loss(report, row, name)
        case "crash" if project.specs[name].restart.condition == "none":
            return "the restart policy allows no restart after a crash"
        case "crash" if through := row.downtimes[name].through:
            return f"a new replica waits for {list_services(project, through)}"
        case "bad-release" if may_migrate(project, name) and not project.specs[name].update.failure_action:
            return "a failed update is paused on purpose, because the new version may have migrated data"
        case "bad-release":
            return "until a bad release is undone"
    return ""


def _explain_tie(project: Project, name: str) -> str:
    spec = project.specs[name]
    sources = [*dict.fromkeys([mount.source for mount in spec.volumes if mount.type == "bind"])]
    paths = [*map(project.write_path, sources)]
    tie = f"tied to its host by {list_names(paths) or 'permissions'}"
    if not sources or not project.surroundings.sendable.issuperset(sources) or any(privileges_of(spec)):
        return tie
    command = command_line("up", *[word for path in paths for word in ("--send", path)])
    return f"{tie}; if nothing writes there, `{command}` lets the files follow it"


def _explain_loss(report: Report, row: Verdicts, name: str) -> str:
    project = report.project
    spec, surroundings = project.specs[name], project.surroundings
    if len(surroundings.hosts) < 3:
        return "it takes three hosts to replace a lost one"
    if name in surroundings.ties:
        return _explain_tie(project, name)
    group = next(group for group in group_by_data(project) if name in group)
    if tied := [other for other in group if other in surroundings.ties]:
        return f"shares a volume with {list_services(project, tied)}, and so its host"
    if spec.placement.all_constraints:
        return "no other host satisfies its constraints"
    if staying_mounts(spec.volumes) or any(data.service == name for data in row.data.values()):
        return "its volumes are only on the lost host"
    if through := row.downtimes[name].through:
        return f"a new replica waits for {list_services(project, through)}"
    return "no other host has room for it"
