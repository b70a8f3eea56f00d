"""`raftyard scenario`: run scripted outages, check their files, and list the built-in ones.

Exit codes: 0 passed, 1 a property was violated or a step failed, 2 an invalid file, 3 no response from --url.
"""

import importlib
import json
import os
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from shlex import quote
from typing import Any, NoReturn
lazy import textwrap
lazy import threading

import click
lazy from msgspec.structs import replace

from raftyard.actors.parsing.printable import printable
from raftyard.actors.portable.parallel import count_workers, start_pool
from raftyard.actors.storage.text_files import read_text
from raftyard.escaping import unescaped
lazy from raftyard.actors.errors import InvalidRequest, RaftyardError, Unavailable
lazy from raftyard.actors.scenarios import (
    Campaign,
    Interrupted,
    Outcome,
    Scenario,
    WrongScenario,
    as_yaml,
    describe_stories,
    find_scenario,
    json_schema,
    play,
    read_scenario_file,
    run_campaign,
    shrink,
    stories,
    told,
)
lazy from raftyard.actors.scenarios.campaign import QUIET
lazy from raftyard.actors.scenarios.checkers.sometimes import UNMET_ADVICE, describe_count
lazy from raftyard.actors.scenarios.existing_cluster import check_outside, list_risks
lazy from raftyard.actors.scenarios.format import HOSTS_NEED_VIRTUAL_CLOCK, ClusterShape
lazy from raftyard.actors.scenarios.reports import (
    chrome_trace,
    clusters_of,
    junit_xml,
    main_cluster,
    of_cluster,
    read_events,
    shiviz_log,
)
lazy from raftyard.actors.scenarios.tracing import Sent
lazy from raftyard.actors.system import Event
lazy from raftyard.api.calling.http_client import Rejected
lazy from raftyard.api.page.embedding import recorded_page

from ..client.declaring import Commands
from ..errors import Failed, Invalid
from ..stacks.questions import require_consent
from ..stop_signals import Stopped, signals_raise
lazy from ..client.remote_cluster import Api, RemoteDoor, all_events

_FAILED = 1
_WRONG = 2
_UNREACHABLE = 3
_NOT_FOUND = 4
_FILES = click.argument("files", nargs=-1, required=True, metavar="FILE...")


_TOKEN = click.option(
    "--token",
    envvar=["RAFTYARD_TOKEN", "TOKEN"],
    help="Token for the server at --url [default: RAFTYARD_TOKEN, or TOKEN].",
)


@click.group("scenario", cls=Commands)
def scenario() -> None:
    """Run scripted outages with reproducible results."""


def _to_file[Command: Callable[..., Any]](name: str, help: str) -> Callable[[Command], Command]:
    return click.option(name, type=click.Path(dir_okay=False, path_type=Path), metavar="PATH", help=help)


@scenario.command("run")
@_FILES
@click.option("--seed", type=int, help="Random seed [default: the file's, or a random one, which is printed].")
@click.option("--clock", type=click.Choice(["virtual", "live"]), help="Clock to run on; overrides the file.")
@click.option("--seeds", type=click.IntRange(min=1), help="Run N seeds in a row, starting at --seed or 0.")
@click.option("--jobs", type=click.IntRange(min=1), help="Number of processes for --seeds [default: one per core].")
@click.option("--dask", metavar="ADDRESS", help="Run --seeds on a Dask cluster, such as tcp://host:8786.")
@click.option("--url", "--api", "url", help="Run on an existing cluster, such as http://localhost:8000/clusters/0.")
@_TOKEN
@click.option("-y", "--yes", is_flag=True, help="With --url: change a cluster with real replicas without asking.")
@_to_file("--shrunk", "With --seeds: file for a minimal scenario that reproduces the first failure.")
@_to_file("--events", "Write the event log to this file as JSON lines.")
@_to_file("--junit", "Write a JUnit XML report of all scenarios to this file.")
@_to_file("--html", "Write a timeline to this HTML file.")
@_to_file("--trace", "Write a Chrome trace to this file, for ui.perfetto.dev.")
@_to_file("--shiviz", "Write a ShiViz log to this file, which shows causality.")
@click.option("-v", "--verbose", is_flag=True, help="Print every event.")
def _run(files: tuple[str, ...], **options: Any) -> None:
    """Run scenarios from files, or built-in ones by name.

    `raftyard scenario list` shows the built-in ones.
    """
    reports = {name: options[name] for name in ("events", "html", "trace", "shiviz") if options[name] is not None}
    if options["seeds"] is not None:
        for word in (*reports, *(name for name in ("junit", "url") if options[name] is not None)):
            raise click.UsageError(f"--{word} cannot be used with --seeds")
        passed = [_campaign(read, options) for read in _read_all(files, clock=options["clock"])]
    else:
        for word in ("jobs", "dask", "shrunk"):
            if options[word] is not None:
                raise click.UsageError(f"--{word} requires --seeds")
        if reports and len(files) > 1:
            raise click.UsageError(f"--{next(iter(reports))} requires a single file")
        passed = _play(files, options, reports)
    if len(files) > 1:
        click.echo(f"{sum(passed)} of {len(files)} passed")
    sys.exit(0 if all(passed) else _FAILED)


