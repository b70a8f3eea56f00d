"""The control loop of a leader: compares desired and observed state for one term, and corrects one difference at a
time.

Each round examines the current state, proposes what is missing, and ends. The next round follows when the proposal
has been applied, when something else has changed, or at the next tick. Everything that the loop knows besides the
state (which nodes respond, which assignments are confirmed) ends with the term, and the next leader determines it
again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

import msgspec
from msgspec.structs import asdict

from ..messages import (
    Assign,
    Beat,
    BeatReply,
    ChildCluster,
    ClusterSpec,
    LeaderView,
    Message,
    NodeSpec,
    Report,
    ReportAcknowledged,
    nested_node,
)
from ..raft import sessions
from ..raft.events import Accepted, Propose, Refused
from ..raft.membership import name_of
from ..responses import UsageHistoryView
from ..scheduling.placement.service_placer import Scores
from ..scheduling.preemption import plan_preemption
from ..scheduling.reconcile import next_part, plan_call
from ..scheduling.repair_queue import RepairQueue
from ..scheduling.restraint import NO_RESTRAINT, Restraint
from ..state.machine import ClusterState
from ..state.values import commands
from ..state.values.needs import Needs
from ..state.values.records import CallRecord, NodeRecord, Outcome
from ..state.values.task_states import TaskState
from ..units import NS_PER_MS
from .grace_periods import GracePeriods
from .liveness import Liveness
from .membership import VOTER_LOST_S, next_change
from .progress_events import ProgressEvents
from .reports import confirms_running, is_awaited, news_in, updates_of
from .sent_assignments import SentAssignments
from .services.autoscaler import Autoscaler
from .services.cron import Cron
from .services.image_preparation import ImagePreparation
from .services.spreader import Spreader
from .services.standbys import Standbys
from .services.usage_rounds import UsageRounds
from .ticks import Ticks
from .volumes.backups import VolumeBackups
from .volumes.directories import DirectorySearch
from .volumes.moves import VolumeMoves

if TYPE_CHECKING:
    from .leading_node import LeadingNode

REPORTS_BYTES = 48_000
REPORT_BYTES = 1_000
"""The maximum size of the reports in a proposal, and the cost of each report in addition to its bytes, in the same
unit."""
ASSIGNED_RUNS = 3_000
A_NODE = 100
"""The maximum number of runs of tasks to send at once, and the cost of each node in addition, in the same unit."""
BEATS = 500
"""The maximum number of workers to contact at once."""
BEAT_EVERY_TICKS = 2
VIEW_EVERY_TICKS = 10
IMAGES_EVERY_TICKS = 10
UNREPORTED_KEPT = 16
"""After this many entries, the state is told which events it no longer has to keep."""


class ControlBeat(Message, frozen=True, kw_only=True, gc=False):
    """To the leader itself: contact the workers starting with this position."""

    term: int
    start: int


class ControlLoop:
    """The control loop of a leader in one term. `leader` is the leading node."""

    def __init__(self, leader: LeadingNode, term: int) -> None:
        self.term = term
        self._leader = leader
        self._since_ns = leader.context.now_ns()
        self._liveness = Liveness(self._since_ns, leader.raft.config.heartbeat_ms)
        self.first_index = leader.raft.last_index
        """Everything that was committed before this leader is applied once its own first entry is."""
        self._logged_index = 0
        self._rules = leader.state.rules
        self._clock_began_ms: int | None = None
        self._proposal = 0
        self._repair: commands.Plan | None = None
        """The last repair that was proposed since the last tick."""
        self._repairs_wait = False
        """Repairs wait for the next tick, because the last one would be proposed again."""
        self._until: int | None = None
        self._reports: dict[str, Report] = {}
        self._proposed_reports: dict[str, Report] = {}
        self._settled: dict[str, int] = {}
        self._assigning = SentAssignments()
        self._repairs = RepairQueue()
        self._images = ImagePreparation()
        self.volumes = VolumeMoves(self._images)
        self._is_placing = False
        """Whether the last proposal placed replicas. If so, more may follow immediately."""
        self._assigns_all = False
        """Set by each tick: all nodes receive their assignments, even if more replicas are being placed."""
        self._has_engine: dict[str, bool] = {}
        """The nodes that have reported in this term, and whether their container engine responds."""
        self.grace = GracePeriods(self._liveness, leader.replica_sign)
        self.spreader = Spreader(term)
        self._restraint = NO_RESTRAINT
        """That with which the last plan was made."""
        self.usage = UsageRounds(leader, term, self.clock_ms)
        self.autoscaler = Autoscaler(leader, term, self.usage)
        self.cron = Cron(leader, term)
        self._directories = DirectorySearch()
        self.backups = VolumeBackups(leader)
        self.standbys = Standbys(leader, term)
        self._is_watching = False
        """Whether any service is measured, autoscaled or scheduled. Most clusters have none."""
        self._ticks = Ticks(leader.context, term)
        self._progress = ProgressEvents(leader, term)
        self._scores = Scores(self.usage.measured)
        self._view: LeaderView | None = None
        self._viewed_at = (0, 0)
        """The applied index and the index of the membership when `_view` was last compared with the state."""
        # The objects from which the view was created. It is usually unchanged, and comparing identical objects is
        # cheap.
        self._view_basis: tuple[object, ...] = ()
        self._members_basis: tuple[object, ...] = ()
        """The members for which no change was necessary. The result is the same for them."""
        self._ids: dict[str, str] = {}
        """The IDs that nodes have reported for themselves. A node that lost its disk has a new one."""

    @property
    def without_engine(self) -> tuple[str, ...]:
        """The nodes that answer, but whose own container engine does not."""
        return tuple([node for node, has_engine in self._has_engine.items() if not has_engine])

    def start(self) -> None:
        self._ticks.wait()

    def wake(self) -> None:
        """There is news, which ends a rest."""
        self._ticks.wake()

    def _is_at_rest(self) -> bool:
        """Whether one tick per second is enough. A part that needs more has to be listed here."""
        state = self._leader.state
        table = state.node_table()
        if not table.has_real or not self._ticks.is_calm or not self._nodes_allow_rest():
            return False
        is_working = self._proposal or self._images.is_waiting or self.grace.in_doubt or not self.usage.has_ended
        return not (is_working or table.has_draining or table.databases or state.has_deadlines())

    def _nodes_allow_rest(self) -> bool:
        """Workers need frequent messages, and the silence of a node without a grace period has to be noticed at once.
        Raft contacts its members by itself."""
        state, raft = self._leader.state, self._leader.raft
        table, nodes = state.node_table(), len(state.nodes())
        if table.count(table.ready) != nodes or nodes != 1 + len(raft.peers) or raft.membership.learners:
            return False
        return nodes == 1 or table.count(state.with_grace_period()) == nodes == len(self._answering_members())

    # -- incoming messages -----------------------------------------------------------------------------------

    def tick(self) -> None:
        """Time has passed: contact the workers, check which nodes are silent, and repeat what was not confirmed."""
        leader = self._leader
        passed = self._ticks.passed()
        self._assigns_all = True
        if self._repairs_wait:
            self._repairs, self._repairs_wait = RepairQueue(), False
        self._repair = None
        self._liveness.tick(leader.context.now_ns(), passed)
        self._repairs.look_again(leader.state)
        if self._images.is_waiting and self._ticks.count % IMAGES_EVERY_TICKS == 0:
            self._prepare_again()
        if self._ticks.count % IMAGES_EVERY_TICKS == 0:
            for node in self.backups.waiting_nodes():
                self._assign_again(node)
            for node in self._directories.waiting_nodes(leader.state):
                self._assign_again(node)
        for node in self._directories.update(leader.state):
            self._assign_again(node)
        if self._ticks.count % BEAT_EVERY_TICKS == 0:
            self.beat(0)
            for node in self.grace.in_doubt:
                if node not in self.grace.silent:
                    self._assign_again(node)  # The answer says which of its replicas still run.
        # Also once after the last such service was removed, to clean up.
        was_watching, self._is_watching = self._is_watching, leader.state.is_watched()
        if (was_watching or self._is_watching) and leader.applied >= self.first_index:
            self.autoscaler.tick()
            self.cron.tick()
            self.backups.tick(passed)
        self._progress.tick(self.shown_ms())
        if self._ticks.count % VIEW_EVERY_TICKS == 0:
            self._view = None
        leader.look_again(is_news=False)
        self._ticks.wait(is_at_rest=self._is_at_rest())

    def _prepare_again(self) -> None:
        """Plans wait for images. Ask the nodes again, because their answers may have been lost, and plan again."""
        self._repairs = RepairQueue()
        for node in self._images.waiting_nodes():
            self._assign_again(node)

    def _assign_again(self, node: str) -> None:
        number = self._leader.state.node_table().number(node)
        if number is not None:
            self._assigning.forget(number)

    def heard(self, node: str) -> None:
        """A node that takes no part in the consensus has answered."""
        number = self._leader.state.node_table().number(node)
        if number is not None:
            self._liveness.heard(number, self._leader.context.now_ns())

    def answered(self, reply: BeatReply) -> None:
        """A node that is not a member, or not known as one, reports its ID."""
        self.heard(reply.node)
        if self._ids.get(reply.node) != reply.member:
            self._ids[reply.node] = reply.member
            self._members_basis = ()

    def reported(self, report: Report) -> None:
        """A node has confirmed its assignments. The states of its tasks are proposed with the next round."""
        self.heard(report.node)
        number = self._leader.state.node_table().number(report.node)
        if number is None:
            return
        self._assigning.confirmed(number, report.version)
        self._has_engine[report.node] = not report.has_lost_engine
        if report.has_lost_engine:
            self.wake()
        if self._images.reported(report.node, report.images):
            self._repairs = RepairQueue()
            self._leader.look_again()
        if self._directories.reported(self._leader.state, number, report.jobs):
            self._leader.look_again()
        if self.volumes.reported(report.jobs):
            self._leader.look_again()
        if self.backups.reported(report.node, report.jobs):
            self._leader.look_again()
        if report.node in self.grace.in_doubt and confirms_running(report, self._leader.state):
            self.grace.confirmed(report.node)
            self._leader.look_again()
        updates = updates_of(report, self._leader.state)
        observed = news_in(report, self._leader.state, self.first_index)
        if updates or observed is not None or is_awaited(report, self._leader.state):
            self._reports[report.node] = msgspec.structs.replace(report, updates=updates, observed=observed)
            self._leader.look_again()
        else:
            # All of it is already known, and therefore in the log.
            self._acknowledge(report)

    def _acknowledge(self, report: Report) -> None:
        """The log contains the report. The changes that the agent reported by itself need not be repeated."""
        self._settled[report.node] = report.version
        if report.change:
            acknowledged = ReportAcknowledged(
                leader=self._leader.node,
                term=self.term,
                incarnation=report.incarnation,
                change=report.change,
            )
            self._leader.send_to_node(report.node, acknowledged)

    def accepted(self, accepted: Accepted) -> None:
        """The loop's proposal is in the log up to this index. The next round waits until it is applied."""
        if accepted.ref == self._proposal:
            self._until = accepted.index + accepted.count - 1

    def refused(self, refusal: Refused) -> None:
        """The loop's proposal was rejected. The next tick tries again."""
        if refusal.ref == self._proposal:
            self._proposal = 0
            for node in self._proposed_reports:
                self._assign_again(node)
            self._proposed_reports = {}

    def applied(self, outcome: Outcome) -> None:
        """A command has taken effect on this node."""
        call = outcome.call
        if outcome.queue and call is not None and call.executed_index is not None:
            self._leader.tell_finished((call.id, *call.absorbed))

    def events_logged(self, index: int) -> None:
        """The events of all entries up to this one are in the event log."""
        self._logged_index = max(self._logged_index, index)

    @property
    def has_proposed(self) -> bool:
        """Whether a proposal of this loop is in progress. Its result matters even if it changes nothing."""
        return self._proposal != 0

    # -- one round -------------------------------------------------------------------------------------------

    def reconcile(self) -> None:
        """Propose what is missing, unless the last proposal is still in progress."""
        leader = self._leader
        if leader.applied < self.first_index:
            return
        many = leader.state.node_table().size
        self._liveness.know(many, leader.context.now_ns())
        self._assigning.know(many)
        if self._rules != leader.state.rules:
            self._rules = leader.state.rules
            for node in leader.state.node_table().among(leader.state.node_table().is_real):
                self._assign_again(node.name)  # Its report may contain what the earlier rules did not allow.
        self.standbys.look()
        if self._is_free():
            missing = [one for one in self._missing() if commands.rules_for(one) <= leader.state.rules]
            if missing:
                self._propose(missing)
        nodes = leader.state.nodes()
        if self._assigns_all or not self._is_placing:
            self._assign()
        self._change_membership(nodes)
        self._push_view(nodes)

    def _is_free(self) -> bool:
        if not self._proposal:
            return True
        if self._until is None or self._leader.applied < self._until:
            return False
        self._proposal, self._until = 0, None
        for report in self._proposed_reports.values():
            self._acknowledge(report)
        self._proposed_reports = {}
        return True

    def _missing(self) -> list[commands.Command]:
        state = self._leader.state
        nodes = state.nodes()
        if not nodes:
            rules = self._leader.known_rules
            return [commands.AddNode(**asdict(spec), rules=rules) for spec in self._leader.first_nodes]
        if state.rules < self._leader.own_rules and state.rules < self._leader.known_rules:
            return [commands.PassTime(term=self.term, clock_ms=self.clock_ms(), rules=self._leader.known_rules)]
        changes = self._moves(nodes) or self._status_changes() or self._roles(nodes)
        if changes:
            return changes
        missing: list[commands.Command] = []
        self._take_reports()
        if self._proposed_reports:
            # The reason for the end of a task must precede the end, after which the state forgets the task.
            missing += [
                report.observed for report in self._proposed_reports.values() if report.observed is not None
            ]
            missing.append(
                commands.ReportNodes(
                    reports=tuple(
                        [
                            commands.NodeReport(node=node, incarnation=report.incarnation, updates=report.updates)
                            for node, report in self._proposed_reports.items()
                        ]
                    )
                )
            )
        missing += self.standbys.missing()
        missing += self._directories.missing(state)
        missing += self.volumes.missing(state, self._leader.context.now_ns())
        now_ms = self.clock_ms()
        missing += self.spreader.missing(state, now_ms, self.grace.silent)
        plan = self._plan(now_ms)
        self._is_placing = plan is not None
        if plan is not None:
            missing.append(plan)
        if self._is_watching:
            missing += [*self.autoscaler.missing(), *self.cron.missing(), *self.backups.missing()]
        if now_ms > state.clock_ms() and (missing or state.waits_for_time(now_ms)):
            missing.insert(0, commands.PassTime(term=self.term, clock_ms=now_ms))
        if missing and len(state.unreported) >= UNREPORTED_KEPT and self._logged_index > state.unreported.floor:
            # Added only to other proposals, so that an idle cluster causes no log entries.
            missing.append(commands.Told(index=self._logged_index))
        return missing

    def _roles(self, nodes: tuple[NodeRecord, ...]) -> list[commands.Command]:
        """Record which nodes vote, but only if constraints use `node.role`."""
        if not self._leader.state.node_table().is_asked_for("node.role"):
            return []
        voters = self._leader.raft.membership.names.voters
        return [
            commands.Observe(node=record.name, is_worker=not record.is_worker)
            for record in nodes
            if record.is_worker != (record.name not in voters)
        ]

    def _take_reports(self) -> None:
        """The reports of nodes, limited to what can be applied in a few milliseconds. The rest follows in the next
        rounds."""
        size = 0
        self._proposed_reports = {}
        for node, report in self._reports.items():
            self._proposed_reports[node] = report
            size += REPORT_BYTES + len(report.updates)
            if size >= REPORTS_BYTES:
                break
        for node in self._proposed_reports:
            del self._reports[node]

    def _plan(self, now_ms: int) -> commands.Command | None:
        """The oldest call or, without one, a part of the necessary repairs."""
        state = self._leader.state
        grace = self.grace
        restraint = Restraint(
            silent=tuple(grace.silent),
            in_doubt=grace.in_doubt,
            awaited=grace.awaited,
            moving=self.spreader.moving,
            needed=self.standbys.needed(),
        )
        if restraint != self._restraint:
            self._restraint, self._repairs = restraint, RepairQueue()
        head = state.head()
        if head is not None:
            return self._work(head)
        plan, goes_on = self._repairs.next_plan(state, now_ms, self._scores, restraint)
        if plan is None and not goes_on and not (restraint.silent or restraint.awaited):
            plan = plan_preemption(state, now_ms)
        if plan is not None:
            plan, nodes = self._images.ready_part(state, plan, self._leader.context.now_ns())
            for node in nodes:
                self._assign_again(node)
            failed = self._images.take_failed()
            if failed:
                return failed[0]
            plan = plan or None
        if plan is not None and plan == self._repair:
            # The repair had no effect because the state rejected it. Repeating it immediately would not help.
            self._repairs_wait = True
            return None
        if plan is not None:
            self._repair = plan
            return commands.PlaceTasks(term=self.term, made_at=state.applied_index, plan=plan)
        if goes_on:
            self._leader.look_again()
        elif not restraint.in_doubt and state.rebalance_is_due():
            return commands.GoOnRebalance(term=self.term)
        return None

    def clock_ms(self) -> int:
        """The time on the cluster clock: the latest one in the log, plus the time since this leader started."""
        now_ms = self._leader.context.now_ns() // NS_PER_MS
        if self._clock_began_ms is None:
            self._clock_began_ms = now_ms - self._leader.state.clock_ms()
        return now_ms - self._clock_began_ms

    def shown_ms(self) -> int:
        """The time on the cluster clock for answers. Before this leader's first round, it is the time in the log."""
        return self._leader.state.clock_ms() if self._clock_began_ms is None else self.clock_ms()

    def usage_history(self, last: int) -> UsageHistoryView:
        """What services have used over the last minutes, according to at most this many measurements."""
        return self.usage.history.view(self._leader.context.now_ns(), last)

    def wall_ms(self) -> int:
        """The time of day, in milliseconds since 1970."""
        return self._leader.context.wall_ns() // NS_PER_MS

    def _work(self, call: CallRecord) -> commands.Command:
        """Carry out the oldest call, or the next part of it. If it cannot be planned, it fails, so that later ones are
        not delayed."""
        state = self._leader.state
        part, until = next_part(call, state.rules)
        # All services are examined before the first one is changed.
        fault = state.fault_of_call(part.services[part.done :] if call.done else call.services)
        if fault:
            return commands.FailCall(call_id=call.id, term=self.term, reason=fault)
        try:
            plan = plan_call(state, part, self._scores, self._restraint)
        except Exception as error:
            self._leader.context.log.exception("no plan call=%s cluster=%s", call.id, self._leader.cluster)
            return commands.FailCall(call_id=call.id, term=self.term, reason=f"it could not be planned: {error!r}")
        return commands.ExecuteCall(
            call_id=call.id, term=self.term, made_at=state.applied_index, plan=plan, until=until
        )

    def _moves(self, nodes: tuple[NodeRecord, ...]) -> list[commands.Command]:
        """Record changed ports of nodes after a restart of the program. Only checked once, because later changes are
        in the log."""
        if not self._leader.addresses:
            return []
        known = {record.name: (record.host, record.port) for record in nodes}
        moved = tuple(
            (spec.name, spec.host, spec.port)
            for spec in self._leader.addresses
            if known.get(spec.name, (spec.host, spec.port)) != (spec.host, spec.port)
        )
        self._leader.addresses = ()
        return [commands.MoveNodes(addresses=moved)] if moved else []

    def _status_changes(self) -> list[commands.Command]:
        leader, table = self._leader, self._leader.state.node_table()
        now_ns = leader.context.now_ns()
        self.heard(leader.node)
        for member in leader.raft.membership.members:
            progress, number = leader.raft.progress(member), table.number(name_of(member))
            # Only answers count. A node that requests votes because it hears no leader cannot receive assignments.
            if progress is not None and number is not None and progress.last_heard_ns > self._since_ns:
                self._liveness.heard(number, progress.last_heard_ns)
        spared = self.grace.look(leader.state, now_ns, self._has_engine)
        down, ready = self._liveness.changes(now_ns, table.is_present, table.ready, spared)
        if down and not leader.raft.membership.is_quorum((leader.raft.member, *self._answering())):
            down = []  # The others may work, and have another leader soon. If not, they would lose their replicas.
        statuses: dict[int, Literal["ready", "down"]] = {}
        statuses.update(dict.fromkeys(down, "down"))
        statuses.update(dict.fromkeys(ready, "ready"))
        for number in ready:
            record = table.records[number]
            # Without its engine, or before its first report, a node cannot run replicas.
            if not self._has_engine.get(record.name, not record.runtimes):
                del statuses[number]
        for name, has_engine in self._has_engine.items():
            number = None if has_engine else table.number(name)
            if number is not None and table.ready[number]:
                statuses[number] = "down"
        return [
            commands.SetNodeStatus(name=table.records[number].name, status=status, term=self.term)
            for number, status in sorted(statuses.items())
        ]

    def _propose(self, missing: list[commands.Command]) -> None:
        leader = self._leader
        self._proposal, self._until = leader.new_ref(), None
        payloads = tuple(sessions.encode("", 0, commands.encode(command)) for command in missing)
        leader.step(Propose(payloads=payloads, ref=self._proposal))

    # -- outgoing messages -----------------------------------------------------------------------------------

    def _assign(self) -> None:
        """Send every node its assignments until it confirms them, in steps, because they may be long."""
        leader, table = self._leader, self._leader.state.node_table()
        now_ns = leader.context.now_ns()
        size = 0
        for number in self._assigning.due(now_ns, table.versions, table.is_present):
            if size >= ASSIGNED_RUNS:
                leader.look_again()
                return
            assign = self._assignment(table.records[number].name)
            self._assigning.sent(number, assign.assignments.version, now_ns)
            leader.send_to_node(assign.assignments.node, assign)
            size += A_NODE + len(assign.assignments.runs)
        self._assigns_all = False

    def _assignment(self, node: str) -> Assign:
        state = self._leader.state
        record, assignments = state.node(node), state.assignments(node)
        if coming := self._images.templates(state, node):
            known = {(one.service, one.version): None for one in assignments.templates}
            new = [one for one in coming if (one.service, one.version) not in known]
            assignments = msgspec.structs.replace(assignments, templates=(*assignments.templates, *new))
        return Assign(
            leader=self._leader.node,
            term=self.term,
            load=state.load_of(node),
            assignments=assignments,
            settled=self._settled.get(node, -1),
            capacity=None if record is None else record.capacity,
            has_run=() if record is None or not record.runtimes else _have_run(state, node),
            jobs=(
                *self.volumes.jobs(state, node, self._leader.founder),
                *self._directories.jobs(state, record),
                *self.backups.jobs(node),
            ),
        )

    def beat(self, start: int) -> None:
        """Contact the workers starting with this position, in steps, because there may be many."""
        leader, members = self._leader, self._answering_members()
        end = start + BEATS
        used = leader.state.node_table().used
        for record in leader.state.nodes()[start:end]:
            if record.name not in members:
                load = int(used[record.number])
                beat = Beat(leader=leader.node, term=self.term, load=load, capacity=record.capacity)
                leader.send_to_node(record.name, beat)
        if end < len(leader.state.nodes()):
            leader.to_self(ControlBeat(term=self.term, start=end))

    def _answering_members(self) -> frozenset[str]:
        """The nodes that take part in the consensus. A member that has returned without its disk does not, although
        its agent may report: it receives no messages for its former self."""
        return frozenset((self._leader.node, *map(name_of, self._answering())))

    def _answering(self) -> list[str]:
        since_ns = self._leader.context.now_ns() - self._liveness.down_after_ms * NS_PER_MS
        return [member for member, its in self._leader.raft.peers.items() if its.last_heard_ns > since_ns]

    def _change_membership(self, nodes: tuple[NodeRecord, ...]) -> None:
        leader = self._leader
        raft = leader.raft
        if not nodes or not raft.has_committed_own_term or raft.membership.index > raft.commit_index:
            return
        if raft.membership.outgoing:
            return  # The current change completes by itself.
        membership, table = raft.membership, leader.state.node_table()
        numbers = [
            number for voter in membership.voters if (number := table.number(name_of(voter))) is not None
        ]
        silent = self._liveness.lost(leader.context.now_ns(), numbers, VOTER_LOST_S)
        lost = [table.records[number].name for number in silent]
        workers = leader.worker_hosts
        basis = (nodes, membership, lost, workers)
        if basis == self._members_basis:
            return
        able = [node for node in nodes if node.host_id not in workers]
        change = next_change(membership, able, lost, raft.is_caught_up, leader.new_ref(), self._ids)
        if change is not None:
            leader.step(change)
        elif not membership.learners:  # A learner is catching up, and nothing else has changed.
            self._members_basis = basis

    def _push_view(self, nodes: tuple[NodeRecord, ...]) -> None:
        """Send the front door the members of the cluster after each change, and at least once per second."""
        leader = self._leader
        membership, clusters = leader.raft.membership, leader.state.clusters()
        if leader.raft.commit_index < membership.index or not nodes:
            return
        if leader.applied < leader.raft.commit_index:
            # Entries are applied in steps. A node that joins in a later one is not in the state yet, but has not
            # left.
            return
        at = leader.applied, membership.index
        if self._view is not None and at == self._viewed_at:
            return
        self._viewed_at = at
        table = leader.state.node_table()
        children = child_clusters(leader.state)
        draining = leader.state.draining()
        drained = tuple([name for name in draining if not leader.state.tasks_on(name)])
        down = tuple([record.name for record in nodes if record.status == "down"]) if leader.is_nested else ()
        basis = (
            table.roster,
            membership,
            clusters,
            children,
            drained,
            leader.state.hosts,
            leader.state.rules,
            down,
            leader.state.access.tokens(),
            leader.state.domains.sites(),
            leader.state.domains.certificates(),
            leader.state.access.logins(),
            bool(leader.state.notifying().receivers),
        )
        if self._view is not None and basis == self._view_basis:
            return
        self._view_basis = basis
        view = LeaderView(
            node=leader.node,
            term=self.term,
            nodes=tuple(_spec(record) for record in nodes),
            voters=membership.names.voters,
            learners=membership.names.learners,
            clusters=tuple(
                ClusterSpec(
                    cluster=record.id, nodes=tuple(_spec(node) for node in record.nodes), version=record.index
                )
                for record in clusters
            ),
            children=children,
            draining=draining,
            drained=drained,
            hosts=leader.state.hosts,
            rules=leader.state.rules,
            version=leader.version,
            last_service=leader.state.last_service(),
            down=down,
            tokens=leader.state.access.tokens(),
            sites=leader.state.domains.sites(),
            certificates=tuple([one.digest for one in leader.state.domains.certificates()]),
            notifies=bool(leader.state.notifying().receivers),
            logins=tuple([one.index for one in leader.state.access.logins()]),
            hostnames={record.host_id: record.machine.hostname for record in nodes if record.machine.hostname},
        )
        if view != self._view:
            self._view = view
            leader.tell_view(view)


def _have_run(state: ClusterState, node: str) -> tuple[int, ...]:
    """The node's running tasks, as far as the log contains them."""
    return tuple(state.tasks_on(node).at_least(TaskState.RUNNING).ids.tolist())


def child_clusters(state: ClusterState) -> tuple[ChildCluster, ...]:
    """The services whose replicas are nodes of clusters, with the nodes that these should have."""
    return tuple(
        ChildCluster(
            service=record.service,
            generation=record.generation,
            nodes=tuple(_nested_node(state, *task) for task in record.tasks),
        )
        for record in state.nested()
    )


def _nested_node(state: ClusterState, task: int, node: str, has: Needs) -> NodeSpec:
    record = state.node(node)
    host = "" if record is None else record.host
    return NodeSpec(
        name=nested_node(node, task),
        host=host,
        port=None,
        capacity=has.slots,
        resources=dict(has.more),
        host_id="" if record is None else record.host_id,
    )


def _spec(record: NodeRecord | commands.ClusterNode) -> NodeSpec:
    return NodeSpec(
        name=record.name,
        host=record.host,
        port=record.port,
        capacity=record.capacity,
        host_id=record.host_id,
    )
