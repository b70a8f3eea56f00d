"""Prints what a server says when it starts and stops."""

from __future__ import annotations

import logging
import os
import sys

TO_JOIN = "to add a host, run there: "
"""The beginning of a line for which `node_processes.py` waits."""


class WithoutFirstElection(logging.Filter):
    """Omits the first leader of cluster 0 from the log of a terminal, where it is also printed."""

    def __init__(self) -> None:
        super().__init__()
        self._is_over = False

    def filter(self, record: logging.LogRecord) -> bool:
        """Whether the record is logged."""
        is_first = not self._is_over and getattr(record, "leads_cluster", None) == "0"
        self._is_over |= is_first
        return not is_first


def prints_to_journal() -> bool:
    """Whether systemd stores what this process prints. Programs that it has started may have redirected that."""
    try:
        output = os.fstat(1)
    except OSError:  # Closed.
        return False
    return os.environ.get("JOURNAL_STREAM") == f"{output.st_dev}:{output.st_ino}"


def print_line(line: str) -> None:
    """Print a line. If stdout is full or closed, the server continues without it."""
    try:
        print(line, flush=True)
    except OSError:
        # Otherwise Python would fail again when it flushes the rest at the end.
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, sys.stdout.fileno())
        os.close(nowhere)
