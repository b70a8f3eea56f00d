"""How a database with standbys is doing, from the log and from what its members have told the leader."""

from collections.abc import Collection
from typing import Literal

import msgspec
from msgspec.structs import replace

from ..causes.delays import NodeAway
from ..causes.kinds import Cause
from ..state.machine import ClusterState
from ..state.tables.tasks import Task
from ..state.values.standbys import MEMBERS
from ..state.values.task_states import TaskState
from .driver import DriverReport
from .watch import SILENT_MS, Watch

Activity = Literal[
    "serving", "streaming", "copying", "connecting", "electing", "starting", "stopping", "hanging", "blocked",
    "unreachable", "waiting", "stopped", "unknown", "stalled",
]  # fmt: skip
"""See `responses.MemberView`."""
_WORKING = ("serving", "streaming", "stopped", "unknown")
"""The activities of members that work, or that nothing is known against."""
STARTS_MS = 60_000
"""How long a database whose members are all starting is not expected to have a primary."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A member of a database. `DriverReport` explains `trouble`, `error`, `cramped` and `strays`."""

    slot: int
    activity: Activity
    node: str | None = None
    """None while it has no host."""
    task: int | None = None
    is_primary: bool = False
    lag_bytes: int | None = None
    why: Cause | None = None
    """What keeps it from running, if it is unreachable or waiting."""
    trouble: str = ""
    error: str = ""
    cramped: bool = False
    strays: bool = False
    is_empty: bool = False
    """Whether it is known to have no data of this database."""


class Condition(msgspec.Struct, frozen=True, kw_only=True):
    """The condition of a database with standbys. `members` always has all three, in the order of their slots. At most
    one of them `is_primary`, and `is_served` requires one."""

    service: str
    volume: str
    members: tuple[Member, ...]
    is_served: bool = False
    """Whether clients can commit."""
    is_complete: bool = False
    """Whether clients could still commit after the failure of any one host."""
    founder: int | None = None
    """The only member that can be elected so far."""
    is_alone: bool = False
    """Whether the primary needs no standby to commit, because the standbys are making their first copy."""
    is_starting: bool = False
    """Whether it is too early to expect a primary."""
    has_backups: bool = False
    data_mount: str = ""
    """Where its data is, if that is not its volume."""

    @property
    def primary(self) -> Member | None:
        """The primary, or None unless it serves."""
        return next((member for member in self.members if member.is_primary and self.is_served), None)

    @property
    def is_known(self) -> bool:
        """Whether the activity of all members is known. This is briefly false after the cluster has elected a new
        leader."""
        return all(member.activity != "unknown" for member in self.members)

    @property
    def missing_standbys(self) -> list[Member]:
        return [member for member in self.members if not member.is_primary and member.activity != "streaming"]

    def on(self, nodes: Collection[str]) -> list[Member]:
        return [member for member in self.members if member.node in nodes]

    def is_confined_to(self, nodes: Collection[str]) -> bool:
        return len(self.on(nodes)) == MEMBERS

    def survives(self, nodes: Collection[str]) -> bool:
        """Whether clients could commit after the failure of these nodes."""
        primary = self.primary
        lost = self.on(nodes)
        if primary is None or (self.founder is not None and self.members[self.founder] in lost):
            return False
        able = [member for member in self.members if member.activity in ("serving", "streaming") and member not in lost]
        return self.is_alone or len(able) > MEMBERS // 2 or not lost

    def needs_members_on(self, nodes: Collection[str]) -> bool:
        """Whether too few members would remain if these nodes left for good. A new standby does not count until it
        streams, because it needs a primary for its copy. A member that is lost already is never needed."""
        leaving = self.on(nodes)
        if self.is_alone or all(member.activity == "unreachable" for member in leaving):
            return False
        remaining = [member for member in self.members if member.node is not None and member not in leaving]
        return sum(member.activity in _WORKING for member in remaining) <= MEMBERS // 2


