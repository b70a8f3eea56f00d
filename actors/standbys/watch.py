"""Tracks the members of one database over time, so that the leader can decide when to replace the primary, and which
member gets its order first.

Nothing here is needed for safety. A wrong suspicion costs a pause, never data.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from ..state.values.standbys import MEMBERS, Database, Decision
from .driver import DriverReport, MemberOrder
from .election import MemberState, decide, order

SILENT_MS = 2_000
"""A primary is replaced if its host has not answered for this long, and no standby hears from it either."""
HANGS_MS = 20_000
"""A primary is also replaced if its container runs, but its driver has said nothing for this long."""
UNREACHED_MS = {"serving": 4_000, "leading": 15_000}
"""A primary is also replaced if neither standby has heard from it for this long, although both are trying. The time
depends on the primary's state."""
RECOVERS_MS = 4_000
"""A primary is also replaced if its server has crashed, and has not recovered within this time. If it recovers sooner,
it needs no new copy."""
FAILS_AGAIN_MS = 300_000
"""A primary that fails twice within this time is not elected again."""
BARRED_MS = 20_000
"""For how long an election waits for better candidates before it considers the barred members."""
STOPS_MS = 20_000
"""For how long standbys keep receiving from a primary that is stopping."""
HAND_OVER_AGAIN_MS = 30_000
"""The pause after a handover that has ended with the same primary."""


class MemberStatus(msgspec.Struct, frozen=True, kw_only=True):
    """What an engine knows about the member with this task."""

    service: str
    task: int
    is_running: bool = False
    report: DriverReport | None = None
    """None if its container does not run, or its driver has not reported yet."""
    silent_ms: int = 0
    """The time since its driver last reported."""
    address: str = ""
    """The address of its container."""
    data_mount: str = ""
    """The mount with its data, if that is not its named volume."""


class _Heard(NamedTuple):
    status: MemberStatus
    at_ms: int


