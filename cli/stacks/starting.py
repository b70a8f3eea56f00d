"""Starts services, and waits until they run. Unlike `--wait`, this does not watch them for crashes afterwards."""

import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

import click

from raftyard.actors.rollouts.progress import JOBS
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.api.calling.rollouts import read_rollout
from raftyard.api.client import Client
from raftyard.projects.ordering import add_dependencies
lazy from raftyard.actors.responses import ServiceRollout, ServiceSummary

from ..client.lookups import find_service
from ..output.rollout import LATE, follow_services
from ..output.screen import interruptible
from .ordered_changes import change_in_order

Changed = Mapping[str, Any]
"""A service, as the server describes it after a change."""
SERVERS = ("replicated", "global")
"""The modes of services that keep running."""
_NO_LONGER_WAITING = "no longer waiting; the changes that were printed continue"


def needs_start(service: ServiceSummary, *, is_named: bool = False) -> bool:
    """Check whether a service is stopped, or has replicas that were stopped with Docker or have exited. One that has
    exited with code 0 may be a migration, so it must be named."""
    has_exited = service["mode"] in SERVERS and (service["given_up"] or (is_named and service["completed"]))
    return bool(service.get("is_stopped") or service.get("stopped_replicas") or has_exited)


def needs_rerun(service: ServiceSummary, awaited: Collection[str]) -> bool:
    """Check whether a service is one of the awaited jobs, and has failed although its version has worked before."""
    is_job = service["mode"] in JOBS
    return is_job and service["name"] in awaited and bool(service["given_up"]) and not _is_known_failure(service)


def _is_known_failure(job: ServiceSummary) -> bool:
    """Check whether a job has failed its release. The previous versions must start although it fails again."""
    return job.get("has_never_completed", False) or ("update" in job and job["update"]["state"] == "paused")


def list_awaited_jobs(specs: Iterable[Mapping[str, Any]]) -> set[str]:
    """List the jobs that must complete before services with these specs start."""
    return {name for spec in specs for name, state in spec.get("depends_on", {}).items() if state == "completed"}


@interruptible(_NO_LONGER_WAITING)
def start_services(
    client: Client,
    services: Sequence[ServiceSummary],
    timeout_s: float = 0.0,
    *,
    named: Collection[str] = (),
    jobs: Collection[str] = (),
) -> list[Changed]:
    """Start what does not run among these services and their dependencies. The server keeps their order, but a version
    that has run before does not wait for jobs. So this waits for those, and for `jobs`. Raises Exit if one fails."""
    known = _read_with_dependencies(client, services)
    depends_on = {name: service["spec"].get("depends_on", ()) for name, service in known.items()}
    awaited = list_awaited_jobs([service["spec"] for service in known.values()]).union(jobs)
    deadline_s = time.monotonic() + timeout_s
    started: dict[str, Changed] = {}
    failed: set[str] = set()

    def begin(name: str) -> None:
        is_rerun = bool(timeout_s) and needs_rerun(known[name], awaited)
        if not (is_rerun or needs_start(known[name], is_named=name in named)):
            return
        if failed.isdisjoint(depends_on[name]):
            if is_rerun:  # A restart would make a new version, whose failure would count as a failed release.
                client.ask("POST", f"services/{name}/stop")
            started[name] = client.ask("POST", f"services/{name}/start")
            click.echo(f"{name} starts")
        else:
            failed.add(name)
            click.echo(f"{name} stays stopped")

    def has_ended(name: str) -> bool:
        if not timeout_s or name not in awaited or name not in started or _is_known_failure(known[name]):
            return True
        state = _read_verdict(client, started[name])["state"]
        if state == "in-progress" and time.monotonic() < deadline_s:
            return False
        if state != "succeeded":
            failed.add(name)
        return True

    change_in_order(depends_on, begin, has_ended)
    if troubled := [service for name, service in started.items() if name in failed]:
        # Even if a late job completes at the last moment, its dependents are still stopped.
        raise click.exceptions.Exit(_report_trouble(client, troubled, timeout_s, deadline_s) or LATE)
    return [*started.values()]


