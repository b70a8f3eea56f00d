"""Tells the conditions of this host which parts of its networks do not work."""

from collections.abc import Callable, Mapping

from ....messages.conditions import HostPart, ProbeResult

CONNECTOR_SILENT = "its connector does not answer"
RESOLVER_SILENT = "its DNS servers do not answer, so replicas only find the names of services"
RULES_GONE = "the firewall rules of its container engine are gone"


class NetworkFaults:
    """Reports the faults of networks. `send` is called each time a fault is reported, and once when the fault ends."""

    def __init__(self) -> None:
        self.send: Callable[[ProbeResult], None] = lambda _: None
        self.current: Mapping[HostPart, str] = {}

    def report(self, faults: Mapping[HostPart, str]) -> None:
        """Report the current faults. A part that is not listed, or whose fault is empty, is working."""
        before, self.current = self.current, {part: fault for part, fault in faults.items() if fault}
        for part in {**before, **self.current}:
            self.send(ProbeResult(part=part, fault=self.current.get(part, "")))
