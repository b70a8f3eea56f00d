"""A rehearsal as JSON. Services and volumes have their names in the cluster, and times without a limit are null."""

from collections.abc import Sequence
from math import inf

from raftyard.actors.rehearsal.advice import Advice, Harm
from raftyard.actors.rehearsal.guesses import list_stores_without_volume, list_unread_services
from raftyard.actors.rehearsal.project import Project
from raftyard.actors.rehearsal.rehearsal import Report
from raftyard.actors.rehearsal.verdicts import DataVerdict, Downtime, Verdicts

from ..output.printing import Answer
from .advice_file import list_variables, write_override
from .remaining import list_remaining
from .remedies import list_manual_steps, write_remedy
from .words import list_assumptions


def describe_report(report: Report, violations: Sequence[str]) -> Answer:
    """Describe everything that the text shows, without abbreviations."""
    project = report.project
    return {
        "stack": project.stack,
        "hosts": [host.name for host in project.surroundings.hosts],
        "seeds": report.seeds,
        "placement": _describe_places(project),
        "start_times_s": {name: project.find_start_time_s(name) for name in project.specs},
        "released": project.released,
        "not_served": report.absent,
        "events": [_describe_row(project, row) for row in report.rows],
        "advice": [_describe_advice(project, advice) for advice in report.advice],
        "manual_steps": [*list_manual_steps(report)],
        "advised": report.advised and _describe_advised(report, report.advised),
        "assumed_without_data": sorted({*list_unread_services(project), *list_stores_without_volume(project)}),
        "assumed_one_off": project.one_offs,
        "assumptions": [*list_assumptions(report)],
        "violations": violations,
    }


def _describe_advised(report: Report, advised: Report) -> Answer:
    return {
        "yaml": write_override(report.override),
        "variables": list_variables(report.override),
        "placement": _describe_places(advised.project),
        "events": [_describe_row(advised.project, row) for row in advised.rows],
        "remaining": [*list_remaining(advised)],
    }


def _describe_places(project: Project) -> Answer:
    hosts = project.surroundings.hosts
    return {name: [hosts[number].name for number in numbers] for name, numbers in project.surroundings.places.items()}


def _describe_row(project: Project, row: Verdicts) -> Answer:
    downtimes, hosts = row.downtimes.values(), project.surroundings.hosts
    return {
        "name": row.event.name,
        "kind": row.event.kind,
        "host": None if row.event.host is None else hosts[row.event.host].name,
        "services": {down.name: _describe_downtime(down) for down in downtimes if not down.is_domain},
        "domains": {down.name: _describe_downtime(down) for down in downtimes if down.is_domain},
        "data": {project.write_path(name): _describe_data(data) for name, data in row.data.items()},
        "unplaced": row.unplaced,
    }


def _describe_data(data: DataVerdict) -> Answer:
    return {"verdict": data.verdict, "lost_s": _limit(data.lost_s), "has_backup": data.has_backup}


def _describe_downtime(down: Downtime) -> Answer:
    times = {"down_s": _limit(down.down_s), "own_s": _limit(down.own_s)}
    return {"verdict": down.verdict, **times, "through": down.through}


def _describe_advice(project: Project, advice: Advice) -> Answer:
    effects = {
        kind: {"before": _describe_harm(old), "after": _describe_harm(new)}
        for kind, (old, new) in advice.effects.items()
    }
    remedy, text = advice.proposal.remedy, write_override(advice.proposal.change)
    words = write_remedy(advice, [project.shorten(advice.service)])
    return {"service": advice.service, "remedy": remedy, "text": words, "yaml": text, "effects": effects}


def _describe_harm(harm: Harm) -> Answer:
    return {"down_s": _limit(harm.down_s), "lost_s": _limit(harm.lost_s)}


def _limit(seconds: float) -> float | None:
    return None if seconds == inf else seconds
