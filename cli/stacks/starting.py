"""Starts services, and waits until they run. Unlike `--wait`, this does not watch them for crashes afterwards."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click

from raftyard.actors.rollouts.waiting import versions_in
from raftyard.api.calling.polling import poll
from raftyard.api.calling.rollouts import read_rollout
from raftyard.api.client import Client
from raftyard.projects.ordering import WaitingLine, add_dependencies

from ..client.lookups import find_service
from ..output.rollout import follow_services
from ..output.screen import interruptible

if TYPE_CHECKING:
    from raftyard.actors.responses import ServiceRollout, ServiceSummary

Changed = Mapping[str, Any]
"""A service, as the server describes it after a change."""


def has_stopped(service: ServiceSummary) -> bool:
    """Check whether somebody has stopped the service, or some of its containers with Docker."""
    return bool(service.get("is_stopped") or service.get("stopped_replicas"))


def start_services(client: Client, services: Sequence[ServiceSummary]) -> list[Changed]:
    """Start what is stopped among these services and their dependencies. The server keeps their order."""
    known = {service["name"]: service for service in services}

    def read_dependencies(name: str) -> list[str]:
        service = known.get(name) or find_service(client, name)
        if service is None:
            return []
        known[name] = service
        return list(service["spec"].get("depends_on", ()))

    needed = [name for name in add_dependencies(known, read_dependencies) if name in known]
    line = WaitingLine({name: known[name]["spec"].get("depends_on", ()) for name in needed})
    started: list[Changed] = []
    while line:
        for name in line.take_ready():
            if has_stopped(known[name]):
                started.append(client.ask("POST", f"services/{name}/start"))
                click.echo(f"{name} starts")
            line.finish(name)
    return started


def wait_until_running(client: Client, started: Sequence[Changed], timeout_s: float) -> int:
    """Wait for services that have been started. Returns the exit code."""
    by_name = {service["name"]: service for service in started}
    return change_in_order(client, started, by_name.__getitem__, timeout_s)


@interruptible("no longer waiting; the changes that were printed continue")
def change_in_order(
    client: Client, services: Sequence[Changed], change: Callable[[str], Changed], timeout_s: float
) -> int:
    """Call `change` for each service once its dependencies run or have failed, and wait for all of them. When the time
    is up, the remaining services are changed at once. Returns the exit code."""
    depends_on = {service["name"]: service["spec"].get("depends_on", ()) for service in services}
    needed = {name for names in depends_on.values() for name in names}
    line = WaitingLine(depends_on)
    awaited: dict[str, Changed] = {}
    troubled: list[Changed] = []

    def change_ready() -> None:
        while ready := line.take_ready():
            for name in ready:
                changed = change(name)
                if _is_awaited(changed, is_needed=name in needed):
                    awaited[name] = changed
                else:
                    line.finish(name)

    def read_verdicts() -> list[ServiceRollout]:
        return read_rollout(client, versions_in(awaited.values()), 0.0)["services"] if awaited else []

    change_ready()
    for verdicts in poll(read_verdicts, timeout_s, max_pause_s=0.1):
        for verdict in [verdict for verdict in verdicts if verdict["name"] in awaited]:
            service = awaited[verdict["name"]]
            if verdict["state"] == "failed":
                troubled.append(service)
            elif not _is_running(service, verdict):
                continue
            del awaited[service["name"]]
            line.finish(service["name"])
        change_ready()
        if not line:
            break
    while awaited:
        name, service = awaited.popitem()
        troubled.append(service)
        line.finish(name)
        change_ready()
    return follow_services(client, troubled, 0.0) if troubled else 0  # It says what has failed, or is late.


def _is_awaited(service: Changed, *, is_needed: bool) -> bool:
    """Check whether to wait for a service. A job may run for hours, and a leaving service is about to be removed."""
    return not service.get("is_leaving") and (is_needed or service["mode"] in ("replicated", "global"))


def _is_running(service: Changed, verdict: ServiceRollout) -> bool:
    """Check whether the next request gets the answer of a new replica. While a canary is watched, its predecessor
    answers, too, which makes no difference unless it has read other files."""
    if verdict["state"] == "succeeded" or "monitor_left_s" in verdict:
        return True
    has_files = any(service["spec"].get(kind) for kind in ("volumes", "secrets", "configs"))
    return "canary_s" in verdict and service["replicas"] == 1 and not has_files
