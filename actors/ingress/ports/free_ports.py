"""Gives a published port without a fixed number the same number on all hosts.

The first host with replicas chooses it, and the others follow. Hosts that choose at the same time try the same number
first. If one of them had to take another one, the number that most hosts use wins. In a tie, the highest number wins,
because a number that a host had to choose as a substitute is higher.
"""

import zlib
from collections import Counter
from collections.abc import Iterable

from ...messages import OfferPorts
from ...state.specs.service import HostPort

_FIRST, _COUNT = 30_000, 2_768
"""The range of these numbers. It lies below the range from which systems take free ports and the ports of outgoing
connections."""


def preferred_number(name: str) -> int:
    """Return the number that all hosts try first for the port with this name."""
    return _FIRST + zlib.crc32(name.encode()) % _COUNT


def agreed_numbers(offers: Iterable[OfferPorts]) -> dict[tuple[str, str, HostPort], int]:
    """Decide the number of each port without a fixed one, from the reports of the hosts with replicas."""
    found: dict[tuple[str, str, HostPort], Counter[int]] = {}
    for port in (port for offer in offers for port in offer.more if port.number):
        found.setdefault((port.cluster, port.service, port.port), Counter())[port.number] += 1
    return {key: max(counts, key=lambda number: (counts[number], number)) for key, counts in found.items()}
