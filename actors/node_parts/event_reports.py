"""The leader reports the events of applied entries to the front doors."""

from collections.abc import Callable
from typing import Any

import msgspec

from ..messages import (
    EventReport,
    EventsAcknowledged,
    ResendEvents,
)
from ..state.tables.unreported_events import spelled_out
from ..state.values.records import Happening, StateEvent
from .interface import NodeAccess


class EventReports:
    """Events stay in the state until a front door has acknowledged them."""

    def __init__(self, node: NodeAccess) -> None:
        self._node = node
        self.reported_index = 0
        """The last entry whose events this node has reported as the leader of the current term."""

    def handlers(self) -> dict[type, Callable[[Any], Any]]:
        return {EventsAcknowledged: self._acknowledged, ResendEvents: self._resend}

    def report_new(self) -> None:
        self._report(self.reported_index)

    def _report(self, after: int, is_again: bool = False) -> None:
        """Broadcast the unreported events of the entries after index `after`. A new leader only starts to report once
        it has applied everything that it found in its log, because only then does it know what was already reported."""
        unreported = self._node.state.unreported
        if unreported.last <= after or self._node.loop is None:
            return
        records = self._node.state.node_table().records
        for happening in unreported.since(after):
            shown = self._with_votes(spelled_out(happening, records))
            self._node.broadcast(
                EventReport(node=self._node.node, term=self._node.loop.term.number, happening=shown, is_again=is_again)
            )
        self.reported_index = unreported.last

    def _with_votes(self, happening: Happening) -> Happening:
        """Add to each `node-added` event whether the node votes. Only Raft knows this; it is not part of the state."""
        if all(event.kind != "node-added" for event in happening.events):
            return happening
        voters = self._node.raft.membership.names.voters
        events = [
            StateEvent(kind=event.kind, data=event.data | {"votes": event.data["name"] in voters})
            if event.kind == "node-added"
            else event
            for event in happening.events
        ]
        return msgspec.structs.replace(happening, events=tuple(events))

    def _resend(self, message: ResendEvents) -> None:
        self._report(message.after, is_again=True)

    def _acknowledged(self, message: EventsAcknowledged) -> None:
        if self._node.loop is not None:
            self._node.loop.on_events_logged(message.index)
