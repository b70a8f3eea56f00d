"""Prints what a server says when it starts and stops."""

import os
import sys

TO_JOIN = "to add a host, run there: "
"""The beginning of a line for which `node_processes.py` waits."""


def prints_to_journal() -> bool:
    """Check whether this process's output goes to systemd's journal. A program that systemd has started may have
    redirected it."""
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
