"""Stops services in the reverse order of their dependencies, for `stop` and `down`."""

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, suppress

import click

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.api.client import Client
from raftyard.projects.ordering import find_dependents
lazy from raftyard.actors.responses import ServiceSummary

from ..errors import Failed
from .ordered_changes import change_in_order
from .selection import find_source

MAX_OVERTIME_S = 60.0
"""How long a replica may take to end beyond its grace period. It first finishes its requests."""
MAX_AT_ONCE = 16
"""The server handles simultaneous stops together, with one write to its disk and one list of the engine."""


def stop_services(client: Client, services: Sequence[ServiceSummary], *, is_quiet: bool = False) -> list[str]:
    """Stop each service after its dependents. Returns the services whose end could not be confirmed."""
    by_name = {service["name"]: service for service in services}
    deadlines_s: dict[str, float] = {}
    unconfirmed = []

    def begin(name: str) -> None:
        with _unless_gone(by_name[name]):
            client.ask("POST", f"services/{name}/stop")
        deadlines_s[name] = time.monotonic() + by_name[name]["spec"].get("stop_grace_period_s", 0) + MAX_OVERTIME_S

    def has_ended(name: str) -> bool:
        tasks = []
        with _unless_gone(by_name[name]):
            tasks = client.all(f"services/{name}/tasks")["results"]
        if not all(task.get("is_unknown") for task in tasks) and time.monotonic() < deadlines_s[name]:
            return False
        if tasks:
            unconfirmed.append(name)
        elif not is_quiet:
            click.echo(f"{name} stopped")
        return True

    depends_on = {name: service["spec"].get("depends_on", ()) for name, service in by_name.items()}
    with ThreadPoolExecutor(MAX_AT_ONCE) as pool:
        change_in_order(find_dependents(depends_on), begin, has_ended, pool.map)
    return sorted(unconfirmed)


def _unless_gone(service: ServiceSummary) -> AbstractContextManager[None]:
    """Ignore that a service has been removed, as leaving and temporary ones are by themselves. A stack's token is then
    told that the service is not its own."""
    is_passing = service.get("is_leaving") or find_source(service)
    return suppress(NotFound, NotPermitted) if is_passing else suppress(NotFound)


def still_running(names: Sequence[str]) -> Failed:
    """Describe services whose hosts have not confirmed their end."""
    return Failed(
        f"replicas of {', '.join(names)} may still be running; they end as soon as their hosts respond\n"
        "  see why with `raftyard status`"
    )
