"""Keeps the records of one zone up to date. Hosts other than the leader's only check that they have access to the
provider."""

from collections.abc import Mapping
from functools import partial

from ...dns.interface import Exchange
from ...dns.plans import RecordSet, ZonePlan, plan_zone
from ...dns.verdicts import Verdict
from ...messages import NOBODY
from ...state.values.commands import ClaimDnsRecords
from ...state.values.dns import DnsZone
from ...system import Promise
from ...system.backoff import Backoff
from ..base.part import kept
from .base import DnsBase, Recurring

READ_S, EDITED_S, FOLLOWER_READ_S = 300.0, 60.0, 3_600.0
CONFIRM_S = 30.0
"""How soon the zone is read again after a change or an election, because a former leader's change may arrive late."""
WRITE_TEST_S = 86_400.0
BACKOFF = Backoff(first_s=(2.0,), longest_s=60.0)


class ZoneKeeper:
    """Maintains the records of one zone. It is replaced when the zone's settings or this host's role change."""

    def __init__(self, base: DnsBase, zone: DnsZone) -> None:
        self.zone = zone
        self.plan: ZonePlan | None = None
        self.problem = ""
        self._base = base
        self._records: tuple[RecordSet, ...] | None = None
        self._calls, self._backoff = Recurring(), BACKOFF
        self._tried: tuple[object, ...] = ()
        self._write_test_s = base.context.now() + WRITE_TEST_S

    def check_access(self) -> None:
        """Read the zone now and then, which also installs the provider's packages before they are needed."""
        self._calls.start_if_due(self._base.context.now(), FOLLOWER_READ_S, partial(self._exchange, ()))

    def expect_edits(self) -> None:
        """Read the zone more often, because the status asks the user to edit it."""
        self._calls.hasten(self._base.context.now() + EDITED_S)

    def update_records(self, verdicts: Mapping[str, Verdict]) -> None:
        """Plan from the last reading of the zone. The provider is only called if there is something to do."""
        zone, now_s = self.zone, self._base.context.now()
        if self._records is None:
            self._calls.start_if_due(now_s, CONFIRM_S, partial(self._exchange, ()))
            return
        plan = self.plan = plan_zone(zone, self._base.domains_in(zone), self._records, verdicts)
        intended = plan.changes, plan.names, plan.addresses
        if intended != self._tried and not self._calls.is_running:
            self._tried = intended
            if intended != ((), zone.names, zone.addresses):
                self._calls.due_s = now_s
        changes = plan.changes or (plan.write_test if now_s >= self._write_test_s else ())
        pause_s = CONFIRM_S if changes else READ_S
        self._calls.start_if_due(now_s, pause_s, lambda: self._claim(plan).then(lambda _: self._exchange(changes)))

    def _claim(self, plan: ZonePlan) -> Promise:
        """Record the planned names and addresses in the log before they are written, so that the next leader recognizes
        every record that this leader writes."""
        if (plan.names, plan.addresses) == (self.zone.names, self.zone.addresses):
            return kept(None)
        claim = ClaimDnsRecords(zone=self.zone.name, names=plan.names, addresses=plan.addresses)
        return self._base.sender.change(claim, NOBODY)

    def _exchange(self, changes: tuple[RecordSet, ...]) -> Promise:
        asked = self._base.exchange(self.zone.name, self._records or (), changes)
        return asked.then(partial(self._take_answer, changes))

    def _take_answer(self, changes: tuple[RecordSet, ...], answer: Exchange) -> None:
        context = self._base.context
        for record in answer.written:
            if record not in (self._records or ()):
                context.emit("dns-changed", cluster="0", domain=record.name, addresses=", ".join(record.addresses))
        if answer.records is not None:
            self._records = answer.records
        if changes:  # After a failure, only a successful write ends the problem.
            self._write_test_s = context.now() + (WRITE_TEST_S if answer.written else 0.0)
        if answer.problem or answer.written != changes:  # Without a problem, somebody else has changed the zone.
            self._backoff = self._backoff.failed(context.now_ns())
            self._calls.due_s = context.now() + (self._backoff.pause_s if answer.problem else 0.0)
        else:
            self._backoff = BACKOFF
        # A provider that fails once is not worth a warning.
        self.problem = answer.problem if self._backoff.failures > 1 else ""
