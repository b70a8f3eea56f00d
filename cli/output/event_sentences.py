"""Events as sentences, from the templates of the dashboard (api/page/): what happened together is one line."""

import json
import re
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta
from importlib.resources import files
from typing import Any

import msgspec

from raftyard.actors.causes.stored import describe, without_pending_count
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted, some, span

from .printing import Answer
from .release_words import describe_release_event

TOGETHER = ("link-", "tasks-", "membership-", "node-added", "node-removed", "node-down", "node-ready")
NEAR_NS, LONGEST_NS = 100_000_000, 2_000_000_000
"""Events of one kind share a line if each follows the previous one within NEAR_NS, and the first one within
LONGEST_NS."""

_FIELD = re.compile(r"{(\w+)\b:?(\w*)}")
_SCRIPT = files("raftyard.api").joinpath("page", "events", "templates.js").read_text(encoding="utf-8")
TEMPLATES: dict[str, str] = json.loads(_SCRIPT.partition(" = ")[2].rstrip(";\n"))


class Line(msgspec.Struct, kw_only=True):
    """One or more events of a kind. `t_ns` is the time of the first one."""

    kind: str
    t_ns: int
    events: list[Answer]

    @property
    def text(self) -> str:
        authors = {event["data"].get("author") for event in self.events}
        (author,) = authors if len(authors) == 1 else (None,)
        return f"{self._text} by {author}" if author else self._text

    @property
    def _text(self) -> str:
        if self.kind in SPECIAL:
            return SPECIAL[self.kind](self.events)
        if self.kind in TEMPLATES:
            return _filled(TEMPLATES[self.kind], self.events)
        return _plain(self.events[0])


def has_sentence(kind: str) -> bool:
    return kind in TEMPLATES or kind in SPECIAL


def sentences(events: Iterable[Answer], replicas: dict[str, int] | None = None, *, has_all: bool = False) -> list[Line]:
    """The events that are relevant to people, oldest first. `has_all` adds the events that have no sentence.

    `replicas` remembers the sizes of services between calls.
    """
    lines: list[Line] = []
    replicas = {} if replicas is None else replicas
    for event in events:
        kind, data = event["kind"], event["data"]
        if not (has_all or has_sentence(kind)):
            continue
        if kind == "tasks-ended" and _is_told(lines[-4:], event):
            continue
        if kind == "service-set":
            event = event | {"was": replicas.get(data["service"])}
            replicas[data["service"]] = data["replicas"]
        elif kind == "service-removed":
            replicas.pop(data["service"], None)
        near = next((line for line in lines[-4:] if _belongs(line, event)), None)
        if near is None:
            lines.append(Line(kind=kind, t_ns=event["t_ns"], events=[event]))
        else:
            near.events.append(event)
    return lines


