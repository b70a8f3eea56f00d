"""Facts about this machine and its processes.

Outside of Linux, psutil supplies some of them. On Linux it is not imported, which saves memory in servers.
"""

import os
import socket
import struct
import sys
from contextlib import suppress
from importlib import import_module
lazy import fcntl  # Windows lacks it.

IS_LINUX = sys.platform == "linux"
IS_WINDOWS = sys.platform == "win32"
_SIOCGIFADDR = 0x8915


def user_id() -> int | None:
    """Return the effective user of this process: 0 for root, and None on Windows."""
    return os.geteuid() if hasattr(os, "geteuid") else None


def process_exists(pid: int) -> bool:
    """Check for a process of any user."""
    if IS_WINDOWS:  # There, signal 0 is Ctrl-C.
        return bool(import_module("psutil").pid_exists(pid))
    try:
        os.kill(pid, 0)
    except OSError as error:
        return not isinstance(error, ProcessLookupError)
    return True


def memory_bytes() -> int:
    """Return the size of the physical memory."""
    if not IS_LINUX:
        return int(import_module("psutil").virtual_memory().total)
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def interface_addresses() -> list[str]:
    """List the IPv4 address of each network interface that has one."""
    if not IS_LINUX:
        interfaces = import_module("psutil").net_if_addrs().values()
        return [entry.address for entries in interfaces for entry in entries if entry.family == socket.AF_INET]
    addresses = []
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        for _, name in socket.if_nameindex():
            with suppress(OSError):
                answer = fcntl.ioctl(any_socket.fileno(), _SIOCGIFADDR, struct.pack("256s", name.encode()[:15]))
                addresses.append(socket.inet_ntoa(answer[20:24]))
    return addresses
