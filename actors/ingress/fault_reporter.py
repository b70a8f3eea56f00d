"""Reports a daemon's faults as conditions of this host."""

from ..causes.stored import split_advice
from ..messages.conditions import HOST_CONDITIONS, HostPart, ProbeResult
from ..system import Context


class FaultReporter:
    """Tells the log and the conditions of this host whether a daemon does its work."""

    def __init__(self, context: Context, part: HostPart) -> None:
        self._context = context
        self._part = part
        self._fault = ""

    def report(self, reason: str) -> None:
        """Send a fault, without the advice after its semicolon, or the end of the fault if `reason` is empty. The
        caller repeats a fault that lasts."""
        fault, _ = split_advice(reason)
        if fault and fault != self._fault:
            self._context.log.warning("%s", reason)
        if (fault or self._fault) and self._context.is_alive(HOST_CONDITIONS):
            self._context.send(HOST_CONDITIONS, ProbeResult(part=self._part, fault=fault))
        self._fault = fault
