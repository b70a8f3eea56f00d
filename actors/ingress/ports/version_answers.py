"""Remembers how each version of a service has answered its last requests on this host."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping
from typing import Any

from .proxy_interface import PortKey, PublishedPort, port_key

MAX_SAMPLES = 60
FORGET_S = 3_600.0
"""How long a version is remembered after it has left, so that a resumed update can still be compared with it."""

_Replica = tuple[PortKey, str, int]
"""A published port, and the address of a replica behind it."""
_Version = tuple[str, int, int]
"""The cluster, the number of the service, and its template."""


class VersionAnswers:
    """Attributes the proxy's counts by address to versions."""

    def __init__(self) -> None:
        self._serving: dict[_Replica, _Version] = {}
        self._left: dict[_Replica, _Version] = {}
        """Replicas whose last answers the proxy has not reported yet."""
        self._samples: dict[_Version, deque[tuple[float, int, int]]] = {}

    def reuses_address(self, ports: Iterable[PublishedPort]) -> bool:
        """Check whether a replica has taken the address of another version, whose answers have to be read first."""
        known = self._left | self._serving
        return any(known.get(replica, version) != version for replica, version in _list_versions(ports).items())

    def set_replicas(self, ports: Iterable[PublishedPort], now_s: float) -> None:
        """Learn which versions are behind the ports from now on."""
        before, self._serving = self._serving, _list_versions(ports)
        self._left |= before
        versions = {*self._left.values(), *self._serving.values()}
        self._samples = {
            version: samples
            for version, samples in self._samples.items()
            if version in versions or now_s - samples[-1][0] < FORGET_S
        }

    def take_counts(self, traffic: Mapping[PortKey, dict[str, Any]], now_s: float) -> None:
        """Remove the new counts by replica from an answer of `Proxy.traffic`, and record them."""
        totals: dict[_Version, tuple[int, int]] = {}
        for key, view in traffic.items():
            for host, port, good, errors in view.pop("replicas", ()):
                if version := self._serving.get((key, host, port)) or self._left.get((key, host, port)):
                    total = totals.get(version, (0, 0))
                    totals[version] = total[0] + good, total[1] + errors
        for version, total in totals.items():
            self._samples.setdefault(version, deque(maxlen=MAX_SAMPLES)).append((now_s, *total))
        self._left = {}

    def list_samples(self, version: _Version, now_s: float) -> list[tuple[float, int, int]]:
        """Return the fields of each `Sample` of a version."""
        return [(now_s - at_s, good, errors) for at_s, good, errors in self._samples.get(version, ())]


def _list_versions(ports: Iterable[PublishedPort]) -> dict[_Replica, _Version]:
    return {
        (port_key(port), backend.host, backend.port): (port.cluster, number, template)
        for port in ports
        for backend, number, template in port.versions
    }
