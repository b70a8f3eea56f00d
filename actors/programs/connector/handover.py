"""Carries open TCP connections from one connector to its successor, which has another network namespace.

`python -m connector.handover` runs in the container of the predecessor, and prints them. It only asks the kernel, so
the predecessor may be frozen, or have any version. Until the successor forwards them, both ends repeat their packets.
"""

from __future__ import annotations

import json
import sys
import time
from contextlib import suppress

from . import flows
from .balancer import CHAINS
from .commands import run
from .json_files import read_json

FLOWS_FILE = "flows.json"
"""The file beside wanted.json that contains what the predecessor has printed."""
_MAX_AGE_S = 60.0
"""An older file is from an earlier start of the same container."""
_HOLD_NEW_CONNECTIONS = """
table ip handover
delete table ip handover
table ip handover {
    set held { type inet_proto; flags timeout; elements = { tcp timeout 15s }; }
    chain hold { type filter hook forward priority -1; meta l4proto @held ct state new drop; }
}
"""
"""A rule that holds back new connections, so that their clients try again and reach the successor. It expires in case
no successor starts."""


def export_flows() -> str:
    """Stop forwarding new connections, and describe the open ones. Raises OSError."""
    run("nft", "-f", "-", text=_HOLD_NEW_CONNECTIONS)
    rows = [[flow.key.hex(), flow.reply.hex(), flow.state] for flow in flows.forwarded() if flow.is_open]
    return json.dumps({"at_s": time.time(), "flows": rows})


def import_flows(file: str) -> bool:
    """Continue the connections of the predecessor, and return whether it had any. This has to happen before the engine
    connects the networks, because the kernel resets connections that it does not know."""
    with suppress(OSError, ValueError):
        exported = read_json(file)
        if exported["flows"] and time.time() - exported["at_s"] < _MAX_AGE_S:
            run("nft", "-f", "-", text=CHAINS)  # Without these chains, the kernel translates nothing.
            for key, reply, state in exported["flows"]:
                with suppress(OSError):  # One failed connection must not affect the others.
                    flows.restore(bytes.fromhex(key), bytes.fromhex(reply), state)
            return True
    return False


if __name__ == "__main__":
    sys.stdout.write(export_flows())