def _play(files: tuple[str, ...], options: dict[str, Any], reports: dict[str, Path]) -> list[bool]:
    outcomes = []
    door = _door(options)
    nodes = None if door is None else _asked(door.api.node_names)
    scenarios = _read_all(files, nodes, () if door is None else tuple(door.hosts), options["clock"])
    if door is not None:
        _confirm_drill(door, scenarios, is_agreed=options["yes"])
    for read in scenarios:
        if door is not None and nodes is not None:
            _tell_difference(door, read, nodes)
        with QUIET, signals_raise():
            with_messages = bool(reports.keys() - {"events"})
            try:
                outcome = play(
                    read, seed=options["seed"], clock=options["clock"], with_messages=with_messages, door=door
                )
            except Interrupted as ended:
                _tell_interrupted(read, ended)
        outcomes.append(outcome)
        click.echo(told(outcome, with_events=options["verbose"]))
        _write(outcome, reports)
    if options["junit"] is not None:
        _save(options["junit"], junit_xml(outcomes))
    return [outcome.passed for outcome in outcomes]


def _confirm_drill(door: RemoteDoor, scenarios: list[Scenario], *, is_agreed: bool) -> None:
    """Ask before real services or nodes are changed. Users know the faults that they have written themselves, but not
    the faults of a built-in scenario."""
    built_in = [str(file) for file in stories().values()]
    risks = [risk for read in scenarios for risk in list_risks(read, with_passing=read.file in built_in)]
    if risks and not is_agreed and _asked(door.api.has_real_replicas):
        click.echo(f"{door.url} runs real replicas, and these steps would apply to it:", err=True)
        for risk in risks:
            click.echo(f"  {printable(risk)}", err=True)
        require_consent("Run them?", is_agreed=False)


def _tell_interrupted(scenario: Scenario, ended: Interrupted) -> NoReturn:
    by = ended.__cause__ if isinstance(ended.__cause__, Stopped) else Stopped(signal.SIGINT)
    click.echo(f"stopped by {by}: {scenario.title}")
    click.echo(f"  at {ended.t_ns / 1e9:.3f} s, {ended.step}")
    if ended.not_mended:
        click.echo(f"  not undone, because {ended.url} did not respond: {'; '.join(ended.not_mended)}")
    elif ended.url is not None:
        click.echo(f"  its {'other ' if ended.outages else ''}faults at {ended.url} were undone")
    for outage in ended.outages:
        click.echo(f"  {outage}")
    sys.exit(by.exit_code)


def _door(options: dict[str, Any]) -> RemoteDoor | None:
    """Connects to the existing cluster, if there is one."""
    if options["url"] is None:
        if options["token"] is not None and not (os.environ.get("RAFTYARD_TOKEN") or os.environ.get("TOKEN")):
            raise click.UsageError("--token requires --url")
        return None
    if options["clock"] == "virtual":
        raise click.UsageError("an existing cluster always uses the live clock; omit --clock")
    api = _api(options["url"], options["token"])
    return RemoteDoor(api, _asked(api.find_host_nodes))


