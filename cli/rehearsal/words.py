"""The names, times and assumptions of a rehearsal, in words."""

from collections.abc import Iterator, Sequence
from functools import partial
from math import ceil, inf
from textwrap import wrap

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted
from raftyard.actors.rehearsal.copies import list_copied_services
from raftyard.actors.rehearsal.events import CRASH_S, REBOOT_S, find_backups
from raftyard.actors.rehearsal.guesses import list_stores_without_volume, list_unread_services
from raftyard.actors.rehearsal.project import Project
from raftyard.actors.rehearsal.rehearsal import Report
from raftyard.actors.rehearsal.verdicts import DataVerdict

MAX_NAMES = 6
MAX_WIDTH = 100


def wrap_text(text: str, width: int = MAX_WIDTH, indent: str = "") -> list[str]:
    """Break a text into lines, of which all but the first are indented. Code in backticks stays together."""
    parts = printable(text).split("`")
    parts[1::2] = [code.replace(" ", "\0") if len(code) < width - 10 else code for code in parts[1::2]]
    lines = wrap("`".join(parts), width, initial_indent=indent, subsequent_indent="  ", break_on_hyphens=False)
    return [line.replace("\0", " ") for line in lines]


def wrap_item(text: str, bullet: str = "-") -> list[str]:
    """Wrap an item of a bulleted list. The lines leave room for the prefix `# `, so that they also fit in a comment."""
    return wrap_text(text, MAX_WIDTH - len("# "), f"{bullet} ")


def write_time(seconds: float) -> str:
    """`13 s`, `10 min`, `24 h`"""
    if seconds < 120:
        return f"{ceil(seconds)} s"
    return f"{seconds / 60:.0f} min" if seconds < 3_600 else f"{seconds / 3_600:.0f} h"


def write_loss(lost_s: float, *, has_backup: bool = False) -> str:
    """Say how much of a volume is lost."""
    if lost_s == inf:
        return "lost since the last manual backup" if has_backup else "all lost"
    return f"up to {write_time(lost_s)} lost" if lost_s else "nothing lost"


def list_names(names: Sequence[str]) -> str:
    """Join the first names, and count the others."""
    if len(names) <= MAX_NAMES:
        return ", ".join(names)
    return f"{', '.join(names[: MAX_NAMES - 1])} and {len(names) - MAX_NAMES + 1} more"


def name_volume(project: Project, data: DataVerdict) -> str:
    """Name a volume or a directory as the Compose file does."""
    return project.shorten(project.write_path(data.volume))


def list_services(project: Project, services: Sequence[str]) -> str:
    return list_names([project.shorten(name) for name in services])


def list_data_guesses(project: Project) -> Iterator[str]:
    """Yield a sentence for each guess that could cause the result to overlook data."""
    stores = list_stores_without_volume(project)
    if stores:
        names = ", ".join(map(project.shorten, stores))
        yield f"Without a volume, any data in {names} is lost whenever a replica is replaced. The table omits that."
    if unread := [project.shorten(name) for name in list_unread_services(project) if name not in stores]:
        yield f"Assumed to have no data outside their mounts, as their images are not here: {', '.join(unread)}."
    if settings := sorted(map(project.write_path, project.surroundings.settings)):
        yield f"Assumed to be settings or code, and not data: {', '.join(settings)}."


def list_assumptions(report: Report) -> Iterator[str]:
    """Yield what the result relies on, in sentences."""
    project, hosts = report.project, report.project.surroundings.hosts
    join = partial(list_services, project)
    yield "Your application does not run. A service is down without a ready replica, or through depends_on."
    times: dict[float, list[str]] = {}
    for name in filter(project.is_lasting, project.specs):
        times.setdefault(round(project.find_start_time_s(name), 1), []).append(name)
    groups = [f"{time_s:g} s ({join(names)})" for time_s, names in sorted(times.items(), reverse=True)]
    yield f"Start times (--start-time): {list_names(groups) or 'none'}. Stops, pulls and restores take almost no time."
    yield "Replicas do not slow each other down. On a small host, crash-all and reboot-all take longer."
    if project.one_offs:
        names = ", ".join(map(project.shorten, project.one_offs))
        yield f"Assumed to run once and exit, and therefore never down: {names}."
    kinds = {row.event.kind for row in report.rows}
    if "reboot" in kinds:
        yield f"A reboot takes {REBOOT_S:g} s."
    if kinds & {"good-release", "bad-release"}:
        yield f"A release replaces {join(project.released)} (--release). A bad one crashes after {CRASH_S:g} s."
    if list_copied_services(project):
        yield "The first copy of the volumes is complete, and later rounds take almost no time."
    if project.assumed_volumes:
        yield f"The images of {join(project.assumed_volumes)} declare volumes, as the official ones do."
    yield from list_data_guesses(project)
    if local := [
        project.write_path(name) for name, backup in find_backups(project).items() if backup.to.startswith("/")
    ]:
        yield f"The backups of {join(local)} are on the host's own disk, not on a network drive."
    if tied := [name for name in project.specs if name in project.surroundings.ties]:
        yield f"The files or permissions of one host are needed by {join(tied)}."
    for rule, number in project.assumed_hosts.items():
        yield f"Only {hosts[number].name} satisfies `{rule}`."
    if not project.surroundings.is_copied:
        yield f"The {counted(len(hosts), 'host')} {'has' if len(hosts) == 1 else 'have'} room for everything."
