"""Stops services in the reverse order of their dependencies, for `stop` and `down`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

import click

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client
from raftyard.projects.ordering import find_dependents, run_in_order

from ..errors import Failed

if TYPE_CHECKING:
    from raftyard.actors.responses import ServiceSummary

MAX_OVERTIME_S = 60.0
"""How long a replica may take to end beyond its grace period. It first finishes its requests."""


def stop_services(client: Client, services: Sequence[ServiceSummary], *, is_quiet: bool = False) -> list[str]:
    """Stop each service after its dependents. Returns the services whose end could not be confirmed."""
    by_name = {service["name"]: service for service in services}
    unconfirmed = []

    def stop_service(name: str) -> None:
        service = by_name[name]
        # Leaving and temporary services are removed by themselves. A stack's token cannot tell that they were its own.
        is_passing = service.get("is_leaving") or find_source(service)
        with suppress(*(NotFound, NotPermitted) if is_passing else (NotFound,)):
            if not _stop_and_wait(client, service):
                unconfirmed.append(name)
                return
        if not is_quiet:
            click.echo(f"{name} stopped")

    depends_on = {name: service["spec"].get("depends_on", ()) for name, service in by_name.items()}
    run_in_order(find_dependents(depends_on), stop_service)
    return sorted(unconfirmed)


def _stop_and_wait(client: Client, service: ServiceSummary) -> bool:
    """Stop a service, and return whether its hosts have confirmed that."""
    path = f"services/{service['name']}"
    client.ask("POST", f"{path}/stop")
    timeout_s = service["spec"].get("stop_grace_period_s", 0) + MAX_OVERTIME_S
    for tasks in poll(lambda: client.all(f"{path}/tasks")["results"], timeout_s):
        if all(task.get("is_unknown") for task in tasks):
            break
    return not tasks


def find_source(service: ServiceSummary) -> str:
    """Return the service of which this one is a temporary copy, or an empty string."""
    return str(service["spec"].get("container_labels", {}).get("raftyard.temporary", ""))


def still_running(names: Sequence[str]) -> Failed:
    """Describe services whose hosts have not confirmed their end."""
    return Failed(
        f"replicas of {', '.join(names)} may still be running; they end as soon as their hosts respond\n"
        "  see why with `raftyard status`"
    )