def _api(url: str, token: str | None) -> Api:
    """Return a client for the server, after checking that it responds."""

    def answering() -> Api:
        api = Api(url, token)
        api.ask("GET", "connections")
        return api

    return _asked(answering)


def _asked[Answer](ask: Callable[[], Answer]) -> Answer:
    """Call `ask` and return the server's response. If the request fails, end the command with the reason and a matching
    exit code."""
    try:
        return ask()
    except RaftyardError as error:
        is_wrong = isinstance(error, InvalidRequest) or (isinstance(error, Rejected) and error.status != 404)
        if isinstance(error, Unavailable):
            code = _UNREACHABLE
        else:
            code = _WRONG if is_wrong else _NOT_FOUND
        raise Failed(f"{error}; {error.hint}" if error.hint else str(error), code) from None


def _campaign(scenario: Scenario, options: dict[str, Any]) -> bool:
    clock = options["clock"] or scenario.clock
    scenario = replace(scenario, clock=clock)
    text = read_text(Path(scenario.file))
    first = options["seed"] or 0
    seeds = range(first, first + options["seeds"])
    shown = _Progress(len(seeds))
    with signals_raise():
        try:
            with _executor(options["dask"], options["jobs"]) as executor:
                campaign = run_campaign(text, scenario.file, seeds, executor, clock=clock, progress=shown.show)
        except Stopped as stopped:
            shown.end()
            _tell_campaign(f"stopped by {stopped}:", scenario, first, shown.campaign)
            if shown.campaign.done and not shown.campaign.failures:
                click.echo("  all seeds so far passed; the others were not run")
            sys.exit(stopped.exit_code)
        shown.end()
        _tell_campaign("passed " if campaign.passed else "FAILED ", scenario, first, campaign)
        if campaign.failures:
            try:
                _shrink(scenario, campaign.failures[0][0], options["shrunk"])
            except Stopped as stopped:
                click.echo(f"  stopped by {stopped}; the scenario was not shrunk")
                sys.exit(stopped.exit_code)
    return campaign.passed


def _tell_campaign(how: str, scenario: Scenario, first: int, campaign: Campaign) -> None:
    kind = "real" if scenario.clock == "live" else "virtual"
    click.echo(f"{how} {scenario.title}")
    click.echo(
        f"  {campaign.done} of {campaign.seeds} seeds from {first}, {campaign.rate:.1f} per second, "
        f"{campaign.virtual_s:.0f} s of {kind} time, {campaign.cpu_s:.1f} s of CPU"
    )
    for name, held in campaign.sometimes.items():
        click.echo(printable(f"  {describe_count(name, held, campaign.done)}"))
    for warning in campaign.warnings:
        click.echo(printable(f"  warning: {warning}"))
    if campaign.failures:
        seed, promise, reason = campaign.failures[0]
        click.echo(f"  seed {seed} violated {promise}: {reason}")
    elif campaign.unmet:
        click.echo(printable(f"  violated {campaign.unmet[0]}: {UNMET_ADVICE}"))


def _shrink(scenario: Scenario, seed: int, wanted: Path | None) -> None:
    """Write the reduced scenario to a file, and print how it fails."""
    name = Path(scenario.file).name.removesuffix(".yaml").removesuffix(".scenario")
    path = wanted or Path(f"{name}-seed-{seed}.scenario.yaml")
    with QUIET:
        smaller, outcome = shrink(scenario, seed)
        _save(path, as_yaml(smaller, seed).encode())
        if outcome.passed:
            click.echo(f"  seed {seed} did not fail again, so it was not shrunk: {path}")
            return
        again = play(read_scenario_file(path))
    click.echo(f"  shrunk from {len(scenario.steps)} steps to {len(smaller.steps)}: {path}")
    click.echo(told(again))


@contextmanager
def _executor(dask: str | None, jobs: int | None) -> Iterator[Any]:
    """Processes on this machine, or a Dask cluster."""
    if dask is None:
        with start_pool(jobs or count_workers()) as pool:
            yield pool
        return
    try:
        distributed = importlib.import_module("distributed")
    except ImportError:
        raise Invalid("--dask requires Dask: pip install 'raftyard[campaign]'") from None
    try:
        client = distributed.Client(dask, timeout="10s")
    except (OSError, ValueError) as error:
        raise Invalid(f"no response from the Dask scheduler at {dask}: {error}") from None
    try:
        yield client.get_executor(pure=False)
    finally:
        client.close()


