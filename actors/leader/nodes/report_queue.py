"""Adds what nodes report about their tasks to the log, and acknowledges it."""

from collections.abc import Sequence

import msgspec

from ...messages import (
    Report,
    ReportAcknowledged,
)
from ...state.values import commands
from ..controller import Controller
from ..term import Term
from .awaited_reports import AwaitedReports
from .reports import is_awaited, news_in, updates_of

MAX_PROPOSAL_BYTES = 48_000
REPORT_BYTES = 1_000
"""The size limit for the reports in one proposal, and the overhead that is counted for each report, both in bytes."""


class ReportQueue(Controller):
    """Keeps the latest report of each node until the log contains it."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self.settled: dict[str, int] = {}
        """By node: the version of its assignments whose report is in the log."""
        self.awaited = AwaitedReports(self.leader)
        self._waiting: dict[str, Report] = {}
        self._proposed: list[Report] = []
        self._greeted: dict[str, int] = {}
        """By node: the last incarnation of its agent whose first report was acknowledged."""
        self._rules = self.leader.state.rules

    def on_report(self, report: Report) -> None:
        updates = updates_of(report, self.leader.state)
        observed = news_in(report, self.leader.state)
        if updates or observed is not None or is_awaited(report, self.leader.state):
            self._waiting[report.node] = msgspec.structs.replace(report, updates=updates, observed=observed)
        else:
            # All of it is already known, and therefore in the log.
            self._acknowledge_report(report)
        self.awaited.note_report(report.node)
        if self._waiting:
            self.awaited.request_round()

    def _acknowledge_report(self, report: Report) -> None:
        """Tell an agent that the log contains its report, so that it stops repeating the changes."""
        self.settled[report.node] = report.version
        if report.change:
            acknowledged = ReportAcknowledged(
                leader=self.leader.node,
                term=self.term.number,
                incarnation=report.incarnation,
                change=report.change,
            )
            self.leader.send_to_node(report.node, acknowledged)
            if report.version < 0 and self._greeted.get(report.node) != report.incarnation:
                self._greet_agent(report)

    def _greet_agent(self, report: Report) -> None:
        """Resend the assignments of a new agent at once. An agent with an engine ignores assignments until its first
        report is acknowledged."""
        self._greeted[report.node] = report.incarnation
        number = self.leader.state.node_table().number(report.node)
        if number is not None:
            self.term.sent_assignments.note_ignored(number)
            self.leader.look_again()

    def begin_round(self) -> None:
        """Ask for new reports when the rules change. They may contain what the earlier rules did not allow."""
        self.awaited.note_round()
        state = self.leader.state
        if self._rules != state.rules:
            self._rules = state.rules
            self.term.assign_again(*[node.name for node in state.nodes() if node.runtimes])

    def due_commands(self) -> Sequence[commands.Command]:
        """Propose as many reports as can be applied in a few milliseconds. The rest follows in the next rounds."""
        size, self._proposed = 0, []
        while self._waiting and size < MAX_PROPOSAL_BYTES:
            report = self._waiting.pop(next(iter(self._waiting)))
            self._proposed.append(report)
            size += REPORT_BYTES + len(report.updates)
        if not self._proposed:
            return ()
        # The reason for the end of a task must precede the end, after which the state forgets the task.
        observations = [report.observed for report in self._proposed if report.observed is not None]
        task_states = [
            commands.NodeReport(node=report.node, incarnation=report.incarnation, updates=report.updates)
            for report in self._proposed
        ]
        return [*observations, commands.ReportNodes(reports=tuple(task_states))]

    def on_proposal_ended(self, *, is_applied: bool) -> None:
        for report in self._proposed:
            if is_applied:
                self._acknowledge_report(report)
            else:
                self.term.assign_again(report.node)
        self._proposed = []
