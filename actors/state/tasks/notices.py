"""What nodes report about replicas that have not ended: an image that cannot be pulled, a broken health check."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..values.commands import Notice
from ..values.records import StoredNotice

if TYPE_CHECKING:
    from ..tables.cluster_tables import ClusterTables
    from ..tables.services import Service

MOST_TEXT = 1_000
"""The maximum number of characters."""


BROKEN_CHECK = "its health check does not work, and is ignored: "
"""The beginning of a notice about a check whose program does not exist."""
OTHER_WRITER = "its data is in use: "
"""The beginning of a notice about a container that the user has to stop. Advice follows after a semicolon."""


def take_notices(tables: ClusterTables, node: int, told: tuple[Notice, ...]) -> bool:
    """These are all notices of a node. Returns whether any has changed."""
    before = {stored.notice: stored for stored in tables.notices.get(node, ())}
    clock_ms = tables.clock_ms
    now = tuple(
        [
            before.get(notice)
            or StoredNotice(
                notice=notice, next_ms=clock_ms + round(notice.retry_s * 1_000) if notice.retry_s else None
            )
            for notice in told
        ]
    )
    if now == tables.notices.get(node, ()):
        return False
    if now:
        tables.notices[node] = now
    else:
        del tables.notices[node]
    return True


def notice_of(service: Service, tables: ClusterTables, now_ms: int) -> str:
    """The first notice about a replica of the service, in words. Empty if there is none."""
    for node in sorted(tables.notices):
        for stored in tables.notices[node]:
            task = tables.desired_task(stored.notice.task)
            if task is None or task.service != service.number or task.node != node:
                continue
            text = stored.notice.text[-MOST_TEXT:]
            if stored.next_ms is None:
                return text
            return f"{text}; next attempt in {max(0.1, round((stored.next_ms - now_ms) / 1_000, 1)):g} s"
    return ""