class _Progress:
    """A progress line that is updated in place, only on a terminal: the number of seeds, the speed, and the remaining
    time."""

    def __init__(self, seeds: int) -> None:
        self._is_shown = sys.stderr.isatty()
        self.campaign = Campaign(seeds=seeds)
        """The state when it was last printed."""

    def show(self, campaign: Campaign) -> None:
        self.campaign = campaign
        if self._is_shown:
            share = campaign.done / campaign.seeds
            bar = "#" * round(30 * share)
            rate = f"{campaign.done} seeds, {campaign.rate:.1f}/s, {campaign.left_s:.0f} s left"
            text = f"[{bar:<30}] {share:4.0%}  {rate}"
            click.echo(f"\r{printable(text):<90}", unescaped(sys.stderr), nl=False)

    def end(self) -> None:
        if self._is_shown:
            click.echo("\r" + " " * 90 + "\r", nl=False, err=True)


def _write(outcome: Outcome, wanted: dict[str, Path]) -> None:
    for name, path in wanted.items():
        match name:
            case "events":
                content = b"".join(event.line() + b"\n" for event in outcome.events)
            case "html":
                content = _page(outcome.events, outcome.messages, title=outcome.title, told=told(outcome))
            case "trace":
                content = chrome_trace(outcome.events, outcome.messages)
            case _:
                content = shiviz_log(outcome.events, outcome.messages).encode()
        _save(path, content)


def _page(events: Sequence[Event], messages: Sequence[Sent] = (), *, title: str, told: str = "") -> bytes:
    arrows = [(sent.sent_ns, sent.received_ns, sent.source, sent.target, sent.kind) for sent in messages]
    return recorded_page(events, arrows, title=title, told=told, cluster=main_cluster(events)).encode()


def _save(path: Path, content: bytes) -> None:
    try:
        path.write_bytes(content)
    except OSError as error:
        raise Invalid(f"{path} cannot be written: {error.strerror}") from None


