"""A log for ShiViz (bestchai.bitbucket.io/shiviz), which draws who could have known what: vector clocks and events.

Its regular expression is `(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)`, and stands in the first line.
"""

import json
from collections.abc import Iterator, Sequence

from ...system import Event
from ..summary import event_line
from ..tracing import Sent
from .lanes import main_cluster, of_cluster

_LATEST = 1 << 62
EXPRESSION = r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)"


def shiviz_log(events: Sequence[Event], messages: Sequence[Sent] = (), *, cluster: str | None = None) -> str:
    """Write the events and messages of a cluster's nodes, each with the vector clock of its node. By default, this is
    the main cluster."""
    events = of_cluster(events, cluster or main_cluster(events))
    clocks: dict[str, dict[str, int]] = {}
    lines = [EXPRESSION, ""]
    in_flight: dict[int, dict[str, int]] = {}
    for _, _, is_sent, host, number, what in sorted(_moments(events, messages)):
        clock = clocks.setdefault(host, {})
        for other, count in in_flight.pop(number, {}).items():
            clock[other] = max(clock.get(other, 0), count)
        clock[host] = clock.get(host, 0) + 1
        if is_sent:
            in_flight[number] = dict(clock)
        lines += [f"{host} {json.dumps(clock, sort_keys=True)}", what]
    return "\n".join(lines) + "\n"


def _moments(events: Sequence[Event], messages: Sequence[Sent]) -> Iterator[tuple[int, int, int, str, int, str]]:
    """Yield a sortable tuple for each event, send and receive: (time, number of the message being handled, 1 for a send
    and otherwise 0, host, number of the message sent or received, description)."""
    for event in events:
        if event.node is not None:
            yield event.t_ns, _LATEST, 0, event.node, -1, event_line(event).strip()
    for number, sent in enumerate(messages):
        # If no time passes, the order of handled messages counts.
        yield sent.sent_ns, sent.sent_in, 1, sent.source, number, f"send {sent.kind} to {sent.target}"
        yield (
            sent.received_ns,
            sent.received_in,
            0,
            sent.target,
            number,
            f"receive {sent.kind} from {sent.source}",
        )