class Watch:
    """The members of one group, since `now_ms` on the leader's clock. `database` is kept up to date by the caller."""

    def __init__(self, database: Database, now_ms: int) -> None:
        self.database = database
        self.since_ms = now_ms
        """Silence before this time does not count."""
        self.election_reason = ""
        """The reason for the most recent decision to begin an election."""
        self._heard: dict[int, _Heard] = {}
        self._election = (-1, now_ms)
        """The last epoch that was seen without a primary, and since when."""
        self._handed_over: tuple[int | None, int] = (None, now_ms)
        self._avoided: int | None = None
        """The primary that the current election should replace."""
        self._reached_ms = now_ms
        """The last time at which the standbys showed no sign of being cut off from the primary."""
        self._crashed = (-1, now_ms)
        """The last epoch in which the primary's server was seen to have crashed, and since when."""
        self._failures: dict[int, tuple[int, int]] = {}
        """By member, the last epoch in which it has failed as the primary, and when."""
        self._unfit: int | None = None
        """A former primary that could not commit, until it streams or leads again."""
        self._inability = ""
        """Why the last primary could not commit."""
        self._led_ms = now_ms
        """When the log last named a primary."""

    def hear(self, member: int, status: MemberStatus, now_ms: int) -> None:
        self._heard[member] = _Heard(status, now_ms)

    def keep_only(self, tasks: Collection[int]) -> None:
        """Forget the reports of members that have since been replaced."""
        self._heard = {member: heard for member, heard in self._heard.items() if heard.status.task in tasks}

    # -- what is known

    def status(self, member: int, now_ms: int) -> MemberStatus | None:
        """Return a member's status, or None if its host does not answer."""
        heard = self._heard.get(member)
        return heard.status if heard is not None and now_ms - heard.at_ms < SILENT_MS else None

    def report(self, member: int, now_ms: int, within_ms: int = HANGS_MS) -> DriverReport | None:
        """Return the last report of a member of this group, if that can still be true."""
        status = self.status(member, now_ms)
        report = None if status is None or status.silent_ms >= within_ms else status.report
        return report if report is not None and report.group == self.database.id else None

    def streaming(self, now_ms: int) -> list[int]:
        """List the standbys that are streaming from the current primary."""
        reports = {member: self.report(member, now_ms, 2 * SILENT_MS) for member in range(MEMBERS)}
        epoch = self.database.group.epoch
        return [
            member for member, report in reports.items() if report and report.streams and report.said.epoch == epoch
        ]

    def is_complete(self, now_ms: int) -> bool:
        """Whether the primary serves, and both standbys can confirm its commits."""
        group = self.database.group
        primary = None if group.primary is None else self.report(group.primary, now_ms)
        if primary is None or group.founder is not None or primary.said.epoch != group.epoch:
            return False
        both_stream = len(primary.lags) == len(self.streaming(now_ms)) == MEMBERS - 1
        return primary.commits and both_stream and self.database.rebuilding is None

    def data_mount(self, now_ms: int) -> str:
        """Return the mount in which a member keeps its data instead of the named volume, or an empty string. The mount
        is reported until all members have moved their data."""
        if self.database.group.founder is not None:
            return ""  # A founder refuses such a mount, and keeps its data if the standbys are removed again.
        mounts = [heard.status.data_mount for heard in self._heard.values()]
        return max(mounts, default="") or ("" if self.is_complete(now_ms) else self.database.data_mount)

    # -- what follows from it

    def decide_next(self, now_ms: int, leaving: Collection[int], *, is_backed_up: bool) -> Decision | None:
        """Update the timers and suspicions, and return the next entry for the log. `leaving` members should not be the
        primary. is_backed_up: a backup is reading the volume, for which the primary may be paused."""
        group = self.database.group
        primary = self.database.group.primary
        unwanted = [*leaving, *([] if self._avoided is None else [self._avoided])]
        if primary is not None:
            self._judge_primary(primary, now_ms, is_paused=is_backed_up)
            hands_over = not is_backed_up and self._hands_over(primary, leaving, now_ms)
            # Nobody could take the place of a founder.
            unwanted = [primary] if (self._avoided == primary or hands_over) and group.founder is None else []
        states = self._states(now_ms)
        found = decide(group, states, unwanted, self._barred(states, now_ms))
        if found is not None and found.verb == "begin":
            self.election_reason = self._explain_election(found, primary in unwanted, now_ms)
            if primary is not None and group.founder is None and (self._avoided == primary or not unwanted):
                self._note_failure(primary, now_ms)
        if found is not None and found.verb == "begin" and primary is not None and primary in leaving:
            self._handed_over = primary, now_ms
        if found is not None:
            return replace(found, address=self._address(found.member)) if found.verb == "elect" else found
        if primary is not None and self._address(primary) not in ("", self.database.address):
            return Decision("locate", group.epoch, primary, address=self._address(primary))
        return None

    def _judge_primary(self, primary: int, now_ms: int, *, is_paused: bool) -> None:
        self._inability = self._why_unable(primary, now_ms, is_paused=is_paused)
        self._led_ms = now_ms
        self._avoided = primary if self._inability or self._has_failed(primary, now_ms, is_paused=is_paused) else None
        is_reelected = self._unfit == primary and self._failures[primary][0] < self.database.group.epoch
        if is_reelected or self._unfit in self.streaming(now_ms):
            self._unfit = None

    def _why_unable(self, primary: int, now_ms: int, *, is_paused: bool) -> str:
        """Say why a running primary cannot commit. Empty if it can, or if the standbys could not take over from it."""
        if self._is_unreached(primary, now_ms, is_paused=is_paused):
            return "no standby can reach its primary"
        epoch = self.database.group.epoch
        own = self.report(primary, now_ms)
        others = [self.report(member, now_ms, 2 * SILENT_MS) for member in range(MEMBERS) if member != primary]
        # A disk that hangs can also silence the driver, or Raftyard on that host.
        is_silent = self.report(primary, now_ms, 2 * SILENT_MS) is None and now_ms - self.since_ms >= SILENT_MS
        if (
            is_silent
            and not is_paused
            and all(other and other.starved and other.said.epoch == epoch for other in others)
        ):
            return "its primary neither reports nor commits"
        if own is None or own.said.epoch != epoch:
            return ""
        if own.said.state == "busy" and self._crashed[0] != epoch:
            self._crashed = epoch, now_ms
        if not all(other and other.said.state in ("following", "sealed") for other in others):
            return ""
        if own.said.state == "busy" and now_ms - self._crashed[1] >= RECOVERS_MS:
            return "its primary has crashed, and has not recovered yet"
        # Heartbeats reuse old WAL files, so they succeed while no table can grow.
        if own.space == "none" and not any(other and other.space for other in others):
            return "the disk of its primary is full"
        return "its primary cannot write to its disk" if own.stalled else ""

    def _note_failure(self, primary: int, now_ms: int) -> None:
        epoch = self.database.group.epoch
        last_epoch, last_ms = self._failures.get(primary, (epoch, now_ms))
        self._failures[primary] = epoch, now_ms
        if self._inability or (last_epoch < epoch and now_ms - last_ms < FAILS_AGAIN_MS):
            self._unfit = primary

    def _barred(self, states: Mapping[int, MemberState], now_ms: int) -> list[int]:
        """List the members that the election should not choose, as long as all others may still become candidates."""
        barred = list(self.database.passed_over) if self._unfit is None else [self._unfit]
        others = [states.get(member) for member in range(MEMBERS) if member not in barred]
        has_hope = all(other and other.state != "empty" for other in others) and now_ms - self._led_ms < BARRED_MS
        return barred if has_hope else []

    def _explain_election(self, begin: Decision, is_unwanted: bool, now_ms: int) -> str:
        group = self.database.group
        if begin.seen or group.primary is None:
            return "a member knows of a later election than the cluster does"
        if not is_unwanted:
            return "its primary has stopped or restarted" if group.epoch else "its standbys are being set up"
        if self._avoided is None:
            return "its primary has to be updated or moved"
        if self._inability:
            return self._inability
        status = self.status(group.primary, now_ms)
        if status is None:
            return "the host of its primary does not answer, and no standby hears from the primary"
        if status.is_running:
            return f"its primary has not responded for {status.silent_ms // 1_000} s"
        return "the container of its primary has ended"

    def _address(self, member: int) -> str:
        return self._heard[member].status.address if member in self._heard else ""

    def _states(self, now_ms: int) -> dict[int, MemberState]:
        """Return the state that each member reports. Members of other groups count as empty."""
        states = {}
        for member in range(MEMBERS):
            status = self.status(member, now_ms)
            if status is not None and status.report is not None and status.silent_ms < HANGS_MS:
                said = status.report.said
                states[member] = said if status.report.group == self.database.id else MemberState(said.disk, 0, "empty")
        return states

    def _has_failed(self, primary: int, now_ms: int, *, is_paused: bool) -> bool:
        status = self.status(primary, now_ms)
        if status is not None and status.is_running:
            return status.silent_ms >= HANGS_MS and not is_paused
        has_waited = status is not None or now_ms - self.since_ms >= SILENT_MS
        return has_waited and not self.streaming(now_ms)

    def _is_unreached(self, primary: int, now_ms: int, *, is_paused: bool) -> bool:
        """Check whether the primary's host answers, while its container seems to be cut off from the others."""
        reports = [self.report(member, now_ms, SILENT_MS) for member in range(MEMBERS)]
        current = [report for report in reports if report and report.said.epoch == self.database.group.epoch]
        trying = [
            report
            for report in current
            if report.said.state == "following" and not (report.streams or report.copies or report.in_touch)
        ]
        own = reports[primary]
        patience_ms = UNREACHED_MS.get(own.said.state) if own in current and own is not None else None
        if patience_ms is None or len(trying) < MEMBERS - 1 or is_paused:
            self._reached_ms = now_ms
            return False
        return now_ms - self._reached_ms >= patience_ms

    def _hands_over(self, primary: int, leaving: Collection[int], now_ms: int) -> bool:
        member, at_ms = self._handed_over
        has_just_tried = member == primary and now_ms - at_ms < HAND_OVER_AGAIN_MS
        return primary in leaving and len(leaving) < MEMBERS and not has_just_tried and self.is_complete(now_ms)

    def orders(self, now_ms: int) -> dict[int, MemberOrder]:
        """Return the order for each member. A member that is missing keeps its last order."""
        database = self.database
        first = self._stops_first(now_ms)
        address = "" if database.group.primary is None else database.address
        return {
            member: MemberOrder(
                group=database.id,
                member=member,
                order=order(database.group, member),
                address=address,
                password=database.password,
                rebuilds=member == database.rebuilding and self._can_spare(member, now_ms),
            )
            for member, disk in enumerate(database.group.disks)
            if disk and first in (None, member)
        }

    def _can_spare(self, standby: int, now_ms: int) -> bool:
        """Check that the primary serves with its other standby."""
        primary = self.database.group.primary
        report = None if primary is None else self.report(primary, now_ms, SILENT_MS)
        others = [member for member in self.streaming(now_ms) if member != standby]
        return report is not None and report.commits and any(member in others for member, _ in report.lags)

    def _stops_first(self, now_ms: int) -> int | None:
        """Find a former primary that still answers, and should therefore stop before the standbys get their orders. If
        they receive all of its data first, it needs no new copy."""
        group = self.database.group
        if group.primary is not None:
            return None
        if self._election[0] != group.epoch:
            self._election = group.epoch, now_ms
        if now_ms - self._election[1] >= STOPS_MS:
            return None
        for member in range(MEMBERS):
            report = self.report(member, now_ms)
            if report and member != self._avoided and report.said.state in ("leading", "serving", "stopping"):
                return member
        return None