@scenario.command("timeline")
@click.argument("log", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.argument("page", type=click.Path(dir_okay=False, path_type=Path))
@click.option("--cluster", metavar="ID", help="Cluster to show [default: the default cluster, or the only one].")
def _timeline(log: Path, page: Path, cluster: str | None) -> None:
    """Convert an event log to an HTML page.

    LOG contains JSON lines, as written by `raftyard scenario record` or `run --events`.
    """
    try:
        events = read_events(log)
    except WrongScenario as error:
        click.echo(str(error), err=True)
        sys.exit(_WRONG)
    known = clusters_of(events)
    if cluster is None and len(known) > 1 and known[0] != "0":
        raise click.UsageError(f"{log} contains the clusters {', '.join(known)}; select one with --cluster")
    if cluster is not None and cluster not in {event.cluster for event in events}:
        raise click.UsageError(f"{log} has no events of cluster {cluster!r}; it contains {', '.join(known) or 'none'}")
    of = cluster or main_cluster(events)
    _save(page, _page(of_cluster(events, of), title=log.name))
    others = [other for other in known if other != of]
    more = f" of cluster {of}; --cluster shows {' or '.join(others)}" if others else ""
    click.echo(f"{page}: {len(of_cluster(events, of))} events{more}")


@scenario.command("record")
@click.argument("log", type=click.Path(dir_okay=False, path_type=Path))
@click.option(
    "--url", "--api", "url", required=True, help="Cluster to record, such as http://localhost:8000/clusters/0."
)
@_TOKEN
@click.option("--for", "for_s", type=click.FloatRange(min=0), default=0.0, help="Continue recording for N seconds.")
def _record(log: Path, url: str, token: str | None, for_s: float) -> None:
    """Save the event log of a running server to LOG as JSON lines.

    To view it: `raftyard scenario timeline LOG PAGE`.
    """
    api = _api(url, token)
    is_over = threading.Event()
    timer = threading.Timer(for_s, is_over.set)
    timer.daemon = True
    timer.start()
    count = 0
    try:
        with log.open("wb") as file:
            for events, dropped in all_events(api, is_over):
                if dropped:
                    lost = f"events {dropped['from']} to {dropped['to']} are no longer available"
                    click.echo(f"raftyard: {lost}", err=True)
                for event in events:
                    file.write(json.dumps(event, sort_keys=True, separators=(",", ":")).encode() + b"\n")
                count += len(events)
                file.flush()
    except OSError as error:
        raise Invalid(f"{log} cannot be written: {error.strerror}") from None
    except RaftyardError as error:
        raise Failed(f"{error}; {log} contains the {count} events until then", _UNREACHABLE) from None
    except KeyboardInterrupt:
        pass  # The user has seen enough.
    click.echo(f"{log}: {count} events")


@scenario.command("check")
@_FILES
def _check(files: tuple[str, ...]) -> None:
    """Check scenario files and report every error with its position."""
    found = [_read_or_tell(file) for file in files]
    for file, read in zip(files, found, strict=True):
        if read is not None:
            click.echo(f"{file}: ok")
    sys.exit(_WRONG if None in found else 0)


@scenario.command("list")
def _list() -> None:
    """List the built-in scenarios."""
    found = describe_stories()
    width = max(len(name) for name, _, _ in found)
    for name, title, _ in found:
        click.echo(f"{name:<{width}}  {title}")


@scenario.command("show")
@click.argument("name")
@click.option("--file", "whole", is_flag=True, help="Print the complete file, as a starting point for your own.")
def _show(name: str, whole: bool) -> None:
    """Describe a built-in scenario and what to look for."""
    story = _read_all((name,))[0]
    if whole:
        click.echo(Path(story.file).read_text(encoding="utf-8"), nl=False)
        return
    click.echo(f"{story.title}\n")
    click.echo(textwrap.fill(story.about, width=100))
    click.echo(f"\nrun it: raftyard scenario run {quote(name)} -v")


@scenario.command("schema")
def _schema() -> None:
    """Print the JSON Schema of scenario files, for editors."""
    click.echo(json.dumps(json_schema(), indent=2))


def _tell_difference(door: RemoteDoor, read: Scenario, nodes: tuple[str, ...]) -> None:
    """Print how the existing cluster differs from the one that the scenario would start."""
    wanted = read.cluster.count_nodes()
    different = []
    if wanted != len(nodes):
        different.append(f"it has {len(nodes)} nodes instead of {wanted}")
    if read.cluster != ClusterShape(nodes=read.cluster.nodes, hosts=read.cluster.hosts):
        different.append("other settings under `cluster:` have no effect")
    if different:
        click.echo(f"{door.url} is an existing cluster: {'; '.join(different)}")


def _read_all(
    files: tuple[str, ...], nodes: tuple[str, ...] | None = None, hosts: tuple[str, ...] = (), clock: str | None = None
) -> list[Scenario]:
    """Read all scenarios before the first one runs, or report the errors in all of them. `nodes` and `hosts` are those
    of an existing cluster."""
    found = [_read_or_tell(file, nodes, hosts) for file in files]
    scenarios = [read for read in found if read is not None]
    if len(scenarios) < len(found):
        sys.exit(_WRONG)
    if clock == "live" and nodes is None and any(read.cluster.hosts is not None for read in scenarios):
        raise click.UsageError(HOSTS_NEED_VIRTUAL_CLOCK)
    return scenarios


def _read_or_tell(file: str, nodes: tuple[str, ...] | None = None, hosts: tuple[str, ...] = ()) -> Scenario | None:
    """Read a file or a built-in scenario. If it has errors, even ones that only apply to an existing cluster, print
    them and return None."""
    try:
        read = read_scenario_file(find_scenario(file), nodes, hosts)
        if nodes is not None:
            check_outside(read)
    except FileNotFoundError as error:
        click.echo(f"raftyard: {error}", err=True)
    except WrongScenario as error:
        click.echo(str(error), err=True)
    else:
        return read
    return None
