"""Gives the hosts of pools their orders, collects their reports, and proposes what `copies/decisions.py` decides."""

from collections.abc import Sequence
from typing import Literal

from msgspec.structs import replace

from ...copies.decisions import FRESH_MS, Decision, PoolFacts, decide_step, list_successors
from ...copies.handovers import decide_handover, find_drain_failure
from ...copies.leases import LOST_MS
from ...copies.orders import ROUND_S, PoolOrder, PoolStatus
from ...messages import VolumeJob, VolumeJobStatus
from ...messages.pools import PoolsReport
from ...state.copies.survey import Survey
from ...state.tables.volume_moves import VolumeMove
from ...state.values.commands import Command, DecideHandover, DecidePool, PassTime
from ...state.values.copies import HandoverStep, Pool
from ...state.values.records import NodeRecord
from ..controller import Controller
from ..nodes.liveness import Liveness
from ..term import Term

RECENT_MS = 5_000
"""Decisions only rest on reports of at most this age."""


class Copies(Controller):
    """All stacks with copies, for a leader in one term."""

    def __init__(self, term: Term, liveness: Liveness) -> None:
        super().__init__(term)
        self._liveness = liveness
        self._heard: dict[str, tuple[int, tuple[PoolStatus, ...]]] = {}
        """The last report of each engine, and when it arrived."""
        self._useful_ms: dict[tuple[str, str], int] = {}
        """By stack and engine: when each target was last useful, or became a target."""
        self._protected_ms: dict[str, int] = {}
        """By stack: when a target was last ready for a failover, or this leader first saw its pool."""
        self._progress: dict[tuple[str, int], tuple[object, int]] = {}
        """By stack and revision, during a handover: what the targets have received, and since when that is so."""
        self._drain_failures: dict[tuple[str, int], str] = {}
        """By stack and epoch: see `PoolFacts.drain_failure`."""
        self._surveys: dict[str, Survey] = {}
        self._surveyed_index = 0

    def _list_pools(self) -> list[Pool]:
        return list(self.leader.state.volume_table().pools.values())

    def on_pools_report(self, report: PoolsReport) -> None:
        node, founder = self.leader.state.node(report.node), self.leader.founder
        if node is None or not self.term.is_caught_up:
            return
        statuses = [
            replace(status, lost=tuple(["" if id == founder else id for id in status.lost])) for status in report.pools
        ]
        self._heard[node.host_id] = self.term.now_ms(), tuple(statuses)
        self._note_progress()
        if any(_decide(self.collect_facts(pool)) for pool in self._list_pools()):
            self.leader.look_again()

    def _note_progress(self) -> None:
        before = self._progress
        self._progress = {}
        for pool in [pool for pool in self._list_pools() if pool.handover is not None]:
            statuses = [self.last_status(pool, engine) for engine in pool.target_engines]
            received = [(status.newest, status.received_mib) for status in statuses if status is not None]
            key = pool.stack, pool.revision
            is_unchanged = key in before and before[key][0] == received
            self._progress[key] = before[key] if is_unchanged else (received, self.term.now_ms())

    def last_status(self, pool: Pool, engine: str, max_age_ms: float = float("inf")) -> PoolStatus | None:
        """Return what an engine has last reported in this term, with the age that its copy has now."""
        heard_ms, statuses = self._heard.get(engine, (0, ()))
        status, passed_ms = (
            next((status for status in statuses if status.stack == pool.stack), None),
            self.term.now_ms() - heard_ms,
        )
        return None if status is None or passed_ms > max_age_ms else replace(status, age_ms=status.age_ms + passed_ms)

    def collect_facts(self, pool: Pool) -> PoolFacts:
        state, now_ms = self.leader.state, self.term.now_ms()
        if self._surveyed_index != state.applied_index:
            self._surveyed_index, self._surveys = state.applied_index, {}
        if pool.stack not in self._surveys:
            self._surveys[pool.stack] = state.volumes.survey_pool(pool, self.leader.worker_hosts)
        voters = self.leader.raft.membership.names.voters
        others = [node for node in map(state.node, voters) if node is not None and node.host_id != pool.source]
        _, progress_ms = self._progress.get((pool.stack, pool.revision), (None, now_ms))
        return PoolFacts(
            pool=pool,
            survey=self._surveys[pool.stack],
            statuses={
                engine: status for engine in pool.engines if (status := self.last_status(pool, engine, RECENT_MS))
            },
            useless_ms={
                target: now_ms - self._useful_ms.get((pool.stack, target), now_ms) for target in pool.target_engines
            },
            keeps_majority=2 * sum(map(self._can_vote, others)) > len(voters),
            wall_ms=self.term.wall_ms(),
            unprotected_ms=now_ms - self._protected_ms.get(pool.stack, now_ms),
            stalled_ms=now_ms - progress_ms,
            drain_failure=self._drain_failures.get((pool.stack, pool.epoch), ""),
        )

    def _can_vote(self, node: NodeRecord) -> bool:
        """Whether a node's server answers. Being ready is not enough: a node without a server stays ready as long as
        its replicas answer."""
        return node.status == "ready" and self._liveness.silence_ms(self.leader.context.now_ns(), node.number) < LOST_MS

    def due_commands(self) -> Sequence[Command]:
        if not self.leader.state.volume_table().pools:
            return ()
        all_facts, now_ms = [self.collect_facts(pool) for pool in self._list_pools()], self.term.now_ms()
        self._useful_ms = {
            (facts.pool.stack, engine): now_ms if facts.is_useful(engine) else now_ms - useless_ms
            for facts in all_facts
            for engine, useless_ms in facts.useless_ms.items()
        }
        self._protected_ms = {
            facts.pool.stack: now_ms - (facts.unprotected_ms if _lacks_successor(facts) else 0) for facts in all_facts
        }
        self._drain_failures = {
            (facts.pool.stack, facts.pool.epoch): failure
            for facts in all_facts
            if (failure := find_drain_failure(facts))
        }
        return list(filter(None, map(self._next_command, all_facts))) or self._record_time(all_facts)

    def _record_time(self, all_facts: list[PoolFacts]) -> list[Command]:
        """Record the cluster clock in the log whenever the age of the last job has doubled. The next leader only knows
        the time that is in the log, and has to tell whether a job is older than a copy."""
        logged_ms, clock_ms = self.leader.state.clock_ms(), self.term.clock_ms()
        for facts in all_facts:
            ended_ms = facts.survey.job_ended_ms
            if ended_ms is not None and clock_ms - logged_ms >= max(ROUND_S * 1_000, logged_ms - ended_ms):
                return [PassTime(term=self.term.number, clock_ms=clock_ms)]
        return []

    def _next_command(self, facts: PoolFacts) -> Command | None:
        pool, move = facts.pool, facts.survey.gathering
        if (decision := _decide(facts)) is not None:
            if decision.action:
                self.term.explain(decision.action, decision.reason, volume=(*pool.volumes, *pool.wanted, "")[0])
            step, term = decision.step, self.term.number
            if isinstance(step, HandoverStep):
                return DecideHandover(stack=pool.stack, revision=pool.revision, term=term, step=step)
            return DecidePool(stack=pool.stack, revision=pool.revision, term=term, step=step)
        if move is None or facts.finished_status(pool.source) is None:
            return None
        reason = f"the volumes of {pool.stack} are copied together"
        self.term.explain(f"move {move.name} to {move.node}", reason, volume=move.name, name=move.node)
        return move

    def move_status(self, pool: Pool, move: VolumeMove, volume: str) -> VolumeJobStatus:
        """Describe a round of a move. It has ended once the target has a snapshot that was taken after it began."""
        facts = self.collect_facts(pool)
        ends = [status for engine, status in facts.statuses.items() if engine in (move.source, move.target)]
        source = facts.statuses.get(move.source)
        # A source that lacks room can only send its data once the replicas have stopped.
        needs_stop = source is not None and source.lacks_room and move.phase != "finishing"
        is_excused = needs_stop or (source is not None and source.may_send_when_stopped)
        failing = [end for end in ends if end.problem and not (end is source and is_excused)]
        problem = next((end.problem for end in failing if end.revision == pool.revision), "")
        if move.target not in facts.survey.hosts:
            problem = f"{move.node} cannot hold copies; choose a host that is not a worker, and has a local engine"
        elif move.phase == "finishing" and any(move.target in status.lost for status in ends):
            problem = f"{facts.name_node(pool.source)} cannot reach {move.node}"
        has_ended = bool(problem) or facts.has_copy(move.target, pool.revision)
        # A long round is followed by another one before replicas stop.
        is_long = has_ended and not facts.has_copy(move.target, pool.revision, FRESH_MS)
        done_mib = max([status.used_mib for status in ends], default=0) // len(pool.volumes) if is_long else 0
        status = VolumeJobStatus(id=move.id, volume=volume, round=move.round, has_ended=has_ended, problem=problem)
        if needs_stop and facts.finished_status(move.target) is not None:
            return replace(status, has_ended=True)
        if has_ended or (target := facts.statuses.get(move.target)) is None:
            return replace(status, done_mib=done_mib)
        if volume != move.volumes[0]:  # One transfer contains all volumes.
            return replace(status, total_mib=0)
        return replace(status, done_mib=target.received_mib, total_mib=target.expected_mib)

    def jobs_for(self, node: str) -> Sequence[VolumeJob]:
        pools = self._list_pools()
        record = self.leader.state.node(node) if pools else None
        if record is None or record.engine:
            return ()
        orders = [self._write_order(pool, record.host_id) for pool in pools if record.host_id in pool.engines]
        return [VolumeJob(id=order.id, kind="pool", volume="", runtime="container", pool=order) for order in orders]

    def _write_order(self, pool: Pool, engine: str) -> PoolOrder:
        founder, places = self.leader.founder, self.leader.state.volume_table().places
        changing = pool.converting or (() if pool.failure else (*pool.entering, *pool.leaving))
        return PoolOrder(
            stack=pool.stack,
            id=pool.id,
            epoch=pool.epoch,
            revision=pool.revision,
            role=_role_of(pool, engine),
            source=pool.source or founder,
            targets=tuple([target.engine or founder for target in pool.targets]),
            heirs=tuple([target.engine or founder for target in pool.targets if target.heir_since]),
            volumes=pool.volumes,
            services=pool.services,
            entering=tuple([name for name in changing if name not in pool.volumes]),
            leaving=tuple([name for name in changing if name in pool.volumes]),
            may_convert=pool.is_unused,
            may_be_new=tuple([name for name in pool.converting if name not in places or not places[name].has_data]),
            is_suspended=pool.is_restoring or bool(pool.converting),
            handover=pool.handover,
            handed_over=sum(target.handed_over for target in pool.targets if target.engine == engine),
        )


def _lacks_successor(facts: PoolFacts) -> bool:
    return bool(facts.pool.services) and facts.has_source and not list_successors(facts)


def _decide(facts: PoolFacts) -> Decision | None:
    return decide_handover(facts) or decide_step(facts)


def _role_of(pool: Pool, engine: str) -> Literal["source", "target", "successor", "retired"]:
    if engine in pool.target_engines:
        return "successor" if engine == pool.successor else "target"
    return "source" if engine == pool.source else "retired"
