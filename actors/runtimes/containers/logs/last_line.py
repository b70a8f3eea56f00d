"""Reads the last line that one of Raftyard's own containers has written."""

from typing import Any

from ..client.hanging_calls import CallHangs
from ..client.sdk_internals import read_last_output
from .frames import TAIL_S, read_logs


def read_last_line(client: Any, container: str) -> str:
    """Return an empty text if its log is empty. Raises EngineRefused if the engine does not send it."""
    try:
        with client.hanging_tails.attempt(container):
            return read_last_output(client, container, TAIL_S).decode(errors="replace").strip().rpartition("\n")[2]
    except CallHangs:
        lines = read_logs(client, container, 0, 1, counts_seconds=False, has_ended=True)
        return lines[-1].text if lines else ""
