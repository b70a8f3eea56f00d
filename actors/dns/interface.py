"""The interface through which DNS management reaches the network and the providers. All calls block."""

from collections.abc import Sequence
from typing import Protocol

import msgspec

from ..state.values.dns import DnsZone, WebHost
from .plans import RecordSet


class Exchange(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a call to a provider. `problem` contains no credentials."""

    records: tuple[RecordSet, ...] | None = None
    """The zone afterwards. None if it could not be read."""
    written: tuple[RecordSet, ...] = ()
    problem: str = ""


class DnsWorld(Protocol):
    def find_addresses(self, peer: str) -> WebHost:
        """Find where this host serves domains. `peer` is its address for other hosts, if there are any."""

    def probe(self, addresses: Sequence[str]) -> dict[str, int]:
        """Return the status of the health URL at each address, or 0 if there is no answer."""

    def resolve(self, names: Sequence[str]) -> dict[str, tuple[str, ...]]:
        """Return the addresses of each name, according to this machine's resolver."""

    def exchange(self, zone: DnsZone, expected: Sequence[RecordSet], changes: Sequence[RecordSet]) -> Exchange:
        """Read a zone, and write the changes if it still has the `expected` records."""
