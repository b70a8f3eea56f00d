"""Reads how a command of the engine's exec has ended."""

import time
from collections.abc import Iterator, Mapping
from typing import Any

from ..client.api import EngineApi, EngineFailure

GONE = 137
"""The exit code of a command whose container has ended, as if it had been killed."""
_POLL_S = 0.01


def read_exit_code(api: EngineApi, exec_id: str, *, wait_s: float = 2.0) -> int | None:
    """Return the exit code of a command, or None if it has none after `wait_s`, which never means success.

    The output of a command can end slightly before the engine knows its code. Raises EngineAway.
    """
    try:
        for state in poll_command(api, exec_id, wait_s):
            if not state["Running"] and state["ExitCode"] is not None:
                code = int(state["ExitCode"])
                return code if code >= 0 else GONE  # Podman reports -1 when the container has ended.
    except EngineFailure:
        return GONE
    return None


def poll_command(api: EngineApi, exec_id: str, wait_s: float) -> Iterator[Mapping[str, Any]]:
    """Yield the engine's description of a command, at least once, and again for about `wait_s`."""
    for attempt in range(1 + round(wait_s / _POLL_S)):
        if attempt:
            time.sleep(_POLL_S)
        with api.client() as client:
            state = client.exec_inspect(exec_id)
        yield state