def _read_with_dependencies(client: Client, services: Sequence[ServiceSummary]) -> dict[str, ServiceSummary]:
    known = {service["name"]: service for service in services}

    def read_dependencies(name: str) -> list[str]:
        service = known.get(name) or find_service(client, name)
        if service is None:
            return []
        known[name] = service
        return list(service["spec"].get("depends_on", ()))

    return {name: known[name] for name in add_dependencies(known, read_dependencies) if name in known}


def wait_until_running(client: Client, started: Sequence[Changed], timeout_s: float) -> int:
    """Wait for services that have been started. Returns the exit code."""
    by_name = {service["name"]: service for service in started}
    return start_in_order(client, started, by_name.__getitem__, timeout_s)


def watch_started(client: Client, started: Sequence[Changed], timeout_s: float) -> int:
    """Wait as `--wait` does, but not for a release that lacks its backup. Returns the exit code."""
    if any("previous_missing" in _read_verdict(client, service) for service in started):
        return wait_until_running(client, started, timeout_s)
    return follow_services(client, started, timeout_s)


@interruptible(_NO_LONGER_WAITING)
def start_in_order(
    client: Client, services: Sequence[Changed], change: Callable[[str], Changed], timeout_s: float
) -> int:
    """Call `change` for each service once its dependencies run or have failed, and wait for all of them. When the time
    is up, the remaining services are changed at once. Returns the exit code."""
    depends_on = {service["name"]: service["spec"].get("depends_on", ()) for service in services}
    needed = list_awaited_jobs([service["spec"] for service in services])
    deadline_s = time.monotonic() + timeout_s
    changed: dict[str, Changed] = {}
    troubled: list[Changed] = []

    def begin(name: str) -> None:
        changed[name] = change(name)

    def has_ended(name: str) -> bool:
        service = changed[name]
        if not _is_awaited(service, is_needed=name in needed):
            return True
        verdict = _read_verdict(client, service)
        if _is_running(service, verdict):
            return True
        if verdict["state"] == "in-progress" and time.monotonic() < deadline_s:
            return False
        troubled.append(service)
        return True

    change_in_order(depends_on, begin, has_ended)
    return _report_trouble(client, troubled, timeout_s, deadline_s) if troubled else 0


def _read_verdict(client: Client, service: Changed) -> ServiceRollout:
    """Judge the start of a service. While a release lacks its backup, only the previous version has to run."""
    verdicts = read_rollout(client, versions_in([service]), 0.0)["services"]
    verdict = next(verdict for verdict in verdicts if verdict["name"] == service["name"])
    if "previous_missing" in verdict:
        verdict["state"] = "in-progress" if verdict["previous_missing"] else "succeeded"
    return verdict


def _report_trouble(client: Client, troubled: Sequence[Changed], timeout_s: float, deadline_s: float) -> int:
    """Say why these services have failed or are late. Returns the exit code."""
    return follow_services(client, troubled, timeout_s, spent_s=timeout_s - max(0.0, deadline_s - time.monotonic()))


def _is_awaited(service: Changed, *, is_needed: bool) -> bool:
    """Check whether to wait for a service. A job may run for hours, and a leaving service is about to be removed."""
    return not service.get("is_leaving") and (is_needed or service["mode"] in SERVERS)


def _is_running(service: Changed, verdict: ServiceRollout) -> bool:
    """Check whether the next request gets the answer of a new replica. While a canary is watched, its predecessor
    answers, too, which makes no difference unless it has read other files."""
    if verdict["state"] == "succeeded" or "monitor_left_s" in verdict:
        return True
    has_files = any(service["spec"].get(kind) for kind in ("volumes", "secrets", "configs"))
    return "canary_s" in verdict and service["replicas"] == 1 and not has_files
