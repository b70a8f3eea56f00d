"""Reads what the rules of iptables do to a port.

A port that Docker publishes passes the chain DOCKER-USER. A port of the proxy passes the chain INPUT, where ufw has its
rules. The command line uses this, too, so it imports nothing of the state.
"""

import re
from typing import Literal

Guard = Literal["none", "docker", "both", "unclear"]
"""What protects a port. none: nothing in DOCKER-USER. docker: only DOCKER-USER. both: INPUT also closes it to
strangers. unclear: INPUT also closes it, but only on some interfaces or addresses."""
PortNumbers = tuple[int, int, str]
"""The published number of a port, which is 0 for any free one, its target and its protocol."""
_Rule = dict[str, str]
"""The values of a rule's options by their names. The name of a negated option begins with `!`."""

_PORT_OPTIONS = ("--dport", "--dports", "--ctorigdstport")
_HARMLESS_TARGETS = ("ACCEPT", "RETURN", "LOG", "NFLOG")
_FATES = {"ACCEPT": "ACCEPT", "DROP": "DROP", "REJECT": "DROP", "RETURN": "RETURN"}
_BRIDGES = ("docker0", "docker+", "br-")
_NO_CONDITIONS = ("-A", "-m", "-j", "-g", "--comment", "--reject-with")
_COMMENT = re.compile(r'"[^"\n]*"')
_FREE_PORT = 49_152
"""Stands for the number that a port without a fixed one will get."""


def find_guard(saved: str, port: PortNumbers) -> Guard:
    """Decide what protects a port. `saved` is the output of `iptables-save`, possibly of both its variants."""
    published, target, protocol = port
    tables = [table.partition("\nCOMMIT")[0] for table in saved.split("*filter\n")[1:]]
    if not any(is_guarded_in_docker(table, published or _FREE_PORT, target, protocol) for table in tables):
        return "none"
    fates = [_InputChain(table, published or _FREE_PORT, protocol).list_fates() for table in tables]
    if {"DROP"} in fates:
        return "both"
    return "unclear" if any("DROP" in of_table for of_table in fates) else "docker"


def is_guarded_in_docker(rules: str, published: int, target: int, protocol: str) -> bool:
    """Check whether a rule would restrict a port if Docker published it. `rules` are lines as `iptables -S` prints
    them. A jump to another chain counts even while that is empty, as with fail2ban."""
    for rule in _read_chains(rules).get("DOCKER-USER", ()):
        if _target_of(rule) in _HARMLESS_TARGETS or _is_outgoing(rule):
            continue
        # A negated option matches nearly everything, so it is ignored.
        lists = [rule[name] for name in _PORT_OPTIONS if name in rule]
        has_port = all(is_listed(published, ports) or is_listed(target, ports) for ports in lists)
        if has_port and rule.get("-p", protocol) == protocol:
            return True
    return False


def is_listed(port: int, ports: str) -> bool:
    """Check whether a port is in a list of ports and ranges, such as `80,8000:8100`."""
    bounds = [[int(number) for number in part.split(":") if number.isdecimal()] for part in ports.split(",")]
    return any(pair and pair[0] <= port <= pair[-1] for pair in bounds)


def _is_outgoing(rule: _Rule) -> bool:
    """Check whether a rule only restricts what containers may reach, such as a cloud's metadata service."""
    return rule.get("-i", "").startswith(_BRIDGES) or rule.get("-d", "").startswith("169.254.")


class _InputChain:
    """Follows a new connection of an arbitrary stranger to a port of this machine through one filter table."""

    def __init__(self, table: str, port: int, protocol: str) -> None:
        self._chains = _read_chains(table)
        self._policy = "DROP" if ":INPUT DROP" in table else "ACCEPT"
        self._port, self._protocol = port, protocol

    def list_fates(self) -> set[str]:
        """Return what can happen to the connection: ACCEPT, DROP, or both."""
        return {self._policy if fate == "RETURN" else fate for fate in self._follow("INPUT")}

    def _follow(self, chain: str) -> set[str]:
        fates: set[str] = set()
        for rule in self._chains.get(chain, ()):
            matches = [self._matches(name, value) for name, value in rule.items()]
            if False in matches:
                continue
            target, may_pass = _target_of(rule), None in matches
            if target in _FATES:
                fates.add(_FATES[target])
            else:
                inner = self._follow(target)
                fates |= inner - {"RETURN"}
                may_pass |= "RETURN" in inner
            if not may_pass:
                return fates
        return fates | {"RETURN"}

    def _matches(self, name: str, value: str) -> bool | None:
        """Check one option of a rule. None means that this depends on the interface or address of this machine."""
        if name.startswith("!"):
            plain = self._matches(name[1:], value)
            return None if plain is None else not plain
        match name:
            case "-p":
                return value == self._protocol
            case "--dport" | "--dports":
                return is_listed(self._port, value)
            case "--ctstate" | "--state":
                return "NEW" in value.split(",")
            case "--dst-type":
                return "LOCAL" in value.split(",")
            case "--tcp-flags":
                return value == "FIN,SYN,RST,ACK"  # This is how `--syn` is saved. Other masks select port scans.
            case "-i":
                return False if value == "lo" or value.startswith(_BRIDGES) else None
            case "-d":
                return False if value.startswith(("127.", "224.", "239.")) else None
        # All other conditions, such as sources and rates, select particular visitors.
        return name in _NO_CONDITIONS


def _read_chains(rules: str) -> dict[str, list[_Rule]]:
    chains: dict[str, list[_Rule]] = {}
    for line in rules.splitlines():
        if line.startswith("-A "):
            rule = _read_rule(_COMMENT.sub("text", line).split())
            chains.setdefault(rule["-A"], []).append(rule)
    return chains


def _read_rule(words: list[str]) -> _Rule:
    rule = {}
    for before, name, value in zip(["", *words], words, [*words[1:], ""], strict=False):
        if name.startswith("-"):
            rule[f"!{name}" if before == "!" else name] = value
    return rule


def _target_of(rule: _Rule) -> str:
    """Return the target of a rule. A rule without one only counts packets, so it is as harmless as LOG."""
    return rule.get("-j") or rule.get("-g") or "LOG"
