"""`raftyard logs`: the output of replicas, services or a whole stack."""

import heapq
import os
import sys
from collections.abc import Iterator, Sequence
from itertools import chain, islice
from operator import itemgetter
from queue import Queue
from threading import Thread

import click

from raftyard.actors.errors import command_line
from raftyard.api.calling.log_pages import read_log_pages
from raftyard.api.client import Client

from ...client.declaring import as_json, with_client
from ...client.lookups import current_project
from ...errors import Failed, Invalid
from ...output.log_lines import LogPrinter, LogSummary, echo_json_lines, echo_json_list
from ...output.printing import Answer
from ...output.screen import interruptible
from ...wrapping import echo_wrapped
from ..options import with_selection
from ..selection import Selected, Selection

DEFAULT_TAIL = 1000
MAX_UNPRINTED_PAGES = 4
LINES_AT_ONCE = 500


def _read_tail(_context: click.Context, _option: click.Parameter, text: str | None) -> int | str | None:
    if text is None:
        return None
    if text.lower() in ("all", "-1"):
        return "all"
    if not (text.isdecimal() and len(text) <= 18):
        raise click.BadParameter(f"{text} is neither a number of lines nor `all`")
    return int(text)


@click.command("logs")
@with_selection(has_short_options=False, argument="name")
@click.option("-f", "--follow", is_flag=True, help="Print new lines as they are written.")
@click.option(
    "-n",
    "--tail",
    metavar="N|all",
    callback=_read_tail,
    help=f"Number of lines for each replica [default: {DEFAULT_TAIL}; all with --since, --until or --grep, "
    "or if a project's logs are piped].",
)
@click.option(
    "--since",
    metavar="TIME",
    help="Show lines since this time, including from ended replicas: 30m, 7d, or 2027-01-31T12:00:00Z.",
)
@click.option("--until", metavar="TIME", help="Show lines up to this time: 5m, or 2027-01-31T13:00:00Z.")
@click.option("--grep", metavar="TEXT", help="Show only lines that contain this text, ignoring case and colours.")
@click.option("--requests", is_flag=True, help="Print the requests to domains instead of the output.")
@click.option("--errors", is_flag=True, help="With --requests, show only those with a status of 500 or more.")
@click.option("-p", "--previous", is_flag=True, help="Print the output of the previous replicas.")
@click.option("-t", "--timestamps", is_flag=True, help="Show timestamps.")
@click.option("--no-color", is_flag=True, expose_value=False, hidden=True)
@as_json
@with_client
def logs(
    client: Client,
    selection: Selection,
    follow: bool,
    tail: int | str | None,
    since: str | None,
    until: str | None,
    grep: str | None,
    requests: bool,
    errors: bool,
    previous: bool,
    timestamps: bool,
    is_json: bool,
) -> None:
    """Print the logs of services, or of the project in this directory.

    NAME is a service, such as web, one of its replicas, such as web.2, or a stack. Outside of a project, --requests
    without a name shows all requests.
    """
    if errors and not requests:
        raise Invalid("--errors selects requests; add --requests, or search the output with --grep")
    if requests and previous:
        raise Invalid("--requests includes previous replicas; omit --previous, or name a project before `logs`")
    if requests:
        period = {"tail": tail, "since": since, "until": until, "search": grep, "errors": errors or None}
        _print_requests(client, selection, period, follow=follow, is_json=is_json)
        return
    matches = selection.resolve(client, "harmless")
    _point_out_misread_options(selection, matches, follow=follow, previous=previous)
    is_project = _is_project(selection, matches)
    summary = LogSummary(default_tail=DEFAULT_TAIL if tail is None else None)
    if tail is None:
        # `logs | grep ERROR` has to find what it finds under Compose.
        is_piped = is_project and not is_json and not sys.stdout.isatty()
        tail = "all" if since or until or grep or is_piped else DEFAULT_TAIL
    query = {"tail": tail, "since": since, "search": grep, "previous": previous or None, "follow": follow or None}
    query["until"] = until
    logs = [
        read_log_pages(client, f"services/{service['name']}/logs", query | {"slot": slot})
        for service, slot, _ in matches
    ]
    names = [f"{match.service['name']}.1" for match in matches]
    printer = LogPrinter(names, has_times=timestamps, like_compose=is_project)
    if follow:
        if not (since or grep):  # The stream of an unknown service would end without a word.
            for unknown in [match.service for match in matches if match.service.keys() == {"name"}]:
                client.service(unknown["name"])
        _follow_logs(logs, printer, summary, is_json=is_json)
        return
    _print_logs(logs, printer, summary, is_json=is_json)
    if not (is_json or summary.replicas):
        missing = "earlier replica" if previous else "replica"
        given = ", ".join(selection.names) or "the stack"
        echo_wrapped(f"raftyard: no {missing} of {given} has any output; simulated ones never do", err=True)


