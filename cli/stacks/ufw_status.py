"""Reads what ufw does to a port, from the output of `ufw status`. Pure."""

import re

from raftyard.actors.problems.networking.firewall_rules import is_listed

_UFW_ACTION = re.compile(r" (ALLOW|LIMIT|DENY|REJECT) IN ")
_UFW_PORTS = re.compile(r"([0-9,:]+)(?:/(tcp|udp))?")


def is_blocked_by_ufw(status: str, port: int, protocol: str) -> bool:
    """Check whether ufw blocks a port of this machine for all other machines. `status` is the output of `ufw status
    verbose`."""
    if "Status: active" not in status:
        return False
    for line in status.splitlines():
        if action := _UFW_ACTION.search(line):
            destination, source = line[: action.start()].split(), line[action.end() :].partition("#")[0].split()
            if not _covers_destination(destination, port, protocol):
                continue
            if action[1] in ("ALLOW", "LIMIT"):
                return False
            if source == ["Anywhere"] and len(destination) == 1:
                return True
    return "allow (incoming)" not in status


def _covers_destination(words: list[str], port: int, protocol: str) -> bool:
    """Check whether the destination of a ufw rule covers this port. A destination without ports covers all of them."""
    ports = next(filter(None, map(_UFW_PORTS.fullmatch, words)), None)
    return ports is None or (ports[2] in (None, protocol) and is_listed(port, ports[1]))
