"""Reads query parameters: `?wait=executed&timeout=5s`, `?log=10..20`, `?limit=50&offset=100`."""

import re
from collections.abc import Callable, Collection
from datetime import UTC, datetime
from typing import Any, NamedTuple

from falcon import Request

from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.parsing.errors import did_you_mean
from raftyard.actors.requests import COMMIT, DescribeHistory, DescribeLogs
from raftyard.actors.rollouts.waiting import MAX_BACKUP_WITHIN_S
from raftyard.actors.units import NS_PER_MS, NS_PER_S, duration_ns

from ..errors import Malformed
from ..interface import Page
from ..schemas import DURATION

LOG = r"^([0-9]{0,18})\.\.([0-9]{0,18})\Z"
WHOLE = re.compile(r"\d{1,18}", re.ASCII)

DEFAULT_WAIT_S = 5.0
MAX_WAIT_S = 60.0
MAX_VERDICT_WAIT_S = 3_600.0
MAX_LOG_ENTRIES = 1000
MAX_PAGE = 1000
DEFAULT_TAIL = 1000
MAX_HOURS = 24
_MAX_TIME_NS = 2**63 - 1


_WHOLE = {"type": "integer", "minimum": 0, "maximum": 10**18 - 1}
_DURATION = {"type": "string", "pattern": DURATION, "examples": ["5s", "500ms"]}
_COUNT = {"type": "integer", "minimum": 1}
_LIMIT = _COUNT | {"maximum": MAX_PAGE, "default": 100}

PAGE = {"limit": _LIMIT, "offset": _WHOLE}
EVENTS = {
    "since": _WHOLE,
    "limit": _LIMIT,
    "kinds": {"type": "string", "examples": ["link-cut,leader-elected"]},
    "wait": _DURATION,
}
HISTORY = {
    "since": {"type": "string", "examples": ["7d", "2027-01-31T12:00:00Z"]},
    "kinds": EVENTS["kinds"],
    **{name: {"type": "string"} for name in ("service", "stack", "host")},
    **PAGE,
}
_UNTIL = {"type": "string", "pattern": f"^executed$|{DURATION}"}
WAIT = {"wait": _UNTIL | {"examples": ["executed", "5s"]}, "timeout": _DURATION}
VERDICT = WAIT | {"wait": _UNTIL | {"examples": ["5m"], "description": "Wait this long for the verdict, at most 1h."}}
LOGS: dict[str, dict[str, Any]] = {
    "tail": {
        "anyOf": [_WHOLE, {"type": "string", "enum": ["all"]}],
        "description": f"Lines of each replica. The default is {DEFAULT_TAIL}, or all with since, until or search.",
    },
    "since": {"type": "string", "examples": ["10m", "2027-01-31T12:00:00Z"]},
    "until": {"type": "string", "examples": ["5m", "2027-01-31T13:00:00Z"]},
    "follow": {"type": "boolean", "default": False},
    "search": {"type": "string"},
    "previous": {"type": "boolean", "default": False},
    "slot": _WHOLE,
    "pages": {"type": "boolean", "default": False},
}
"""Values for a resource's `asks`: parameters with their JSON schemas. One of the functions below reads each group."""
REQUESTS = {name: schema for name, schema in LOGS.items() if name != "previous"} | {
    "tail": LOGS["tail"] | {"description": f"Requests of each host. The default is {DEFAULT_TAIL}, as for logs."},
    "errors": {"type": "boolean", "default": False},
    "stack": {"type": "string"},
}


def check_names(req: Request, known: Collection[str]) -> None:
    """Reject parameters that the route does not support. Otherwise, a typo would have no effect and no error."""
    for name in req.params:
        if name not in known:
            raise Malformed(f"unknown query parameter {name}", _suggest(name, known), code="unknown-parameter")


def seconds(text: str, name: str) -> float:
    """Parse `5s`, `500ms` or `1.5m` as seconds."""
    length_ns = duration_ns(text)
    if length_ns is None:
        hint = f"add a unit: {name}={text}s" if WHOLE.fullmatch(text) else f"for example {name}=5s, {name}=500ms"
        raise Malformed(f"{name}={text} is not a duration", hint, code="duration")
    return length_ns / NS_PER_S


def wait_seconds(req: Request, max_s: float = MAX_WAIT_S, default_s: float = DEFAULT_WAIT_S) -> float | None:
    """Read `?wait=5s` or `?wait=executed&timeout=5s`. Returns None if the request does not wait."""
    wait, timeout = req.get_param("wait"), req.get_param("timeout")
    if wait is None:
        if timeout is not None:
            raise Malformed(
                "timeout requires wait=executed",
                f"add wait=executed: ?wait=executed&timeout={timeout}",
            )
        return None
    if wait == "executed" and timeout is None:
        return default_s
    if wait != "executed" and (timeout is not None or wait.isalpha()):
        raise Malformed(f"wait={wait} is not supported here", "use either wait=5s, or wait=executed&timeout=5s")
    name, text = ("wait", wait) if timeout is None else ("timeout", timeout)
    wait_s = seconds(text, name)
    if wait_s > max_s:
        raise Malformed(f"{name}={text} is too long", f"wait for {max_s:.0f}s at most, and repeat the request")
    return wait_s


