"""Records the messages between nodes, in addition to the event log, if a report needs them."""

import msgspec

from ..system import System, Traced

MOST = 200_000


class Sent(msgspec.Struct, frozen=True, kw_only=True):
    """A message between nodes that has arrived. Times are in ns."""

    sent_ns: int
    received_ns: int
    source: str
    target: str
    kind: str
    sent_in: int
    """The number of the message whose handler sent it."""
    received_in: int


class Messages:
    """Records the messages between the nodes of one cluster, up to a limit."""

    def __init__(self, system: System, cluster: str = "0") -> None:
        self.sent: list[Sent] = []
        self._wire = f"cluster/{cluster}/link/"
        self._node = f"cluster/{cluster}/node/"
        # When each message was handled, which is also when its handler sent others.
        self._times: dict[int, int] = {}
        system.trace(self._traced)

    def _traced(self, traced: Traced) -> None:
        self._times[traced.number] = traced.t_ns
        sender = traced.sender
        if sender is None or not sender.startswith(self._wire) or not traced.to.startswith(self._node):
            return
        if len(self.sent) >= MOST:
            return
        source, _, target = sender[len(self._wire) :].partition("->")
        self.sent.append(
            Sent(
                sent_ns=self._times.get(traced.caused_by or 0, traced.t_ns),
                received_ns=traced.t_ns,
                source=source,
                target=target,
                kind=type(traced.message).__name__,
                sent_in=traced.caused_by or 0,
                received_in=traced.number,
            )
        )
