"""Starts services, and waits until they run. Unlike `--wait`, this does not watch them for crashes afterwards."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click

from raftyard.actors.rollouts.waiting import versions_in
from raftyard.api.calling.rollouts import read_rollout
from raftyard.api.client import Client
from raftyard.projects.ordering import WaitingLine, add_dependencies

from ..client.lookups import find_service
from ..output.rollout import follow_services
from ..output.screen import interruptible
from .ordered_changes import change_in_order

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
    return start_in_order(client, started, by_name.__getitem__, timeout_s)


@interruptible("no longer waiting; the changes that were printed continue")
def start_in_order(
    client: Client, services: Sequence[Changed], change: Callable[[str], Changed], timeout_s: float
) -> int:
    """Call `change` for each service once its dependencies run or have failed, and wait for all of them. When the time
    is up, the remaining services are changed at once. Returns the exit code."""
    depends_on = {service["name"]: service["spec"].get("depends_on", ()) for service in services}
    needed = {name for names in depends_on.values() for name in names}
    deadline_s = time.monotonic() + timeout_s
    changed: dict[str, Changed] = {}
    troubled: list[Changed] = []

    def begin(name: str) -> None:
        changed[name] = change(name)

    def has_ended(name: str) -> bool:
        service = changed[name]
        if not _is_awaited(service, is_needed=name in needed):
            return True
        verdicts = read_rollout(client, versions_in([service]), 0.0)["services"]
        verdict = next(verdict for verdict in verdicts if verdict["name"] == name)
        if _is_running(service, verdict):
            return True
        if verdict["state"] == "in-progress" and time.monotonic() < deadline_s:
            return False
        troubled.append(service)
        return True

    change_in_order(depends_on, begin, has_ended)
    return follow_services(client, troubled, max(0.0, deadline_s - time.monotonic())) if troubled else 0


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
