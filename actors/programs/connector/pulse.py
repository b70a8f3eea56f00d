"""Asks a connector whether it does its work, with a DNS request that it only answers while its main loop is running.

`python -m connector.pulse` asks from inside its container, and prints `answers`, or else `busy` or `idle`.
"""

from __future__ import annotations

import os
import socket
import sys
from contextlib import suppress

QUESTION = b"\0\0\0\0\0\1" + bytes(6) + b"\5pulse\10raftyard\7invalid\0\0\1\0\1"
DNS_PORT = 53


def has_pulse(address: str, patience_s: float) -> bool:
    """Ask the connector at this address, and return whether it answers in time."""
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
        asking.settimeout(patience_s)
        asking.connect((address, DNS_PORT))
        asking.send(QUESTION)
        return bool(asking.recv(len(QUESTION)))
    return False


def is_busy(pid: int | str) -> bool:
    """Whether a thread of this process runs, or waits for a processor or a disk."""
    with suppress(OSError):  # It has ended.
        for thread in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{thread}/stat", "rb") as stat:
                if stat.read().rpartition(b")")[2].split()[0] in (b"R", b"D"):
                    return True
    return False


def _examine_container() -> str:
    if has_pulse("127.0.0.1", 1.0):
        return "answers"
    others = [pid for pid in os.listdir("/proc") if pid.isdigit() and int(pid) != os.getpid()]
    return "busy" if any(map(is_busy, others)) else "idle"


if __name__ == "__main__":
    sys.stdout.write(_examine_container())
