"""The names of replicas on the command line: `web.2`, or `web` for any of them."""

import time
from collections.abc import Mapping
from typing import Any

from raftyard.actors.errors import Conflict
from raftyard.api.calling.http_client import Answer
from raftyard.api.calling.polling import poll
from raftyard.api.calling.replicas import REPLICA, choose_replica
from raftyard.api.client import Client

from ..errors import Failed
from ..wrapping import echo_wrapped
from .lookups import find_service, replicas_of
from .short_names import full_service_name

_PATIENCE_S = 3.0
"""How long to wait for a replica to start before printing why it is waiting."""


def service_and_slot(client: Client, name: str) -> tuple[str, int | None]:
    """Split a name into service and slot. `web.2` is replica 2 of web, unless a service has that name. The only replica
    of a service with a canary is `web.1`, although each update changes its slot."""
    name = full_service_name(client, name)
    replica = REPLICA.fullmatch(name)
    if replica is None or find_service(client, name):
        return name, None
    service, slot = full_service_name(client, replica["service"]), int(replica["slot"])
    shown = find_service(client, service) if slot == 1 else None
    return service, None if shown and shown.get("has_canary") and shown["replicas"] == 1 else slot


def running_replica(client: Client, name: str) -> Answer:
    """Return the task of a running replica for a name such as `web` or `web.2`. For a database with standbys, the name
    of the service selects the primary. Raises Failed if there is no such task."""
    service, slot = service_and_slot(client, name)
    try:
        return choose_replica(service, slot, client.all(f"services/{service}/tasks")["results"])
    except Conflict as error:
        raise Failed(f"{error}\n  {error.hint}") from None


def started_replica(client: Client, service: str, timeout_s: int) -> int:
    """Wait until the only replica of a service runs, and return the ID of its task. Raises Failed."""
    begin_s, reported = time.monotonic(), ""
    for shown, tasks in poll(lambda: (client.service(service), replicas_of(client, [service])["results"]), timeout_s):
        for task in tasks:
            if task["state"] == task["desired"] == "RUNNING":
                return int(task["id"])
        reason = _reason(shown)
        if shown["given_up"]:
            break
        if time.monotonic() - begin_s > _PATIENCE_S and reason not in ("", reported):
            reported = reason
            echo_wrapped(f"raftyard: waiting: {reason}", err=True)
    raise Failed(f"the replica does not start: {reason or f'it has not started within {timeout_s} s'}")


def _reason(shown: Mapping[str, Any]) -> str:
    """Why the replica waits, or how it has ended."""
    if "pull" in shown:
        return f"pulling {shown['pull']['image']}"
    ended = [past["reason"] for past in shown["history"] if past.get("reason")]
    return str(shown.get("reason") or (ended[0] if ended else ""))
