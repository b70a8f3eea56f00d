"""Compares a rehearsal with the limits that the user has set."""

from math import inf

from raftyard.actors.rehearsal.rehearsal import Report

from .words import MAX_NAMES, list_names, name_volume, write_loss, write_time


def list_violations(report: Report, max_down_s: float | None, max_lost_s: float | None) -> list[str]:
    """List why a rehearsal fails, with at most one line for each event and limit."""
    project = report.project
    absent = list_names([project.shorten(name) for name in report.absent])
    violations = [f"not served even before any event: {absent}", *report.problems[:MAX_NAMES]] if absent else []
    for row in report.rows:
        down = max(row.downtimes.values(), key=lambda down: (down.down_s, down.own_s), default=None)
        if down is not None and max_down_s is not None and down.down_s > max_down_s:
            how = "stays down" if down.down_s == inf else f"is down for {write_time(down.down_s)}"
            violations.append(f"{row.event.name}: {project.shorten(down.name)} {how} (--max-downtime)")
        data = max(row.data.values(), key=lambda data: data.lost_s, default=None)
        if data is not None and max_lost_s is not None and data.lost_s > max_lost_s:
            loss = write_loss(data.lost_s, has_backup=data.has_backup)
            violations.append(f"{row.event.name}: volume {name_volume(project, data)}: {loss} (--max-data-loss)")
    return violations
