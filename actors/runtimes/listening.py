"""Finds out whether a replica listens on its TCP ports, without sending it anything.

Linux lists the sockets of a network namespace in `/proc/PID/net`, so a replica that listens as it should notices
nothing. A connection is only opened if a port is not in that list, or the list cannot be read: the engine may be on
another machine, or have a network stack of its own, as gVisor has.
"""

import socket
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from ipaddress import IPv6Address, ip_address
from pathlib import Path, PurePosixPath

from .interface import ObservedReplica, PortCheck

Socket = tuple[str, int]
"""The address and the port on which a program listens."""

_CONNECT_S = 1.0
_CLOSED_S = 0.1
"""An engine that publishes a port accepts connections, and closes them within this time if the replica refuses."""
_LISTEN, _UNCONNECTED = "0A", "07"
_ACCEPTS = "00010000"
"""The flags of a Unix socket that listens."""
_FIRST_EPHEMERAL_PORT = 32_768
"""The start of the ports that Linux gives to programs that only send."""
_ANY = ("0.0.0.0", "::")
_ENGINE_DNS = "127.0.0.11"


def has_reachable_socket(process: Path) -> bool:
    """Check whether others can send to any TCP or UDP port in the network of the process with this folder in /proc."""
    sockets = sockets_of(process)
    for name in ("udp", "udp6"):
        with suppress(OSError), (process / "net" / name).open(encoding="ascii") as lines:
            rows = [line.split() for line in lines][1:]
            bound = [_read_socket(row[1]) for row in rows if row[3] == _UNCONNECTED]
            sockets += [(address, port) for address, port in bound if port < _FIRST_EPHEMERAL_PORT]
    return has_outside_port(sockets)


def has_socket_in(process: Path, folders: Iterable[str]) -> bool:
    """Check whether a program in the network of this process listens on a Unix socket in one of these folders."""
    shared = [_resolve_run(folder) for folder in folders]
    with suppress(OSError), (process / "net" / "unix").open(errors="replace") as lines:
        rows = (line.rstrip("\n").split(maxsplit=7) for line in lines)
        paths = (_resolve_run(row[7]) for row in rows if len(row) == 8 and row[3] == _ACCEPTS)
        return any(path.is_relative_to(folder) for path in paths for folder in shared)
    return False


def _resolve_run(path: str) -> PurePosixPath:
    """In nearly all images, /var/run is a link to /run."""
    return PurePosixPath(path.removeprefix("/var") if f"{path}/".startswith("/var/run/") else path)


def sockets_of(process: Path) -> list[Socket]:
    """List the listening TCP sockets in the network of the process with this folder in /proc, as far as they can be
    read."""
    sockets: list[Socket] = []
    for name in ("tcp", "tcp6"):
        with suppress(OSError), (process / "net" / name).open(encoding="ascii") as lines:
            sockets += _listening(lines)
    return [socket for socket in dict.fromkeys(sockets) if socket[0] != _ENGINE_DNS]


def _listening(lines: Iterator[str]) -> Iterator[Socket]:
    """Yield the listening sockets in a table of the kernel. They come first, after the heading, so the many thousand
    other lines of a busy server need not be read."""
    next(lines, "")
    for line in lines:
        _, local, _, state, *_ = line.split()
        if state != _LISTEN:
            return
        yield _read_socket(local)


def _read_socket(text: str) -> Socket:
    digits, _, port = text.partition(":")
    words = [int(digits[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(digits), 8)]
    address = ip_address(b"".join(words))
    return str(address.ipv4_mapped or address if isinstance(address, IPv6Address) else address), int(port, 16)


def check_container(
    seen: ObservedReplica, ports: Sequence[int], sockets: Sequence[Socket], *, is_own_network: bool
) -> PortCheck:
    """Check whether a container listens on these ports. `sockets` are the listeners in its network, which other
    programs share unless it `is_own_network`."""
    reached = (*_ANY, seen.address) if not is_own_network or not _is_loopback(seen.address) else _ANY
    open_ports = {port for address, port in sockets if address in reached}
    closed = [port for port in ports if port not in open_ports and not _accepts(seen, port)]
    return PortCheck(closed=tuple(closed), sockets=tuple(sockets) if is_own_network and closed else ())


def check_process(seen: ObservedReplica, ports: Iterable[int]) -> PortCheck:
    """Check whether a process listens on these ports. Each of them is mapped to a port of this machine."""
    open_ports = {port for address, port in sockets_of(Path("/proc/self")) if address in (*_ANY, seen.address)}
    outside = dict(seen.ports)
    return PortCheck(
        closed=tuple([port for port in ports if outside.get(port) not in open_ports and not _accepts(seen, port)])
    )


def has_outside_port(sockets: Iterable[Socket]) -> bool:
    """Check whether any of these sockets can be reached from another container."""
    return any(not _is_loopback(address) for address, _ in sockets)


def _is_loopback(address: str) -> bool:
    return address.startswith("127.") or address == "::1"


def _accepts(seen: ObservedReplica, port: int) -> bool:
    try:
        connection = socket.create_connection((seen.address, dict(seen.ports).get(port, port)), _CONNECT_S)
    except OSError:
        return False
    with connection:
        connection.settimeout(_CLOSED_S)
        try:
            return bool(connection.recv(1))
        except TimeoutError:
            return True
        except OSError:
            return False
