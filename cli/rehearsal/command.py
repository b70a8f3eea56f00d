"""`raftyard rehearse`: what failures and releases would do to the project in the current directory.

Exit codes: 1 if a limit is exceeded, or a service does not start. cli/errors.py defines all other codes.
"""

import gc
import sys
from pathlib import Path
from typing import Any

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.units import duration_ns, s_from_ns
lazy from raftyard.actors.errors import command_line
lazy from raftyard.actors.projects.sources import Sources
lazy from raftyard.actors.rehearsal.events import Event, list_events
lazy from raftyard.actors.rehearsal.project import Project
lazy from raftyard.actors.rehearsal.rehearsal import Rehearsal, Report
lazy from raftyard.actors.scenarios.campaign import QUIET
lazy from raftyard.actors.scenarios.shrinking import as_yaml
lazy from raftyard.actors.scenarios.stage import StepFailed

from ..client.declaring import as_json, pairs
from ..errors import Failed, Invalid
from ..output.printing import echo_json
from ..stacks.options import with_project
lazy from .advice_file import check_destination, save_advice
lazy from .limits import list_violations
lazy from .project import ProjectReader
lazy from .remedies import write_credits
lazy from .report_json import describe_report
lazy from .report_text import write_conclusions, write_result
lazy from .words import list_data_guesses

HOSTS, MAX_HOSTS = 3, 50
SEEDS = 1
_BAR = 30


def _parse_time_s(text: str) -> float:
    nanoseconds = duration_ns(f"{text}s" if text.replace(".", "", 1).isdecimal() else text)
    if nanoseconds is None:
        raise click.BadParameter(f"{text!r} is not a duration; write for example 0, 30s, 5m or 1h")
    return s_from_ns(nanoseconds)


def _read_limit(_: click.Context, __: click.Parameter, text: str | None) -> float | None:
    return None if text is None else _parse_time_s(text)


def _read_start_times(_: click.Context, __: click.Parameter, texts: tuple[str, ...]) -> dict[str, float]:
    if wrong := [text for text in texts if "=" not in text[1:]]:
        raise click.BadParameter(f"{wrong[0]}: expected SERVICE=TIME, for example web=20s")
    return {service: _parse_time_s(time) for service, time in pairs(texts).items()}


@click.command("rehearse")
@with_project
@click.option("--hosts", type=click.IntRange(1, MAX_HOSTS), metavar="N", help=f"Number of hosts [default: {HOSTS}].")
@click.option("--url", metavar="URL", help="Copy hosts, placement and start times from this cluster; it is only read.")
@click.option(
    "--start-time",
    "start_times_s",
    multiple=True,
    metavar="SERVICE=TIME",
    callback=_read_start_times,
    help="How long a replica needs until it answers, such as web=20s.",
)
@click.option("--release", "released", multiple=True, metavar="SERVICE", help="Rehearse releases of this service.")
@click.option("--event", "events", multiple=True, help="Only rehearse this event, or this kind, such as lose.")
@click.option("--seeds", type=click.IntRange(min=1), default=SEEDS, show_default=True, help="Runs of each event.")
@click.option("--advice/--no-advice", "with_advice", default=True, help="Try settings that may help [default: advice].")
@click.option("--max-downtime", metavar="TIME", callback=_read_limit, help="Fail if anything is down for longer.")
@click.option("--max-data-loss", metavar="TIME", callback=_read_limit, help="Fail if older writes can be lost.")
@click.option(
    "--save", type=click.Path(file_okay=False, path_type=Path), metavar="DIR", help="Write each event as a scenario."
)
@click.option(
    "--save-advice",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Write the advice as an override file for `raftyard up -f`.",
)
@as_json
def rehearse(sources: Sources, name: str, **options: Any) -> None:
    """Simulate failures and releases of the Compose project in this directory.

    Each host is lost, cut off and drained, all hosts are rebooted, all containers crash, and a good and a bad release
    are deployed. The report says what is down for how long and which data is lost, and suggests Compose settings that
    reduce both. You need neither Docker nor a server.
    """
    if options["hosts"] is not None and options["url"] is not None:
        raise click.UsageError("--url copies the hosts of a cluster; omit --hosts")
    if options["save_advice"] is not None:
        if not options["with_advice"]:
            raise click.UsageError("--save-advice cannot be used with --no-advice")
        check_destination(options["save_advice"], sources)
    hosts = options["url"] or options["hosts"] or HOSTS
    report = _run_rehearsal(ProjectReader(sources, name, hosts, options["start_times_s"], options["released"]), options)
    violations = list_violations(report, options["max_downtime"], options["max_data_loss"])
    if options["is_json"]:
        echo_json(describe_report(report, violations))
    else:
        click.echo("\n".join(write_conclusions(report, with_advice=options["with_advice"])))
    if options["save"] is not None:
        _save_scenarios(report, options["save"])
    if options["save_advice"] is not None:
        note = save_advice(options["save_advice"], report.override, [*write_credits(report)], sources, name)
        click.echo(printable(f"raftyard: {note}"), err=True)
    if options["max_data_loss"] is not None:
        for guess in list_data_guesses(report.project):
            click.echo(printable(f"raftyard: warning: --max-data-loss relies on a guess. {guess}"), err=True)
    if violations:
        raise Failed("\n  ".join(("the rehearsal has failed:", *violations)))


def _run_rehearsal(reader: ProjectReader, options: dict[str, Any]) -> Report:
    def show_table(report: Report) -> None:
        if not options["is_json"]:
            _replace_line("")
            click.echo("\n".join(write_result(report)))

    project = reader.read_project()
    change = reader.change_project if options["with_advice"] else None
    events, seeds = _select_events(project, options["events"]), range(1, options["seeds"] + 1)
    rehearsal = Rehearsal(project, events, seeds, change=change, on_progress=_show_progress, on_first_report=show_table)
    gc.set_threshold(50_000, 20, 50)  # Simulations create many objects, of which few are in cycles.
    try:
        with QUIET:
            return rehearsal.run()
    except (StepFailed, ChildProcessError) as error:
        raise Failed(f"the stack {project.stack} cannot be rehearsed: {error}") from None
    finally:
        _replace_line("")


def _select_events(project: Project, wanted: tuple[str, ...]) -> list[Event]:
    events = list_events(project)
    known = [*dict.fromkeys(word for event in events for word in (event.kind, event.name))]
    if unknown := [word for word in wanted if word not in known]:
        raise Invalid(f"--event {unknown[0]}: there is no such event; there are: {', '.join(known)}")
    return [event for event in events if not wanted or event.kind in wanted or event.name in wanted]


def _show_progress(done: int, total: int, event: str) -> None:
    _replace_line(f"[{'#' * (_BAR * done // total):<{_BAR}}] {done} of {total} runs, {event}")


def _replace_line(text: str) -> None:
    if sys.stderr.isatty():
        click.echo(f"\r{text:<79.79}\r", nl=False, err=True)


def _save_scenarios(report: Report, folder: Path) -> None:
    files = {folder / f"{event}.scenario.yaml": scenario for event, scenario in report.scenarios.items()}
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for file, scenario in files.items():
            file.write_text(as_yaml(scenario, scenario.seed or 0), encoding="utf-8")
    except OSError as error:
        raise Invalid(f"--save: {error.filename} cannot be written: {error.strerror}") from None
    command = command_line("scenario", "run", str(next(iter(files))), "--html", "timeline.html")
    click.echo(f"raftyard: saved in {folder}; to watch an event in the dashboard: {command}", err=True)
