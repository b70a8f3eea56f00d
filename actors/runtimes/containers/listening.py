"""Checks the TCP ports of a container, and finds the port that its image names."""

from pathlib import Path
from typing import Any

import msgspec

from ..interface import ObservedReplica, PortCheck
from ..listening import check_container, has_outside_port, has_reachable_socket, has_socket_in, sockets_of
from .client.api import EngineApi, refusing


def check_ports(api: EngineApi, seen: ObservedReplica, ports: tuple[int, ...], default: int) -> PortCheck:
    """See `Runtime.check_ports`."""
    with refusing(api) as client:
        details = client.inspect_container(seen.id)
    process = Path(f"/proc/{details['State']['Pid']}")
    is_here = not api.is_remote and _belongs_to(process, seen.id)
    sockets = sockets_of(process) if is_here else []
    if not ports:
        if not is_here or _is_in_gvisor(details):
            return PortCheck(has_any_port=None)
        has_port = has_outside_port(sockets)
        return PortCheck(has_any_port=has_port, has_shared_socket=not has_port and _has_shared_socket(process, details))
    is_own_network = details["HostConfig"].get("NetworkMode") != "host"
    found = check_container(seen, ports, sockets, is_own_network=is_own_network)
    # If the engine publishes ports, no others can be reached.
    if default not in found.closed or api.publishes_at:
        return found
    with refusing(api) as client:
        exposed = (client.inspect_image(details["Image"]).get("Config") or {}).get("ExposedPorts") or ()
    numbers = [name.removesuffix("/tcp") for name in exposed]
    named = [int(number) for number in numbers if number.isdecimal()]
    if len(named) != 1 or check_container(seen, named, sockets, is_own_network=is_own_network).closed:
        return found
    closed = tuple([port for port in found.closed if port != default])
    return msgspec.structs.replace(found, closed=closed, instead=named[0])


def find_listening(api: EngineApi, ids: tuple[str, ...]) -> dict[str, bool]:
    """See `Runtime.find_listening`."""
    found = {}
    for id in ids:
        with refusing(api) as client:
            details = client.inspect_container(id)
        process, network = Path(f"/proc/{details['State']['Pid']}"), details["HostConfig"].get("NetworkMode") or ""
        if api.is_remote or not _belongs_to(process, id) or _is_in_gvisor(details):
            continue  # Its sockets are on another machine, or in the network stack of gVisor.
        is_listening = has_reachable_socket(process) or _has_shared_socket(process, details)
        # In the network of its host or of another container, an open port may belong to others.
        if not is_listening or not network.startswith(("host", "container:")):
            found[id] = is_listening
    return found


def _is_in_gvisor(details: dict[str, Any]) -> bool:
    """Check whether a container runs in gVisor, whose network stack hides its sockets from this machine."""
    return "runsc" in (details["HostConfig"].get("Runtime") or "")


def _has_shared_socket(process: Path, details: dict[str, Any]) -> bool:
    """Check whether a container listens on a Unix socket in a volume or a mounted directory."""
    if (details["HostConfig"].get("NetworkMode") or "").startswith(("host", "container:")):
        return False  # The sockets of that network may belong to others.
    mounts = details.get("Mounts") or ()
    return has_socket_in(process, [mount["Destination"] for mount in mounts if mount["Type"] in ("volume", "bind")])


def _belongs_to(process: Path, id: str) -> bool:
    """Check whether a process belongs to this container. If the engine runs in a container or a virtual machine, the
    process ID may refer to another process here."""
    try:
        return id.encode() in (process / "cgroup").read_bytes() + (process / "mountinfo").read_bytes()
    except OSError:
        return False
