"""Notices that the firewall rules of an engine are gone, without the right to read them.

An engine translates the source of each packet that leaves one of its networks (masquerading). That also applies to a
packet which this machine sends to itself from its own address in such a network.
"""

import os
import socket
from contextlib import suppress
from pathlib import Path

_ARRIVES_S = 0.1


def is_masqueraded(gateway: str) -> bool | None:
    """Send a packet from this address to the loopback interface, and return whether it arrives with another source.
    None: it does not arrive."""
    kind = socket.AF_INET, socket.SOCK_DGRAM
    with suppress(OSError), socket.socket(*kind) as sender, socket.socket(*kind) as receiver:
        receiver.settimeout(_ARRIVES_S)
        receiver.bind(("127.0.0.1", 0))
        sender.bind((gateway, 0))
        sender.sendto(token := os.urandom(8), receiver.getsockname())
        received, (source, _) = receiver.recvfrom(len(token))
        return source != gateway if received == token else None
    return None


class EngineFirewall:
    """Watches the firewall rules of an engine.

    Some engines are configured to leave the firewall alone, so rules only count as missing if they were seen before.
    `file` stores in which run of the connector they were seen, for the next start of this program."""

    def __init__(self, file: Path) -> None:
        self.is_flushed = False
        self._file = file
        self._life_with_rules: str | None = None

    def check(self, gateway: str, life: str) -> None:
        """Probe the rules of the network with this gateway."""
        if self._life_with_rules is None:
            self._life_with_rules = ""
            with suppress(OSError, ValueError):
                self._life_with_rules = self._file.read_text(encoding="utf-8")
        has_rules = is_masqueraded(gateway)
        if has_rules and self._life_with_rules != life:
            self._life_with_rules = life
            with suppress(OSError):
                self._file.write_text(life, encoding="utf-8")
        self.is_flushed = has_rules is False and (self.is_flushed or self._life_with_rules == life)
