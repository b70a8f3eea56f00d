"""The ports that a server needs, and the commands that open them in an active firewall."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Literal, NamedTuple

from raftyard.actors.programs.connector.wireguard import VXLAN_PORT
from raftyard.api.security import is_loopback
from raftyard.server.settings import Settings, peer_port, published_at

from ..errors import Failed
from ..system_command import SEARCHED, run, succeeds
from .first_start import accepts_hosts

Firewall = Literal["ufw", "firewalld", "iptables"]
_SAVED_RULES = "/etc/iptables/rules.v4"
_REFUSES_THE_REST = re.compile(r'-P INPUT DROP|-A INPUT (-m comment --comment ("[^"]*"|[\w-]+) )?-j (DROP|REJECT)\b')


class Opening(NamedTuple):
    """Ports to open for one purpose. `is_private` means that their traffic is not encrypted, so only the cluster's
    other hosts may reach them."""

    ports: tuple[int | str, ...]
    protocols: tuple[str, ...]
    purpose: str
    is_private: bool = False


def active_firewall() -> Firewall | None:
    """Find the firewall that filters packets now, if it is one that we know."""
    environment = os.environ | {"LC_ALL": "C", "LANGUAGE": "C", "PATH": SEARCHED}
    if succeeds("firewall-cmd", "--state", env=environment):
        return "firewalld"
    with suppress(Failed):
        if "Status: active" in run("ufw", "status", env=environment):
            return "ufw"
    with suppress(Failed):  # Oracle Cloud's images have such rules.
        if any(map(_REFUSES_THE_REST.match, run("iptables", "-w", "-S", "INPUT", env=environment).splitlines())):
            return "iptables"
    return None


def ports_to_open(settings: Settings, firewall: Firewall | None) -> Iterator[str]:
    """Yield lines that tell the user which ports to open, and how. Yields nothing if no other machine can reach this
    server."""
    openings = list(_openings(settings))
    if not openings:
        return
    if firewall is None:
        yield "ports to open in any firewall in front of this machine:"
        for opening in openings:
            protocols = " and ".join(map(str.upper, opening.protocols))
            ports = ", ".join(map(str, opening.ports))
            yield f"  {protocols} {ports}: {opening.purpose}"
        return
    yield f"{firewall} is active; open these ports, if you have not already:"
    list_commands = {"ufw": _ufw, "firewalld": _firewalld, "iptables": _iptables}[firewall]
    for opening in openings:
        yield f"  # {opening.purpose}"
        yield from (f"  sudo {command}" for command in list_commands(opening))
    if firewall == "firewalld":
        yield "  sudo firewall-cmd --reload"
    if firewall == "iptables":  # `netfilter-persistent save` would also save Docker's rules.
        yield f"  # To keep them after a reboot, add each rule, from -I on, before COMMIT of *filter in {_SAVED_RULES}."
        yield "  # Also open these ports in any firewall in front of this machine."


def _openings(settings: Settings) -> Iterator[Opening]:
    if not is_loopback(settings.web_host or published_at(settings)):
        yield Opening(settings.web_ports, ("tcp",), "domains")
    if not is_loopback(settings.default_host):
        yield Opening((settings.port,), ("tcp",), "the command line and the dashboard")
    if accepts_hosts(settings):
        yield Opening((peer_port(settings) - 1, peer_port(settings)), ("tcp", "udp"), "other hosts")
        if settings.stack_network == "unencrypted":
            yield Opening((VXLAN_PORT,), ("udp",), "networks of stacks, only from each other HOST", is_private=True)
    if not is_loopback(published_at(settings)):
        yield Opening(("PORT",), ("tcp",), "each PORT that a service publishes")


def _ufw(opening: Opening) -> Iterator[str]:
    ports = ",".join(map(str, opening.ports))
    for protocol in opening.protocols:
        rule = f"from HOST to any port {ports} proto {protocol}" if opening.is_private else f"{ports}/{protocol}"
        yield f"ufw allow {rule}"


def _firewalld(opening: Opening) -> Iterator[str]:
    options = [
        f"--add-rich-rule='rule family=ipv4 source address=HOST port port={port} protocol={protocol} accept'"
        if opening.is_private
        else f"--add-port={port}/{protocol}"
        for protocol in opening.protocols
        for port in opening.ports
    ]
    yield f"firewall-cmd --permanent {' '.join(options)}"


def _iptables(opening: Opening) -> Iterator[str]:
    source = "-s HOST " if opening.is_private else ""
    ports = ",".join(map(str, opening.ports))
    for protocol in opening.protocols:
        yield f"iptables -I INPUT {source}-p {protocol} -m multiport --dports {ports} -j ACCEPT"
