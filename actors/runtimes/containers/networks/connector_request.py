"""Builds the requests that create the connector's container and its helpers.

It runs the Python and the network tools of its machine. It may configure nothing but its own network.
"""

import os
from collections.abc import Iterable
from functools import cache
from hashlib import sha256
from pathlib import Path
from posixpath import dirname
from typing import Any

from ....programs.connector.ipv6_relay import CONNECTOR_ROOT, PORT_VARIABLE
from ....programs.connector.links import tunnel_name
from ....programs.connector.ranks import RANKS_FILE, SERVICE_RANKS_FILE
from ....programs.connector.wireguard import KEY_VARIABLE, VXLAN_PORT
from ..attached_program import PYTHON
from ..client.api import version_numbers
from ..helper_containers import machine_program, machine_python
from .shared_addresses import SharedAddresses

LABEL = "raftyard.connector"
"""The label of connectors. Its value is the ID of their installation. Connectors have none of the labels of
replicas."""
FIRST_ID = 5_000_000
"""The VXLAN ID of the first network. Docker Swarm counts from 4096, and keeps some IDs in use even after the machine
has left the swarm."""
FOLDER = "/raftyard"
"""Contains the program and its configuration."""
ADDRESSES = "/data/addresses.json"
"""Where the connector stores the addresses of services, in a volume."""
RANKS = f"{dirname(ADDRESSES)}/{RANKS_FILE}"
"""Where it stores the ranks of the members on its host."""
SERVICE_RANKS = f"{dirname(ADDRESSES)}/{SERVICE_RANKS_FILE}"
_TUN = "/dev/net/tun"
_FILTERS = "net.bridge.bridge-nf-call-iptables"


@cache
def program_of(folder: Path) -> str:
    """Identifies the program in this directory."""
    found = sha256()
    for path in sorted(folder.glob("*.py")):
        found.update(path.read_bytes())
    return found.hexdigest()[:16]


def connector(home: str, folder: Path | None, addresses: SharedAddresses) -> dict[str, Any]:
    """Build the request for the connector's container, which restarts with the engine. On another machine, a volume
    takes the place of `folder`."""
    python = _find_python(is_remote=folder is None)
    body = _program(home, python, "-S", "-m", "connector", f"{FOLDER}/wanted.json", ADDRESSES)
    config = body["HostConfig"]
    body["Volumes"] = {dirname(ADDRESSES): {}}
    if folder is None:
        body["Volumes"][FOLDER] = {}
    else:
        config["Binds"].append(f"{folder}:{FOLDER}:ro")
    config["RestartPolicy"] = {"Name": "always"}
    # It is in the networks of all stacks, and must not forward packets from one to another.
    config["Sysctls"] = {"net.ipv4.ip_forward": "0"}
    # Packets to the address of a service leave through the link on which they have arrived.
    config["Sysctls"] |= {f"net.ipv4.conf.{links}.send_redirects": "0" for links in ("all", "default")}
    if addresses.mode == "unencrypted" and folder is not None and _filters_each_namespace():
        # The engine's bridge has filtered the packets already. Tracking them again costs 5 % of the throughput.
        config["Sysctls"][_FILTERS] = "0"
    if addresses.mode == "encrypted" and not addresses.is_standalone:
        port = f"{addresses.port}/udp"
        body["ExposedPorts"] = {port: {}}
        body["Env"].append(f"{KEY_VARIABLE}={addresses.private_key}")
        config["PortBindings"] = {port: [{"HostPort": str(addresses.port)}]}
        if addresses.needs_ipv6():
            config["PortBindings"][port][0]["HostIp"] = "0.0.0.0"
            body["Env"].append(f"{PORT_VARIABLE}={addresses.port}")
        if folder is None or Path(_TUN).exists():
            config["Devices"] = [{"PathOnHost": _TUN, "PathInContainer": _TUN, "CgroupPermissions": "rwm"}]
    return body


def _find_python(*, is_remote: bool) -> str:
    return PYTHON if is_remote else machine_python()


def _filters_each_namespace() -> bool:
    """Check whether bridges pass packets to iptables, and each container has its own setting for that, as it does from
    Linux 5.3 on."""
    return version_numbers(os.uname().release) >= (5, 3) and Path("/proc/sys", *_FILTERS.split(".")).exists()


def tunnel_opener(home: str, name: str, networks: Iterable[int]) -> dict[str, Any]:
    """Build the request for a helper that opens any missing unencrypted VXLANs in the named connector, and prints the
    reason if it fails.

    A VXLAN keeps sending and receiving where it was created. That has to be the network of the machine: the engine
    would translate addresses, which takes three times as long.
    """
    commands = [
        f"grep -qw {tunnel_name(network)} /proc/1/net/dev || {{ said=$(ip link add {tunnel_name(network)} "
        f"type vxlan id {FIRST_ID + network} dstport {VXLAN_PORT} ttl 64 nolearning proxy noudpcsum 2>&1); "
        f'ip link set {tunnel_name(network)} netns 1 || echo "$said"; }}'
        for network in networks
    ]
    return _beside_connector(home, name, "sh", "-c", "; ".join(commands))


def ipv6_opener(home: str, name: str, port: int, *, is_remote: bool) -> dict[str, Any]:
    """Build the request for a helper that gives the named connector a UDP port of the machine if it lacks one, and
    prints the reason if it fails."""
    python = _find_python(is_remote=is_remote)
    body = _beside_connector(home, name, python, "-S", "-m", "connector.ipv6_relay", str(port))
    body["Env"].append(f"PYTHONPATH={CONNECTOR_ROOT}{FOLDER}")
    return body


def _beside_connector(home: str, name: str, *command: str) -> dict[str, Any]:
    """Build the request for a program that runs in the machine's network, and sees the connector as process 1."""
    body = _program(home, *command)
    body["HostConfig"] |= {"NetworkMode": "host", "PidMode": f"container:{name}"}
    return body


def _program(home: str, *command: str) -> dict[str, Any]:
    """Build the request for the connector or a helper. They all get the same capabilities, because newer versions of
    `ip` cannot open the connector's network namespace otherwise."""
    return machine_program(command, labels={LABEL: home}, capabilities=("NET_ADMIN", "NET_BIND_SERVICE", "NET_RAW"))
