"""What nodes report about replicas that have not ended: an image that cannot be pulled, a broken health check."""

from ...causes.delays import Noticed
from ...causes.kinds import BrokenCheck
from ...causes.packed import unpack_cause
from ..values.commands import Notice
from ..values.records import StoredNotice
lazy from .cluster_tables import ClusterTables
lazy from .services import Service


def take_notices(tables: ClusterTables, node: int, told: tuple[Notice, ...]) -> bool:
    """Replace all notices of a node. Returns whether any has changed."""
    before = {stored.notice: stored for stored in tables.notices.get(node, ())}
    clock_ms = tables.clock_ms
    now = tuple(
        [
            before.get(notice)
            or StoredNotice(notice=notice, next_ms=clock_ms + round(notice.retry_s * 1_000) if notice.retry_s else None)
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


def notice_of(service: Service, tables: ClusterTables, now_ms: int) -> Noticed | None:
    """Return the first notice about a replica of the service."""
    for node in sorted(tables.notices):
        for stored in tables.notices[node]:
            task = tables.desired_task(stored.notice.task)
            if task is None or task.service != service.number or task.node != node:
                continue
            retry_s = None if stored.next_ms is None else max(0.1, round((stored.next_ms - now_ms) / 1_000, 1))
            if is_broken_check(stored.notice):
                retry_s = None  # Hosts do not report each of its attempts.
            return Noticed(notice=unpack_cause(stored.notice.cause, stored.notice.text), retry_s=retry_s)
    return None


def is_broken_check(notice: Notice) -> bool:
    return isinstance(unpack_cause(notice.cause, notice.text), BrokenCheck)


def list_broken_checks(service: Service, tables: ClusterTables) -> list[Notice]:
    """List the notices about replicas of the wanted version whose health check does not work. A notice has a `retry_s`
    until the check has used up its retries."""
    broken = []
    for notices in tables.notices.values():
        for stored in notices:
            task = tables.desired_task(stored.notice.task)
            is_wanted = task is not None and (task.service, task.version) == (service.number, service.next_template)
            if is_wanted and is_broken_check(stored.notice):
                broken.append(stored.notice)
    return broken