def verdict_wait_seconds(req: Request) -> float | None:
    """Read how long a request waits for a verdict, which takes longer than a service call."""
    return wait_seconds(req, MAX_VERDICT_WAIT_S, default_s=MAX_WAIT_S)


def _names(req: Request, name: str) -> tuple[str, ...]:
    """Read `?nodes=a,b`, or `?nodes=a&nodes=b`."""
    names = tuple([part for text in req.get_param_as_list(name) or () for part in text.split(",") if part])
    if not names:
        raise Malformed(f"{name} is empty", "omit it, or separate names by commas")
    return names


def _log_range(req: Request) -> tuple[int | None, int | None]:
    """Read `?log=10..20`, which includes both indexes, or `?log=10..`, which goes up to the newest entry."""
    text = req.get_param("log", required=True)
    if req.get_param("last") is not None:
        raise Malformed("log and last cannot be combined", "omit one of them")
    bounds = re.match(LOG, text)
    if bounds is None:
        raise Malformed(f"log={text} is not a range", "for example ?log=10..20, ?log=10.. or ?log=..20")
    first, last = (int(bound) if bound else None for bound in bounds.groups())
    if first is not None and last is not None and not 0 <= last - first < MAX_LOG_ENTRIES:
        raise Malformed(
            f"log={text} is not a range", f"start with the lower index, and request at most {MAX_LOG_ENTRIES} entries"
        )
    return first, last


def page(req: Request) -> Page:
    """Read `?limit=50&offset=100`."""
    if not req.query_string:
        return Page()
    return Page(_whole(req, "offset", 0), _limit(req))


class EventRange(NamedTuple):
    """`?since=120&limit=50&kinds=leader-elected,link-cut&wait=10s`. Omitted parameters are None."""

    since: int | None
    limit: int
    kinds: frozenset[str] | None
    wait_s: float | None


def event_range(req: Request, known_kinds: Collection[str]) -> EventRange:
    """The requested events, and how long to wait for one."""
    since = None if req.get_param("since") is None else _whole(req, "since", 0)
    wait = req.get_param("wait")
    wait_s = None if wait is None else seconds(wait, "wait")
    if wait_s is not None and wait_s > MAX_WAIT_S:
        raise Malformed(f"wait={wait} is too long", f"wait for {MAX_WAIT_S:.0f}s at most, and repeat the request")
    return EventRange(since, _limit(req), _kinds(req, known_kinds), wait_s)


def history_query(req: Request, known_kinds: Collection[str]) -> DescribeHistory:
    """Read `?since=7d&service=web&host=db1&kinds=decision`."""
    since = req.get_param("since") or ""
    age_ns = duration_ns(since)
    return DescribeHistory(
        since_ms=_since_ns(since, 0) // NS_PER_MS if since and age_ns is None else 0,
        max_age_ms=None if age_ns is None else age_ns // NS_PER_MS,
        kinds=tuple(sorted(_kinds(req, known_kinds) or ())),
        service=req.get_param("service") or "",
        stack=req.get_param("stack") or "",
        host=req.get_param("host") or "",
        offset=_whole(req, "offset", 0),
        limit=_limit(req),
    )


def _kinds(req: Request, known: Collection[str]) -> frozenset[str] | None:
    given = req.get_param_as_list("kinds")
    if given is None:
        return None
    kinds = frozenset(kind for text in given for kind in text.split(",") if kind)
    if not kinds:
        raise Malformed("kinds is empty", "omit it for all kinds, or use for example kinds=link-cut")
    for kind in sorted(kinds):
        if kind not in known:
            raise Malformed(f"unknown kind of event {kind}", _suggest(kind, known))
    return kinds


def _limit(req: Request) -> int:
    return _count(req, "limit", MAX_PAGE, Page().limit)


def _count(req: Request, name: str, most: int, default: int = 0) -> int:
    """Read a number from 1 to `most`."""
    count = _whole(req, name, default)
    if not 1 <= count <= most:
        raise Malformed(f"{name}={count} is out of range", f"from 1 to {most}")
    return count


def _whole(req: Request, name: str, default: int) -> int:
    text = req.get_param(name)
    if text is None:
        return default
    if WHOLE.fullmatch(text) is None:
        raise Malformed(f"{name}={text} is not a number", f"for example {name}=100")
    return int(text)


def _backup_time(req: Request) -> float:
    text = req.get_param("backup_within_s", default="")
    if not re.fullmatch(r"[0-9]{1,5}(\.[0-9]{1,20})?", text) or float(text) > MAX_BACKUP_WITHIN_S:
        hint = f"use 0 to {MAX_BACKUP_WITHIN_S:g} seconds; 0 skips the backup"
        raise Malformed(f"backup_within_s={text} is not supported", hint)
    return float(text)