def timed(line: Line, started_at: datetime, *, has_date: bool = False) -> str:
    """The sentence with its time of day, safe for terminals."""
    time = (started_at + timedelta(microseconds=line.t_ns // 1000)).astimezone()
    date = f"{time:%Y-%m-%d} " if has_date else ""
    return printable(f"{date}{time:%H:%M:%S}  {line.text}")


def _plain(event: Answer) -> str:
    """An event without a sentence: `vote-granted: node_1, to node_2`"""
    fields = [f"{name} {_short(value)}" for name, value in event["data"].items() if name != "author"]
    return f"{event['kind']}: {', '.join(filter(None, (event['node'], *fields)))}"


def _short(value: Any) -> str:
    if isinstance(value, list | dict) and len(value) > 3:
        return counted(len(value), "item")
    if isinstance(value, dict):
        return " ".join(f"{name}={item}" for name, item in value.items())
    if isinstance(value, list):
        return " ".join(map(str, value))
    return _first_line(value)


def _first_line(value: Any) -> str:
    """Keep the first line of a reason, which can have more, such as the output of a replica."""
    return str(value).strip().partition("\n")[0]


def _is_told(before: list[Line], ended: Answer) -> bool:
    """Check whether the end of these tasks has already been reported, with the exit code, by a `replica-exited`
    line."""
    service = ended["data"]["service"]
    exits = [line for line in before if line.kind == "replica-exited"]
    return any(
        line.events[0]["data"]["service"] == service and ended["t_ns"] - line.t_ns < 1_000_000_000 for line in exits
    )


def _belongs(line: Line, event: Answer) -> bool:
    return bool(
        event["kind"].startswith(TOGETHER)
        and line.kind == event["kind"]
        and event["t_ns"] - line.events[-1]["t_ns"] < NEAR_NS
        and event["t_ns"] - line.t_ns < LONGEST_NS
    )


def _filled(template: str, events: list[Answer]) -> str:
    """Fill a template with the fields of the last event. Fields that have a function in `_OF_ALL` are computed from all
    events."""
    fields = {"node": events[-1]["node"], "term": events[-1]["term"]} | events[-1]["data"]

    def value(field: re.Match[str]) -> str:
        name, noun = field.groups()
        if name in _OF_ALL:
            return _OF_ALL[name](events)
        found = fields[name]
        return counted(len(found) if isinstance(found, list) else found, noun) if noun else _first_line(found)

    return _FIELD.sub(value, template).rstrip()


def _tasks(events: list[Answer]) -> str:
    services = list(dict.fromkeys(event["data"]["service"] for event in events))
    whose = counted(len(services), "service") if len(services) > 1 else services[0]
    return f"{counted(sum(event['data']['replicas'] for event in events), 'replica')} of {whose}"


def _places(events: list[Answer]) -> str:
    of_runs = [run[0] for event in events for run in event["data"].get("runs") or ()]
    nodes = list(dict.fromkeys([*of_runs, *[node for event in events for node in event["data"].get("nodes", ())]]))
    return f" on {some(nodes)}" if nodes else ""


def _links(events: list[Answer]) -> str:
    ends = [(event["data"]["source"], event["data"]["target"]) for event in events]
    if len(ends) == 1:
        return f"Link {ends[0][0]} → {ends[0][1]}"
    if len(ends) == 2 and set(ends[0]) == set(ends[1]):
        return f"Link {ends[0][0]} ↔ {ends[0][1]}"
    common = next((node for node in ends[0] if all(node in pair for pair in ends)), None)
    pairs = {frozenset(pair) for pair in ends}
    return f"{counted(len(pairs), 'link')}{f' of {common}' if common else ''}"


def _nodes_added(events: list[Answer]) -> str:
    data = events[0]["data"]
    if len(events) > 1:
        return f"{some(_named(events))} joined"
    return f"{data['name']} joined with {counted(data['capacity'], 'slot')}"


def _named(events: list[Answer]) -> list[str]:
    return list(dict.fromkeys(event["data"]["name"] for event in events))


def _service_set(events: list[Answer]) -> str:
    data, was = events[0]["data"], events[0]["was"]
    replicas = counted(data["replicas"], "replica")
    if data["version"] == 1:
        return f"{data['service']} deployed with {replicas}"
    if was in (None, data["replicas"]):
        return f"{data['service']} updated to version {data['version']}"
    return f"{data['service']} scaled to {replicas}"


def _service_update(events: list[Answer]) -> str:
    data = events[0]["data"]
    state = data["state"].lower()
    words = {"updating": "update started", "paused": "update paused", "completed": "update completed"}
    message = f" ({_first_line(describe(data['message']))})" if data.get("message") else ""
    return f"{data['service']}: {words.get(state, state.replace('_', ' '))}{message}"


def _service_waits(events: list[Answer]) -> str:
    data = events[0]["data"]
    if data["waits"]:
        why = _first_line(without_pending_count(data["reason"]))
        return f"{counted(data['waits'], 'replica')} of {data['service']} pending: {why}"
    return f"No replica of {data['service']} is pending now"


def _replica_exited(events: list[Answer]) -> str:
    data = events[0]["data"]
    code = "" if data.get("exit_code") is None else f" with code {data['exit_code']}"
    return f"Replica {data['slot']} of {data['service']} exited{code}"


def _node_updated(events: list[Answer]) -> str:
    return f"{events[0]['data']['name']} {_AVAILABILITY[events[0]['data']['availability']]}"


def _settings(data: dict[str, Any]) -> list[str]:
    told = [f"Preemption {'enabled' if data['preemption'] else 'disabled'}"] if "preemption" in data else []
    if "replace_after_s" in data:
        time = f"{data['replace_after_s']:g} s" if data["replace_after_s"] else "the default time"
        told.append(f"Replicas of silent nodes are replaced after {time}")
    return told


_AVAILABILITY = {"drain": "is being drained", "pause": "paused", "active": "is active"}

_OF_ALL: dict[str, Callable[[list[Answer]], str]] = {
    "names": lambda events: some(_named(events)),
    "are": lambda events: "are" if len(_named(events)) > 1 else "is",
    "lasted_s": lambda events: span(events[0]["data"]["lasted_s"]),
    "tasks": _tasks,
    "places": _places,
    "links": _links,
}

SPECIAL: dict[str, Callable[[list[Answer]], str]] = {
    "node-added": _nodes_added,
    "node-updated": _node_updated,
    "service-set": _service_set,
    "stack-released": lambda events: describe_release_event(events[0]["data"]),
    "service-update": _service_update,
    "settings-changed": lambda events: "; ".join(_settings(events[0]["data"])),
    "replica-exited": _replica_exited,
    "service-waits": _service_waits,
}
"""Sentences that depend on more than the names of fields."""
