"""Selects the replica in which a command runs, for programs and the command line."""

import re
from shlex import quote

from raftyard.actors.errors import Conflict

from .http_client import Answer

REPLICA = re.compile(r"(?P<service>.{1,255})\.(?P<slot>[0-9]{1,9})")
"""The name of a replica, such as `web.2`."""


def choose_replica(service: str, slot: int | None, tasks: list[Answer]) -> Answer:
    """Select the running task that has this number as its slot or in its name. If `slot` is None, select any running
    task, or the primary of a database with standbys. Raises Conflict if there is none."""
    running = [task for task in tasks if task["state"] == "RUNNING"]
    if slot is None and any("role" in task for task in tasks):
        return _find_primary(service, running)
    chosen = [task for task in running if slot in (None, task["slot"])]
    chosen = chosen or [task for task in running if task["name"] == f"{service}.{slot}"]
    if chosen:
        # One that serves clients is a better choice than one that is about to be replaced.
        return min(chosen, key=lambda task: (task["desired"] != "RUNNING", task.get("health") == "unhealthy"))
    others = ", ".join(task["name"] for task in running[:5])
    hint = f"running: {others}" if others else f"see why with `raftyard service inspect {quote(service)}`"
    raise Conflict(f"{service if slot is None else f'{service}.{slot}'} is not running", hint=hint)


def _find_primary(service: str, running: list[Answer]) -> Answer:
    running = [task for task in running if not task.get("is_unknown")]
    for task in running:
        if task.get("role") == "primary":
            return task
    standby = f", or name a standby, such as {service}.{running[0]['slot']}" if running else ""
    raise Conflict(f"{service} has no primary at the moment", hint=f"see why with `raftyard status`{standby}")
