"""Reads what ufw and the chain DOCKER-USER do to a port, from the output of their programs. Pure."""

from __future__ import annotations

import re

_UFW_ACTION = re.compile(r" (ALLOW|LIMIT|DENY|REJECT) IN ")
_UFW_PORTS = re.compile(r"([0-9,:]+)(?:/(tcp|udp))?")
_PORT_OPTIONS = ("--dport", "--dports", "--ctorigdstport")
_HARMLESS_TARGETS = ("ACCEPT", "RETURN", "LOG", "NFLOG")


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
    return ports is None or (ports[2] in (None, protocol) and _is_listed(port, ports[1]))


def is_guarded_in_docker(chain: str, published: int, target: int, protocol: str) -> bool:
    """Check whether a rule would restrict a port if Docker published it. `chain` is the output of `iptables -S
    DOCKER-USER`."""
    for words in [line.split() for line in chain.splitlines() if line.startswith("-A ")]:
        # What follows a negation matches nearly everything.
        triples = zip(["", *words], words, words[1:], strict=False)
        options = {name: value for before, name, value in triples if before != "!"}
        if options.get("-j", options.get("-g", "RETURN")) in _HARMLESS_TARGETS:
            continue
        lists = [options[name] for name in _PORT_OPTIONS if name in options]
        has_port = all(_is_listed(published, ports) or _is_listed(target, ports) for ports in lists)
        if has_port and options.get("-p", protocol) == protocol:
            return True
    return False


def _is_listed(port: int, ports: str) -> bool:
    """Check whether a port is in a list of ports and ranges, such as `80,8000:8100`."""
    bounds = [[int(number) for number in part.split(":") if number.isdecimal()] for part in ports.split(",")]
    return any(pair and pair[0] <= port <= pair[-1] for pair in bounds)
