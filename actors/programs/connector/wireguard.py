"""The encrypted connection to the other hosts: WireGuard of the kernel, or the program wireguard-go.

Each host has an address in it, which follows from its number. Packets to others are only sent and accepted with their
keys.
"""

from __future__ import annotations

import os
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from threading import Thread
from typing import Any

from .commands import ip, is_installed, run
from .ipv6_relay import PORT_VARIABLE, Ipv6Relay
from .pulse import is_busy

KEY_VARIABLE = "RAFTYARD_NETWORK_KEY"
_LINK = "wg0"
_CONTROL_SOCKET = f"/var/run/wireguard/{_LINK}.sock"
VXLAN_BYTES = 50
"""What VXLAN adds to each packet."""
_KEEP_ALIVE_S = 25
"""The interval of keep-alive packets, because firewalls forget connections after 30 s without any."""
VXLAN_PORT = 4789
_ASK_S = 5.0
"""The interval at which wireguard-go is queried while some hosts are silent, and how long it may take to answer."""
_INSTALL = "Install wireguard-tools, and wireguard-go if the kernel has no WireGuard"


def tunnel_address(host: int | str) -> str:
    """Return a host's address inside WireGuard. Only connectors know these addresses, whose range is reserved for
    documentation."""
    return f"192.0.2.{host}"


class WireGuard:
    """Maintains the connector's single WireGuard link, and its peers."""

    def __init__(self, key: str, on_end: Callable[[], None]) -> None:
        """Another thread calls `on_end` when wireguard-go has ended."""
        self.has_ended = False
        """The link has disappeared with wireguard-go. `connect` opens it again."""
        self.misses_hosts = False
        """Whether there is a reason to doubt that wireguard-go works."""
        self._key = key
        self._on_end = on_end
        self._peers: dict[str, tuple[str, ...]] = {}
        self._is_open = False
        self._relay = Ipv6Relay(int(os.environ[PORT_VARIABLE])) if PORT_VARIABLE in os.environ else None

    def connect(self, wanted: dict[str, Any], *, may_call: bool) -> None:
        """Open the link, and update its peers. Unless `may_call` is set, this host only answers peers, and never
        contacts them first. Raises OSError, with a message that says what to install."""
        if self.has_ended:
            self.has_ended = False
            self._is_open = False
            self._peers = {}
        if not self._is_open:
            self._open(wanted["me"], wanted["port"], wanted["mtu"] + VXLAN_BYTES)
            self._is_open = True
        peers = {
            host["key"]: (self._endpoint(host["address"], host["port"]) if may_call else "", tunnel_address(number))
            for number, host in wanted["hosts"].items()
            if host["key"]
        }
        for key in self._peers.keys() - peers.keys():
            run("wg", "set", _LINK, "peer", key, "remove")
            del self._peers[key]
        for key, (endpoint, address) in peers.items():
            # Peers can have other ports than expected, behind a router. WireGuard finds out by itself.
            if self._peers.get(key) != (endpoint, address):
                if endpoint and key in self._peers and not self._peers[key][0]:
                    run("wg", "set", _LINK, "peer", key, "remove")  # Its next handshake could be 5 s away.
                calls = ("endpoint", endpoint, "persistent-keepalive", str(_KEEP_ALIVE_S)) if endpoint else ()
                run("wg", "set", _LINK, "peer", key, "allowed-ips", f"{address}/32", *calls)
                self._peers[key] = endpoint, address

    def _endpoint(self, address: str, port: int) -> str:
        if ":" in address and self._relay is not None:
            address, port = self._relay.add_host((address, port))
        return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"

    def _open(self, me: int, port: int, mtu: int) -> None:
        if not is_installed("wg"):
            raise OSError(f"networks between hosts are encrypted with WireGuard, which is missing. {_INSTALL}")
        try:
            ip(f"link add {_LINK} type wireguard")
        except OSError as error:
            if "exists" not in str(error):
                self._start_program()
        run("wg", "set", _LINK, "listen-port", str(port), "private-key", "/dev/stdin", text=self._key)
        ip(f"address replace {tunnel_address(me)}/24 dev {_LINK}", f"link set {_LINK} mtu {mtu} up")
        _protect_tunnels()

    def _start_program(self) -> None:
        if not is_installed("wireguard-go"):
            raise OSError(f"the kernel has no WireGuard, which encrypts networks between hosts. {_INSTALL}")
        if not os.path.exists("/dev/net/tun"):
            raise OSError("wireguard-go needs /dev/net/tun. Load the kernel's module tun, or WireGuard")
        run("wireguard-go", _LINK)
        Thread(target=self._watch_program, daemon=True).start()

    def _watch_program(self) -> None:
        """Wait for wireguard-go to end, and kill it if it freezes. It detaches itself, so it is watched through a
        silent connection to its control socket, which it never closes while it runs."""
        with suppress(OSError), socket.socket(socket.AF_UNIX) as control:
            control.connect(_CONTROL_SOCKET)
            control.settimeout(_ASK_S)
            is_asked = False
            while True:
                try:
                    if not control.recv(65_536):
                        break
                    is_asked = False
                except socket.timeout:  # In Python 3.9, this is not a TimeoutError.
                    if is_asked:
                        _kill_idle_program()
                    elif self.misses_hosts:
                        control.sendall(b"get=1\n\n")
                        is_asked = True
        self.has_ended = True
        self._on_end()


def _kill_idle_program() -> None:
    """Kill wireguard-go in this container, unless it only waits for a processor or a disk."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError), open(f"/proc/{pid}/comm", "rb") as name:
            is_ours = name.read() == b"wireguard-go\n" and os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net")
            if is_ours and not is_busy(pid):
                os.kill(int(pid), signal.SIGKILL)


def _protect_tunnels() -> None:
    """Let only packets that WireGuard has decrypted reach the VXLANs. VXLAN accepts packets from anyone, so replicas
    could otherwise use this container to send packets into the networks of other stacks."""
    rules = (
        f"iif {_LINK} lookup local",
        "iif lo lookup local",
        "iif lo lookup main",
        f"ipproto {socket.IPPROTO_UDP} dport {VXLAN_PORT} blackhole",
        "lookup local",
    )
    known = [line.partition(":")[0] for line in run("ip", "rule").splitlines()]
    missing = [(place, rule) for place, rule in enumerate(rules, 1) if str(place) not in known]
    ip(*(f"rule add pref {place} {rule}" for place, rule in missing))
    if "0" in known:
        ip("rule delete pref 0")
