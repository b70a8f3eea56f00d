"""Adapts the leader's orders to the old and the new members during a major upgrade, and interprets their reports."""

from collections.abc import Mapping

from msgspec.structs import replace

from ..state.values.major_upgrades import Upgrade
from ..state.values.standbys import MEMBERS
from .driver import MemberOrder
from .watch import Watch


class UpgradeWatch:
    """The old and the new members of an active upgrade at one moment. `postgres/19-upgrade-*.sh` explains the verbs."""

    def __init__(self, upgrade: Upgrade, watches: Mapping[str, Watch], now_ms: int) -> None:
        self.upgrade = upgrade
        self._now_ms = now_ms
        self.old, self.new = watches[upgrade.service], watches[upgrade.successor]
        self._sharing = "export" if upgrade.refuses_clients else "share"
        self.reports = {member: report for member in range(MEMBERS) if (report := self.new.report(member, now_ms))}
        """The reports of the new members."""

    def is_readable(self) -> bool:
        """Check that the old primary admits the new members, and nobody else if the phase requires that."""
        group = self.old.database.group
        report = None if group.primary is None else self.old.report(group.primary, self._now_ms)
        if report is None or not report.commits:
            return False
        return (report.said.epoch, report.upgrade) == (group.epoch, self._sharing)

    def adapt_order(self, service: str, given: MemberOrder) -> MemberOrder:
        """Adapt an order to the upgrade, if it is for the old or the new database. The successor never gets `found`,
        which would create an empty database."""
        if service == self.upgrade.service and given.order.verb == "lead":
            return replace(given, upgrade=self._sharing)
        if service != self.upgrade.successor or (self.upgrade.refuses_clients and given.order.verb != "found"):
            return given
        if not self.is_readable():
            return replace(given, upgrade="seal")
        verb = "import" if self.upgrade.refuses_clients else "rehearse"
        return replace(given, upgrade=verb, address=self.old.database.address)

    def is_rehearsed(self) -> bool:
        are_ready = [report.upgrade for report in self.reports.values()] == ["ready"] * MEMBERS
        return are_ready and self.old.is_complete(self._now_ms)

    def is_working(self) -> bool:
        """Check whether a new member does something whose duration depends on the data."""
        return any(report.upgrade == "working" or report.copies for report in self.reports.values())
