"""The connector of a simulated host, with what its server learns from it about the networks there."""

from collections import Counter
from collections.abc import Callable

from ...ingress.simulated_daemon import SimulatedDaemon
from ...messages.conditions import ProbeResult
from ...runtimes.containers.networks.network_faults import (
    CONNECTOR_SILENT,
    RESOLVER_SILENT,
    RULES_GONE,
    NetworkFaults,
)

_FAULTS = {"resolver": RESOLVER_SILENT, "firewall": RULES_GONE}


class SimulatedConnector(SimulatedDaemon):
    """A simulated connector. `broken` counts the lasting faults of the `resolver` and of the `firewall`."""

    def __init__(self) -> None:
        super().__init__("the connector")
        self.broken: Counter[str] = Counter()
        self._faults = NetworkFaults()

    def probe_parts(self, send: Callable[[ProbeResult], None]) -> bool:
        """Report the faults, as the server does, and return whether there are any."""
        resolver, firewall = (fault if self.broken[part] > 0 else "" for part, fault in _FAULTS.items())
        self._faults.send = send
        self._faults.report(
            {"connector": self._find_fault() and CONNECTOR_SILENT, "resolver": resolver, "firewall": firewall}
        )
        return bool(self._faults.current)