def _print_requests(client: Client, selection: Selection, query: Answer, *, follow: bool, is_json: bool) -> None:
    """Print the requests of the named services, of the project, or of the whole cluster."""
    summary = LogSummary(DEFAULT_TAIL if query["tail"] is None else None, "requests of each host")
    if query["tail"] is None:
        query["tail"] = "all" if query["since"] or query["until"] or query["search"] else DEFAULT_TAIL
    query["follow"] = follow or None
    if selection.names:
        matches = selection.resolve(client, "harmless")
        sources = [(f"services/{service['name']}/requests", {"slot": slot}) for service, slot, _ in matches]
        if follow:  # The stream of an unknown service would end without a word.
            for unknown in [match.service for match in matches if match.service.keys() == {"name"}]:
                client.service(unknown["name"])
        logs = [read_log_pages(client, path, query | own) for path, own in sources]
    else:
        logs = [read_log_pages(client, "requests", query | {"stack": selection.project or current_project() or None})]
    printer = LogPrinter((), has_times=True, like_compose=False)
    if follow:
        _follow_logs(logs, printer, summary, is_json=is_json)
        return
    _print_logs(logs, printer, summary, is_json=is_json)
    if not (is_json or summary.count):
        echo_wrapped("raftyard: no such request was recorded; only those to domains are", err=True)


def _follow_logs(logs: Sequence[Iterator[Answer]], printer: LogPrinter, summary: LogSummary, *, is_json: bool) -> None:
    with interruptible():
        for page in _merge_streams(logs):
            (echo_json_lines if is_json else printer.echo)(page["results"])
            summary.add(page["metadata"])
            summary.echo_omissions()


def _print_logs(logs: Sequence[Iterator[Answer]], printer: LogPrinter, summary: LogSummary, *, is_json: bool) -> None:
    lines = heapq.merge(*[chain.from_iterable(summary.read(pages)) for pages in logs], key=itemgetter("time"))
    if is_json:
        echo_json_list(lines, summary)
        return
    while batch := list(islice(lines, LINES_AT_ONCE)):
        printer.echo(batch)
    summary.echo_omissions()


def _is_project(selection: Selection, matches: Sequence[Selected]) -> bool:
    """Check whether the user expects `docker compose logs`, rather than `docker service logs`."""
    if selection.project or any(match.service.get("like_compose") for match in matches):
        return True
    project = current_project()
    return bool(project) and any(match.service["name"].startswith(f"{project}_") for match in matches)


def _point_out_misread_options(
    selection: Selection, matches: Sequence[Selected], *, follow: bool, previous: bool
) -> None:
    """Catch -p and -f that were meant as in Compose. Before the command, -p names a project and -f a file. After
    `logs`, they are flags, so their intended values would be taken as names."""
    if not selection.names:
        return
    first, *others = selection.names
    if follow and first.endswith((".yaml", ".yml")) and os.path.isfile(first):
        raise Invalid(f"after `logs`, -f means --follow; for a file, run: {command_line('-f', first, 'logs', *others)}")
    if previous and any(match.service.get("stack") == first for match in matches):
        current = command_line("-p", first, "logs", *others)
        echo_wrapped(f"raftyard: after `logs`, -p means --previous; for the current output, run: {current}", err=True)


def _merge_streams(streams: Sequence[Iterator[Answer]]) -> Iterator[Answer]:
    """Yield the pages of all streams as they arrive, until all have ended or one fails."""
    arrived: Queue[Answer | Exception | None] = Queue(MAX_UNPRINTED_PAGES)

    def read(stream: Iterator[Answer]) -> None:
        try:
            has_more = False
            for page in stream:
                has_more = page["metadata"].get("has_more")
                arrived.put(page)
            if has_more:
                raise Failed("the server has not sent the end of the logs; try again")
        except Exception as error:
            arrived.put(error)
        arrived.put(None)

    for stream in streams:
        Thread(target=read, args=(stream,), daemon=True).start()
    for _ in streams:
        while (item := arrived.get()) is not None:
            if isinstance(item, Exception):
                raise item
            yield item
