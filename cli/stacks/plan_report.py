"""Asks the server for a plan, and prints it."""

import json
from collections.abc import Callable, Iterator
from typing import Any, cast

import click

from raftyard.actors.problems.words import counted
from raftyard.api.client import Client
lazy from raftyard.actors.responses import PlanView
lazy from raftyard.actors.responses.without_values import plan_without_values
lazy from raftyard.actors.scheduling.preview.guesses import VALUES

from ..client.node_names import with_node_names
from ..output.deployment_notes import finish
from ..output.ports import describe_ports
from ..output.printing import echo_json
from ..output.replacements import describe_reaction
from ..wrapping import echo_wrapped
from .dangers import echo_dangers
from .file_messages import echo_warnings, naming
from .missing_settings import describe_missing_settings

WAITS = 1
"""The exit code if more replicas would wait than now."""
NODES_SHOWN = 20


def echo_plan(
    client: Client,
    body: dict[str, Any],
    is_json: bool,
    label: str = "",
    *,
    will_grant: bool = False,
    then: Callable[[dict[str, Any]], None] = lambda planned: None,
) -> None:
    """Print the plan for a request. `label` names its files, and `then` may print more about the plan. Raises Exit if
    more replicas would wait."""
    with naming(label):
        answer = client.ask("POST", "plan", body)
    # Plans are posted in pull requests, whichever token has made them.
    planned = cast("dict[str, Any]", plan_without_values(cast("PlanView", answer)))
    if will_grant:
        planned["notes"] = [note for note in planned.get("notes", ()) if note["kind"] != "not-allowed"]
    if is_json:
        echo_json(planned)
    else:
        warnings = planned.get("warnings", [])
        echo_warnings([warning for warning in warnings if warning["path"] != VALUES], label)
        for line in _lines(with_node_names(client, planned, for_sentences=True)):
            echo_wrapped(line)
        for warning in warnings:
            if warning["path"] == VALUES:
                echo_wrapped(warning["message"])
        if missing := planned.get("missing_settings"):
            click.echo(describe_missing_settings(missing))
        echo_dangers(planned.get("dangers", ()), err=False)
        finish(client, planned)
    then(planned)
    if planned["summary"]["waits"] > planned["summary"]["waited"]:
        raise click.exceptions.Exit(WAITS)


def _lines(planned: dict[str, Any]) -> Iterator[str]:
    total = planned["summary"]
    yield f"{planned['plan']} plan: {_counts(total)}"
    for service in planned["services"]:
        first, *details = _service_lines(service)
        if details or _is_changed(service):
            yield from (first, *details)
    if planned.get("services_not_shown"):
        yield f"and {counted(planned['services_not_shown'], 'more service')}"
    if tagged := [service["name"] for service in planned["services"] if service.get("image") == "may-change"]:
        yield f"images may change if newer ones are pulled, built, loaded or tagged: {', '.join(tagged)}"
    yield from describe_ports(planned.get("published_ports", {}))
    if total["steps"]:
        more = "" if planned["is_complete"] else ", and more will follow"
        took = f" over {total['takes_s']:g} s" if total["takes_s"] else ""
        yield f"{total['steps']} step{'s' if total['steps'] > 1 else ''}{took}{more}"
    if not planned.get("voters", {}).get("is_majority", True):
        voters = planned["voters"]
        left = f"only {voters['left']} of {voters['count']} voters would remain"
        yield f"{left}: without a majority, nothing changes until another one returns"
    if "version" in planned:
        yield f"to apply exactly this plan, add: --version {planned['version']}"


def _is_changed(service: dict[str, Any]) -> bool:
    has_steps = any(service[field] for field, _ in _WORDS if field != "keeps")
    is_scaled = service["replicas"]["before"] != service["replicas"]["after"]
    return bool(has_steps or is_scaled or service["is_new"] or service["is_removed"])


def _choose_sign(service: dict[str, Any]) -> str:
    if service["is_new"]:
        return "+"
    return "-" if service["is_removed"] else "~"


def _service_lines(service: dict[str, Any]) -> Iterator[str]:
    sign = _choose_sign(service)
    replicas = service["replicas"]
    number = f"{replicas['after']} replica{'' if replicas['after'] == 1 else 's'}"
    if not service["is_new"] and replicas["before"] != replicas["after"]:
        number = f"{replicas['before']} -> {number}"
    yield f"{sign} {service['name']}: {number}, version {service['version']}: {_counts(service)}"
    for change in service["changes"]:
        if change["field"] == "reruns":
            yield "    runs again, because the files that it mounts have changed, or the command names it"
            continue
        if change["field"] == "force_update":
            yield "    gets new replicas, because it is built again or forced to restart"
            continue
        replaces = " (replaces replicas)" if change["replaces"] else ""
        before, after = _value(change["before"]), _value(change["after"])
        # The same text on both sides: only hidden parts differ.
        values = f"{before} -> {after}" if before != after else "changed, but not shown"
        yield f"    {change['field']}: {values}{replaces}"
    if "departure" in service:
        yield f"    {service['departure']}"
    if service.get("image") == "changes":
        yield "    gets another image"
    if "interruption" in service:
        yield f"    will be interrupted, because {service['interruption']}"
    replacement = service.get("replacement")
    if replacement and service["replaces"] and replacement["on_failure"] != "rollback":
        yield f"    {describe_reaction(replacement)}"
    nodes = service["nodes"].items()
    is_in_place = len(nodes) == 1 and all(counts["starts"] == counts["stops"] for _, counts in nodes)
    for node, counts in [] if is_in_place else list(nodes)[:NODES_SHOWN]:
        signed = {"+": counts["starts"], "-": counts["stops"]}
        moved = " ".join(f"{sign}{count}" for sign, count in signed.items() if count)
        yield f"    {node} {moved}"
    hidden = max(0, len(nodes) - NODES_SHOWN) + service["nodes_not_shown"]
    if hidden:
        yield f"    and {counted(hidden, 'more node')}"
    for by, many in service.get("preempted_by", {}).items():
        yield f"    {many} stopped to make room for {by}, which has a higher priority"
    if service.get("reason"):
        yield f"    {service['reason']}"
    if service["waits"]:
        for node, why in list(service["waiting"]["nodes"].items())[:NODES_SHOWN]:
            yield f"      {node}: {why}"


_WORDS = (
    ("starts", "to start"),
    ("stops", "to stop"),
    ("moves", "to move"),
    ("replaces", "to replace"),
    ("keeps", "unchanged"),
    ("waits", "waiting"),
)


def _counts(counts: dict[str, Any]) -> str:
    parts = [f"{counts[field]} {word}" for field, word in _WORDS if counts[field]]
    return ", ".join(parts) or "no changes"


def _value(value: Any) -> str:
    return "not set" if value is None else json.dumps(value, ensure_ascii=False)
