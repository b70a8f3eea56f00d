"""Finds containers that have ended because a user, their engine or its machine stopped them.

Many programs end with 0 when they are asked to. Neither Docker nor Podman stores who asked.
"""

import signal
import time
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

from .client.api import EngineApi, EngineFailure

MAX_STOP_S = 600.0
"""A container that still runs this long after its stop signal has ignored it."""
_NEVER = "0001-01-01"
"""An unset time in Go."""


def has_started(state: Mapping[str, Any]) -> bool:
    """Check whether a container, described by its `State`, has ever been started."""
    return not state["StartedAt"].startswith(_NEVER)


def ended_with_engine(api: EngineApi, state: Mapping[str, Any]) -> bool:
    """Whether the container, described by its `State`, ended before the engine's current start. While the engine runs,
    an exit is noticed within a second, so an exit before its start was caused by its shutdown."""
    started, finished = str(state.get("StartedAt", _NEVER)), str(state.get("FinishedAt", _NEVER))
    if started.startswith(_NEVER):
        return False
    if finished.startswith(_NEVER):
        return api.is_podman  # It has no time of the end after a power failure.
    return _seconds(finished) < _began_s(api)


def stopped_by_client(api: EngineApi, details: Mapping[str, Any]) -> bool:
    """Check whether a client has asked Docker to send a container its stop signal. `docker kill` counts as a crash.

    Docker remembers its latest events until it ends. It also reports the stops of its own shutdown, but by then it
    takes no new connections, so this raises EngineAway. After a crash, it stops what is left before it has started.
    Podman loses events.
    """
    state = details["State"]
    if state["Running"]:
        return True  # Somebody has started it again already.
    if api.is_podman or not has_started(state):
        return False
    until_s = max(_seconds(state["FinishedAt"]), 0.0 if api.is_remote else time.time())
    return _was_told_to_stop(api, details, _seconds(state["StartedAt"]), until_s) and not ended_with_engine(api, state)


def is_being_stopped(api: EngineApi, details: Mapping[str, Any]) -> bool:
    """Check whether a container fails its health checks because a client has paused it, or is stopping it."""
    state, now_s = details["State"], time.time()
    if state.get("Paused") or not state["Running"]:
        return True
    since_s = max(_seconds(state["StartedAt"]), now_s - MAX_STOP_S)
    return not (api.is_podman or api.is_remote) and _was_told_to_stop(api, details, since_s, now_s)


def _was_told_to_stop(api: EngineApi, details: Mapping[str, Any], since_s: float, until_s: float) -> bool:
    window = {"since": f"{since_s:.6f}", "until": f"{until_s:.6f}"}
    filters = {"type": "container", "container": details["Id"], "event": ["kill", "stop"]}
    with api.new_connection() as client:
        events = list(client.events(filters=filters, decode=True, **window))
    name = (details["Config"].get("StopSignal") or "TERM").upper().removeprefix("SIG")
    number = name if name.isdecimal() else str(int(getattr(signal, f"SIG{name}", 0)))
    return any(event["Action"] == "stop" or event["Actor"]["Attributes"].get("signal") == number for event in events)


def ended_ns(state: Mapping[str, Any]) -> int:
    """Return when the last run of a container ended, since 1970."""
    finished = state["StartedAt" if state["FinishedAt"].startswith(_NEVER) else "FinishedAt"]
    return 0 if finished.startswith(_NEVER) else round(_seconds(finished) * 1e9)


def seconds_since_start(state: Mapping[str, Any]) -> float:
    """Return the time since the last start of a container."""
    return time.time() - _seconds(state["StartedAt"])


def started_before(state: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Check whether the container with `state` was last started before the `other` one."""
    return _seconds(state["StartedAt"]) < _seconds(other["StartedAt"])


def _began_s(api: EngineApi) -> float:
    """When the engine or its machine started, in seconds since 1970, or 0 if this is unknown.

    Docker creates the network `bridge` again at each start, except if containers have continued without it
    (`live-restore`). Podman has no process that containers depend on, so only a restart of the machine matters.
    """
    began_s = 0.0 if api.is_remote else _booted_s()
    if api.is_podman:
        return began_s
    try:
        with api.client() as client:
            return max(began_s, _seconds(client.inspect_network("bridge")["Created"]))
    except EngineFailure:  # The engine is configured without this network.
        return began_s


def _booted_s() -> float:
    try:
        return time.time() - float(Path("/proc/uptime").read_text(encoding="ascii").split()[0])
    except OSError:  # Not on Linux.
        return 0.0


def _seconds(text: str) -> float:
    """The time in an answer of the engine, in seconds since 1970."""
    return datetime.fromisoformat(text).timestamp()
