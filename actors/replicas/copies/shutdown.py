"""What a host with pools waits for before its machine shuts down."""

from collections.abc import Callable

from ...copies.orders import PoolOrder, PoolStatus
from ...messages import Message

MAX_NOTICE_MS = 10_000
"""How long a shutdown waits for a handover to begin. Without a leader, none begins, and only the targets learn of
the shutdown."""


class MachineStops(Message, frozen=True, kw_only=True):
    """Tells the Engine that its machine is shutting down. The Engine calls `then` once no pool needs this host any
    longer."""

    then: Callable[[], object]


def needs_host(order: PoolOrder, status: PoolStatus, waited_ms: int) -> bool:
    """Check whether a shutdown should wait for a pool."""
    if order.role == "source" and order.handover is not None:
        return not order.handover.is_stuck
    if waited_ms >= MAX_NOTICE_MS:
        return False
    if order.role == "source":
        return bool(order.targets and order.services)
    return order.role == "target" and not (status.awaits_source and status.epoch == order.epoch)