def condition_of(state: ClusterState, watch: Watch, now_ms: int, cluster_ms: int, silent: Collection[str]) -> Condition:
    """Assess a database. `now_ms` is on the clock of the watch, and `cluster_ms` on the cluster clock. `silent` are the
    nodes that do not respond, but are not down yet."""
    database = watch.database
    group = watch.database.group
    tasks = state.desired_tasks(database.service)
    obstacles = state.member_obstacles(database.service)
    by_member = {task.slot - 1: task for task in tasks}
    members = [_member(state, watch, i, by_member.get(i), obstacles.get(i), now_ms, silent) for i in range(MEMBERS)]
    primary = None if group.primary is None else watch.report(group.primary, now_ms)
    serves = primary is not None and primary.commits and primary.said.epoch == group.epoch
    lags = dict(primary.lags) if primary is not None and serves else {}
    streams = bool(watch.streaming(now_ms))
    # Raftyard may be stopped on the host of a primary, which then only its standbys hear.
    is_unheard = group.primary is not None and primary is None
    is_served = (serves and (group.epoch == 0 or bool(lags) or streams)) or (is_unheard and streams)
    members = [replace(described, lag_bytes=lags.get(i)) for i, described in enumerate(members)]
    is_recent = cluster_ms - tasks.last_change_ms(0) < STARTS_MS or bool(tasks.before(TaskState.STARTING))
    return Condition(
        service=database.service,
        volume=database.volume,
        members=tuple(members),
        is_served=is_served,
        is_complete=watch.is_complete(now_ms),
        founder=group.founder,
        is_alone=group.epoch == 0,
        is_starting=not tasks.running() and (is_recent or not tasks),
        has_backups=database.volume in state.volumes.backups(),
        data_mount=watch.data_mount(now_ms),
    )


def _member(
    state: ClusterState,
    watch: Watch,
    member: int,
    task: Task | None,
    obstacle: Cause | None,
    now_ms: int,
    silent: Collection[str],
) -> Member:
    table = state.node_table()
    database = watch.database
    engine = database.engines[member]
    record = state.service(database.service)
    if task is not None:
        candidates = [table.records[task.node]]
    elif engine is not None:
        candidates = table.with_engine(engine)
    else:
        candidates = []
    first = candidates[0] if candidates else None
    node = next((candidate for candidate in candidates if candidate.status == "ready"), first)
    found = Member(
        slot=member + 1,
        activity="starting",
        node=None if node is None else node.name,
        task=None if task is None else task.id,
        is_primary=member == database.group.primary,
    )
    if record is None or not record.replicas:
        return replace(found, activity="stopped")
    status = watch.status(member, now_ms)
    if node is not None and status is None and (node.status != "ready" or node.name in silent):
        away = NodeAway(node=node.name, state="silent" if node.status == "ready" else "down")
        return replace(found, activity="unreachable", why=away)
    if task is None or node is None:
        return replace(found, activity="waiting", why=obstacle) if obstacle else found
    if status is None and task.state == TaskState.RUNNING:
        if now_ms - watch.since_ms < SILENT_MS:
            return replace(found, activity="unknown")
        return replace(found, activity="unreachable", why=NodeAway(node=node.name, state="silent"))
    if status is None or status.report is None:
        return found
    report = watch.report(member, now_ms)
    if report is None:
        is_own = status.report.group == database.id
        return replace(found, activity="hanging") if is_own else replace(found, is_empty=True)
    activity = _activity(report, streams=member in watch.streaming(now_ms))
    if activity == "electing" and database.group.primary not in (None, member):
        activity = "connecting"
    found = replace(found, error=report.error, cramped=report.cramped, strays=report.strays)
    return replace(found, activity=activity, trouble=report.trouble, is_empty=report.said.state == "empty")


def _activity(report: DriverReport, *, streams: bool) -> Activity:
    if streams:
        return "streaming"
    if report.stalled:
        return "stalled"
    if report.copies:
        return "copying"
    if report.trouble in ("foreign", "copy"):
        return "blocked"
    return _BY_STATE.get(report.said.state, "starting")


_BY_STATE: dict[str, Activity] = {
    "serving": "serving",
    "following": "connecting",
    "leading": "electing",
    "sealed": "electing",
    "stopping": "stopping",
}
