"""The services whose canaries are being judged. Meanwhile, their versions take turns (`programs/proxy/versions.py`).

The leader's host names these services whenever it asks for their answers. It stops asking when an update pauses, ends
or loses its leader, so the turns end by themselves.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from .proxy_interface import PublishedPort

JUDGED_S = 2.0
"""How long a canary counts as being judged after the last question about it."""


class Canaries:
    """When each service, identified by its cluster and its name, was last named."""

    def __init__(self) -> None:
        self._named_s: dict[tuple[str, str], float] = {}

    def renew(self, cluster: str, services: Iterable[str], now_s: float) -> bool:
        """Record that the canaries of these services are being judged. Returns whether that is news."""
        before = len(self._named_s)
        self._named_s |= {(cluster, service): now_s for service in services}
        return len(self._named_s) > before

    def expire(self, now_s: float) -> bool:
        """Forget the canaries that are no longer being judged. Returns whether there were any."""
        expired = [service for service, named_s in self._named_s.items() if now_s - named_s > JUDGED_S]
        for service in expired:
            del self._named_s[service]
        return bool(expired)

    def mark_ports(self, ports: tuple[PublishedPort, ...]) -> tuple[PublishedPort, ...]:
        """Set `has_canary` for the ports of these services."""
        return tuple(
            [
                replace(port, has_canary=True) if (port.cluster, port.service) in self._named_s else port
                for port in ports
            ]
        )