class Field(NamedTuple):
    """A query parameter that becomes a field of a message."""

    read: Callable[[Request], Any]
    schema: dict[str, Any]
    is_filter: bool = False
    """Whether only a GET has it. In other requests, a field of this name is in the body."""


FIELDS = {
    "limit": Field(_limit, _LIMIT),
    "offset": Field(lambda req: _whole(req, "offset", 0), _WHOLE),
    "version": Field(lambda req: _whole(req, "version", 0), _WHOLE),
    "to_release": Field(lambda req: _whole(req, "to_release", 0), _WHOLE, is_filter=True),
    "undo": Field(lambda req: _whole(req, "undo", 0), _WHOLE, is_filter=True),
    "to_version": Field(lambda req: _whole(req, "to_version", 0), _WHOLE, is_filter=True),
    "commit": Field(lambda req: req.get_param("commit") or "", {"type": "string", "pattern": COMMIT}),
    "accept_loss": Field(lambda req: flag(req, "accept_loss"), {"type": "boolean", "default": False}),
    "as_sent": Field(lambda req: flag(req, "as_sent"), {"type": "boolean", "default": False}),
    "pull": Field(lambda req: flag(req, "pull"), {"type": "boolean", "default": False}),
    "no_check": Field(lambda req: flag(req, "no_check"), {"type": "boolean", "default": False}),
    "keep_stopped": Field(lambda req: flag(req, "keep_stopped"), {"type": "boolean", "default": False}),
    "backup_within_s": Field(_backup_time, {"type": "number", "minimum": 0, "maximum": MAX_BACKUP_WITHIN_S}),
    "sizes": Field(lambda req: flag(req, "sizes"), {"type": "boolean", "default": True}),
    "nodes": Field(lambda req: _names(req, "nodes"), {"type": "string", "examples": ["node_1,node_2"]}, is_filter=True),
    "hours": Field(lambda req: _count(req, "hours", MAX_HOURS), _COUNT | {"maximum": MAX_HOURS}),
    "log": Field(_log_range, {"type": "string", "pattern": LOG, "examples": ["10..20"]}),
    "last": Field(
        lambda req: _count(req, "last", MAX_LOG_ENTRIES), _COUNT | {"maximum": MAX_LOG_ENTRIES, "default": 20}
    ),
}


def log_query(
    req: Request, service: str | None, task: int | None, now_ns: int, stacks: tuple[str, ...] | None = None
) -> DescribeLogs:
    """Read `?tail=100&since=10m&search=TEXT&slot=2&previous=true`. `since` and `until` may also be times."""
    text, search, is_previous = req.get_param("since"), req.get_param("search") or "", flag(req, "previous")
    until = req.get_param("until")
    is_narrowed = bool(search) or text is not None or until is not None
    tail = _tail(req, ALL_LINES if is_narrowed else DEFAULT_TAIL)
    since_ns = 0 if text is None else _since_ns(text, now_ns)
    until_ns = None if until is None else _since_ns(until, now_ns, "until")
    if until_ns is not None and until_ns < since_ns:
        hint = "durations count back from now, as in since=1h and until=5m"
        raise Malformed(f"until={until} is before since={text}", hint)
    if is_followed(req) and not tail:
        since_ns = max(since_ns, now_ns)
    if is_previous and is_followed(req):
        raise Malformed("previous and follow cannot be combined", "replicas that have ended write nothing; omit follow")
    return DescribeLogs(
        service=service,
        task=task,
        tail=tail,
        since_ns=since_ns,
        until_ns=until_ns,
        search=search,
        slot=None if req.get_param("slot") is None else _whole(req, "slot", 0),
        stacks=stacks,
        with_ended=is_narrowed or tail == ALL_LINES,
        is_previous=is_previous,
    )


def _tail(req: Request, default: int) -> int:
    return ALL_LINES if req.get_param("tail", default="").lower() == "all" else _whole(req, "tail", default)


def is_followed(req: Request) -> bool:
    """Read `?follow=true`."""
    return flag(req, "follow")


def flag(req: Request, name: str) -> bool:
    """Read a parameter such as `?errors=true`."""
    text = req.get_param(name, default="false")
    if text not in ("true", "false"):
        raise Malformed(f"{name}={text} is not supported", f"use {name}=true or {name}=false")
    return text == "true"


def _since_ns(text: str, now_ns: int, name: str = "since") -> int:
    if (age_ns := duration_ns(text)) is not None:
        return max(0, now_ns - age_ns)
    try:
        # A plus sign in a query is a space.
        time = datetime.fromisoformat(text.replace(" ", "+"))
    except ValueError:
        hint = f"for example {name}=10m, or {name}=2027-01-31T12:00:00Z"
        raise Malformed(f"{name}={text} is neither a duration nor a time", hint) from None
    time_ns = round((time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp() * 1e9)
    return min(max(0, time_ns), _MAX_TIME_NS)


def _suggest(word: str, known: Collection[str]) -> str:
    return did_you_mean(word, known, f"known: {', '.join(known) or 'none'}")
