"""`raftyard events`: the events of a cluster, from its history and as they happen."""

import json
from collections.abc import Callable
from datetime import date, datetime, timedelta
from typing import Any

import click

from raftyard.actors.errors import RaftyardError
from raftyard.actors.problems.hostnames import Hostnames
from raftyard.actors.state.history.search import EventSelection
from raftyard.actors.units import duration_ns
from raftyard.api.calling.http_client import PAGE
from raftyard.api.client import Client

from ..client.declaring import as_json, names_of, with_client
from ..client.node_names import hostnames_of
from ..client.past_events import merge_events, read_history
from ..client.short_names import full_service_name
from ..client.stated_project import stated_project
from ..output.event_sentences import sentences, timed
from ..output.printing import Answer, echo_json
from ..output.screen import interruptible
from ..wrapping import echo_wrapped

_NAMED_NODES = 100
_WAIT = "10s"
_LINES = 100


def _read_since(_context: click.Context, _option: click.Parameter, text: str | None) -> int | str | None:
    """Read the number of an event, a duration, or a time, which is local unless it has a zone."""
    if text is None or duration_ns(text) is not None:
        return text
    try:
        return int(text) if text.isdecimal() else datetime.fromisoformat(text).astimezone().isoformat()
    except ValueError, OverflowError:
        raise click.BadParameter("use for example 7d, 90m, 2027-01-31 or '2027-01-31 12:00'") from None


@click.command("events")
@click.option("-f", "--follow", is_flag=True, help="Print new events as they happen, until Ctrl-C is pressed.")
@click.option(
    "-n", "--limit", type=click.IntRange(1, PAGE), help=f"Number of lines to print: {_LINES}, or all since a time."
)
@click.option(
    "--since",
    callback=_read_since,
    metavar="TIME",
    help="Start at this time, such as 7d or 2027-01-31, or after the event with this number.",
)
@click.option(
    "--service", metavar="NAME", help="Print only the events of this service.", shell_complete=names_of("services")
)
@click.option("--stack", metavar="NAME", help="Print only the events of this stack.", shell_complete=names_of("stacks"))
@click.option("--host", metavar="NAME", help="Print only the events of this host or node.")
@click.option(
    "--kind",
    "kinds",
    multiple=True,
    help="Print only events of this kind, such as leader-elected; repeatable.",
)
@click.option("-a", "--all", "is_all", is_flag=True, help="Include internal events, such as votes.")
@as_json
@with_client
def events(
    client: Client,
    follow: bool,
    limit: int | None,
    since: int | str | None,
    kinds: tuple[str, ...],
    is_all: bool,
    is_json: bool,
    **subjects: str | None,
) -> None:
    """Print the cluster's events, one per line.

    Changes, problems and the cluster's decisions are kept across restarts. To see the last week, add
    --since 7d.

    -o json prints the complete data of each event.
    """
    subjects["stack"] = subjects["stack"] or stated_project() or None
    subjects["service"] = subjects["service"] and full_service_name(client, subjects["service"])
    seq, since_time = (since, None) if isinstance(since, int) else (None, since)
    is_search = since_time is not None or any(subjects.values())
    if is_search and seq is not None:
        raise click.UsageError(f"--service, --stack and --host need --since with a unit, such as --since {seq}h")
    limit = limit or (None if since_time else _LINES)
    # More than are printed, because several events can share a line, and some have none.
    asked: dict[str, Any] = {"limit": limit if is_json and limit else PAGE, "kinds": ",".join(kinds) or None}
    page = client.ask("GET", "events", since=seq, **asked)
    history = None
    if is_search or (seq is None and not is_json):
        query = {"since": since_time, "kinds": asked["kinds"], **subjects}
        history = _history(client, asked["limit"] if limit else None, query, is_needed=is_search)
    if is_json and not follow:
        echo_json(history or page)
        return
    lines_of = _json_lines if is_json else _sentences(client, has_all=is_all or bool(kinds), has_date=bool(since_time))
    machines = tuple(history["metadata"]["machines"]) if history else ()
    selection = EventSelection(service=subjects["service"] or "", stack=subjects["stack"] or "", machines=machines)
    first = _selected(page, selection, is_continued=seq is not None)
    if history is not None:
        first = merge_events(history, first, datetime.fromisoformat(page["metadata"]["started_at"]))
    lines = lines_of(first)
    if limit and seq is None:
        lines = lines[-limit:]
    elif not follow:
        lines = lines[:limit]
    if is_search and not lines and not follow:
        hint = "; the services of a stack are called STACK_SERVICE" if subjects["service"] else ""
        echo_wrapped(f"raftyard: no events match{hint}", err=True)
    with interruptible():
        while True:
            for line in lines:
                (click.echo if is_json else echo_wrapped)(line)
            if not follow:
                return
            page = client.ask("GET", "events", since=page["metadata"]["last_seq"], wait=_WAIT, **asked)
            lines = lines_of(_selected(page, selection, is_continued=True))


def _history(client: Client, limit: int | None, query: dict[str, str | None], *, is_needed: bool) -> Answer | None:
    """Read the history. Unless it `is_needed`, return None if it is unavailable or incomplete: a cluster that cannot
    start still has recent events to show."""
    try:
        history = read_history(client, limit, **query)
    except RaftyardError:
        if is_needed:
            raise
        return None
    if not history["metadata"]["is_complete"]:
        echo_wrapped("raftyard: some events may be missing: no leader has answered", err=True)
        return history if is_needed else None
    return history


def _selected(page: Answer, selection: EventSelection, *, is_continued: bool) -> list[Answer]:
    """Filter recent events, and warn of a gap before them."""
    if page["metadata"]["dropped"] and is_continued:
        echo_wrapped("raftyard: some events are missing: the server no longer has them", err=True)
    return [
        event for event in page["results"] if selection.is_about(event["kind"], {"node": event["node"]} | event["data"])
    ]


def _json_lines(events: list[Answer]) -> list[str]:
    return [json.dumps(event, ensure_ascii=False) for event in events]


def _sentences(client: Client, *, has_all: bool, has_date: bool) -> Callable[[list[Answer]], list[str]]:
    """Return a function that formats events as sentences, each on a line with its time."""
    stats = client.ask("GET", "stats", limit=_NAMED_NODES)
    started_at = datetime.fromisoformat(stats["started_at"])
    named = Hostnames(hostnames_of(stats["nodes"]), {}).in_sentence
    replicas: dict[str, int] = {}

    def lines(events: list[Answer]) -> list[str]:
        oldest_ns = events[0]["t_ns"] if events else stats["now_ns"]
        is_dated = has_date or _day(started_at, oldest_ns) != _day(started_at, stats["now_ns"])
        return [
            named(timed(line, started_at, has_date=is_dated)) for line in sentences(events, replicas, has_all=has_all)
        ]

    return lines


def _day(started_at: datetime, t_ns: int) -> date:
    return (started_at + timedelta(microseconds=t_ns // 1_000)).astimezone().date()
