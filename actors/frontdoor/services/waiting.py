"""Reports in the event log when services start and stop waiting, whichever node leads."""

from ...messages import ServicesWait
from ..base.part import Part, PartContext, handles


class WaitingServices(Part):
    """Remembers which services were reported as waiting. A new leader reports again which services wait, but not which
    have stopped waiting."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._term = 0
        self._reported: dict[str, None] = {}

    @handles(ServicesWait)
    def changed(self, message: ServicesWait) -> None:
        """Emit events for the services that a leader reports as having begun or stopped waiting. Messages from earlier
        leaders are ignored."""
        if message.term < self._term:
            return
        self._term = message.term
        ended = list(message.ended)
        if message.all is not None:
            ended += [service for service in self._reported if service not in message.all]
        for service in dict.fromkeys(ended):
            self._reported.pop(service, None)
            self._report(service, 0, "")
        for service, waits, reason in message.began:
            if service not in self._reported:
                self._reported[service] = None
                self._report(service, waits, reason)

    def _report(self, service: str, waits: int, reason: str) -> None:
        self._door.context.emit(
            "service-waits", cluster=self._door.id, term=self._term, service=service, waits=waits, reason=reason
        )
