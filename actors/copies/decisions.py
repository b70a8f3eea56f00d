"""Decides the next step of a pool, and says why."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ..state.copies.survey import Survey
from ..state.values.copies import HandoverStep, Pool, PoolStep, Target
from .leases import PROMISE_MS
from .orders import PoolStatus, SnapshotId

FRESH_MS = 30_000
"""A copy of at most this age keeps up with its source."""
MAX_LAG_MS = 300_000
"""The longest period of writes that an automatic failover may lose. Beyond that, a user has to decide."""
REBOOT_MS = 90_000
"""How long a host is waited for if its server was stopped first, because it is probably being rebooted."""
REPLACE_MS = 300_000
"""How long a target may be of no use before another host gets a complete copy."""
_OLDEST = SnapshotId(0, 0, 0, 0)


class PoolFacts(NamedTuple):
    """Everything that the next step depends on. Hosts are given by their engines."""

    pool: Pool
    survey: Survey
    statuses: Mapping[str, PoolStatus]
    """The status of each host that has reported recently."""
    useless_ms: Mapping[str, int]
    """For how long `is_useful` has been false for each target."""
    keeps_majority: bool
    """Whether the cluster could decide anything without the source."""
    wall_ms: int
    unprotected_ms: int = 0
    """For how long no target has been ready for a failover, as far as this leader knows."""
    stalled_ms: int = 0
    """For how long the targets have received nothing during the current step of a handover."""
    drain_failure: str = ""
    """Why this leader has started the stack again during the current drain of a source that lacks room."""

    @property
    def has_source(self) -> bool:
        return self.is_reachable(self.pool.source)

    def is_reachable(self, engine: str | None) -> bool:
        return any(host.is_reachable for other, host in self.survey.hosts.items() if other == engine)

    def name_node(self, engine: str | None) -> str:
        return next((host.node for other, host in self.survey.hosts.items() if other == engine), "a former host")

    def finished_status(self, engine: str | None) -> PoolStatus | None:
        """Return the status of a host that has carried out its current order."""
        status = None if engine is None else self.statuses.get(engine)
        return status if status is not None and status.is_done and status.revision == self.pool.revision else None

    def has_copy(self, engine: str, revision: int = 0, max_age_ms: float = float("inf")) -> bool:
        """Check whether a target reports a copy from the present source, of this revision or a later one."""
        status = self.statuses.get(engine)
        if status is None or status.newest is None or status.newest.epoch != self.pool.epoch:
            return False
        return status.newest.revision >= revision and status.age_ms <= max_age_ms

    def find_obstacle(self, engine: str) -> str:
        """Say why the stack could not continue on a host."""
        host = self.survey.hosts.get(engine)
        return "its host cannot run containers" if host is None else host.obstacle

    def find_problem(self, engine: str) -> str:
        """Say what the source or this target reports about its syncs."""
        for other, status in self.statuses.items():
            if other in (self.pool.source, engine) and status.problem:
                return f"{self.name_node(other)} reports: {status.problem}"
        return ""

    def is_useful(self, engine: str) -> bool:
        status = self.statuses.get(engine)
        is_lost = any(engine in other.lost for other in self.statuses.values())
        return status is not None and not (status.problem or is_lost or self.find_obstacle(engine))


class Decision(NamedTuple):
    """The next step of a pool. For steps that users should know about, "Decided to ACTION: REASON" is recorded."""

    step: PoolStep | HandoverStep
    action: str = ""
    reason: str = ""


def decide_step(facts: PoolFacts) -> Decision | None:
    """Return the most urgent step of a pool."""
    return next(_list_steps(facts), None)


def _list_steps(facts: PoolFacts) -> Iterator[Decision]:
    pool = facts.pool
    best = facts.survey.best_source
    if pool.successor is not None:
        yield from _finish_takeover(facts, pool.successor)
    elif pool.handover is not None:
        pass  # See `handovers.py`.
    elif best is not None and best != pool.source:
        action = f"keep the volumes of {pool.stack} on {facts.name_node(best)}"
        yield Decision(PoolStep("place", best), action, "they are copied together")
    elif not facts.has_source:
        yield from _begin_takeover(facts)
    elif pool.source is not None and pool.source in facts.statuses:
        yield from _review_heirs(facts, facts.statuses[pool.source])
        yield from _convert_volumes(facts)
        if pool.volumes:
            yield from _review_targets(facts)
    yield from (Decision(PoolStep("forget", engine)) for engine in pool.retired if facts.finished_status(engine))


# -- failovers


def why_no_heirs(facts: PoolFacts) -> str:
    """Say why no automatic failover is allowed, however good the copies are."""
    if not facts.pool.services:
        return "no service uses its volumes"
    if facts.survey.uncovered:
        return f"its replicas also need {facts.survey.uncovered[0]}, which is not copied"
    if not facts.keeps_majority:
        return f"the cluster would have no majority without {facts.name_node(facts.pool.source)}"
    return ""


def why_no_takeover(facts: PoolFacts, target: Target) -> str:
    """Say why a target would not replace a source whose machine stays silent. This is the only definition of
    "protected": the failover, the status, the list of volumes and all previews follow it."""
    node = facts.name_node(target.engine)
    status = facts.statuses.get(target.engine)
    if status is None or not facts.is_reachable(target.engine):
        return f"{node} does not respond"
    if obstacle := why_no_heirs(facts) or facts.find_obstacle(target.engine):
        return obstacle
    if facts.pool.handover is not None or status.awaits_source:
        return f"{node} has not received a last copy from {facts.name_node(facts.pool.source)} after a planned stop"
    if not target.heir_since or not facts.has_copy(target.engine, target.heir_since):
        return f"the copy on {node} has not caught up"
    if status.age_ms - status.silent_ms > MAX_LAG_MS:
        return f"the copy on {node} may lack more than {MAX_LAG_MS // 60_000} minutes of writes"
    return "a volume is being restored" if facts.pool.is_restoring else ""


def list_successors(facts: PoolFacts) -> list[str]:
    """List the engines that are ready for an automatic failover, beginning with the one that has the newest data."""
    able = [target.engine for target in facts.pool.targets if not why_no_takeover(facts, target)]
    return sorted(able, key=lambda engine: facts.statuses[engine].newest or _OLDEST, reverse=True)


def _begin_takeover(facts: PoolFacts) -> Iterator[Decision]:
    heirs = list_successors(facts)
    silent_ms = min([facts.statuses[engine].silent_ms for engine in heirs], default=0)
    if silent_ms >= (REBOOT_MS if facts.survey.is_restart_announced else PROMISE_MS):
        yield Decision(PoolStep("seal", heirs[0]))


def _finish_takeover(facts: PoolFacts, successor: str) -> Iterator[Decision]:
    """Complete a failover once the last lease has expired, which means that the source has stopped. The successor
    renews no lease, even after a restart."""
    pool = facts.pool
    status = facts.finished_status(successor)
    node = facts.name_node(successor)
    source = facts.name_node(pool.source)
    cancel = PoolStep("unseal"), f"leave {pool.stack} on {source}"
    if facts.has_source and not pool.is_chosen:
        yield Decision(*cancel, "it answers again")
    elif not facts.is_reachable(successor):
        yield Decision(*cancel, f"{node} is down")
    elif pool.is_restoring:
        yield Decision(*cancel, "a volume is being restored")
    elif status is not None and status.newest is None:
        yield Decision(*cancel, f"{node} has lost its copy")
    elif status is not None and status.is_free:
        step = PoolStep("take-over", successor, data_ms=facts.wall_ms - status.age_ms, at_ms=facts.wall_ms)
        silence = f"{source} has not answered for {status.silent_ms // 1_000} s"
        action = f"continue {pool.stack} on {node} with its data of {status.age_ms // 1_000} s ago"
        yield Decision(step, action, "a user has chosen that copy" if pool.is_chosen else silence)


# -- while the source works


def _review_heirs(facts: PoolFacts, source: PoolStatus) -> Iterator[Decision]:
    for target in facts.pool.targets:
        engine = target.engine
        node = facts.name_node(target.engine)
        doubt = "it cannot be reached" if engine in source.lost else why_no_heirs(facts)
        doubt = f"{facts.name_node(facts.pool.source)} is shutting down" if source.is_shutting_down else doubt
        if target.heir_since and doubt:
            yield Decision(PoolStep("distrust", engine), f"keep {facts.pool.stack} from failing over to {node}", doubt)
        elif not target.heir_since and not doubt and facts.has_copy(engine, max_age_ms=MAX_LAG_MS):
            action = f"let {facts.pool.stack} fail over to {node} if needed"
            yield Decision(PoolStep("trust", engine), action, "it has a recent copy")
        elif not target.has_copy and facts.has_copy(engine):
            yield Decision(PoolStep("confirm", engine))


def _convert_volumes(facts: PoolFacts) -> Iterator[Decision]:
    pool = facts.pool
    status = facts.finished_status(facts.pool.source)
    if status is None or (pool.converting and not pool.is_unused):
        return
    inside = tuple([name for name in status.volumes if name in (*pool.volumes, *pool.converting)])
    if pool.converting or inside != pool.volumes:
        yield Decision(PoolStep("settle", volumes=inside, failure=status.failure))
    elif facts.survey.convertible:
        reason = f"{pool.stack} has copies" if pool.wanted else f"{pool.stack} no longer has copies"
        yield Decision(PoolStep("convert"), f"convert {', '.join(facts.survey.convertible)}", reason)


def _review_targets(facts: PoolFacts) -> Iterator[Decision]:
    """Decide which targets to add or retire. A copy is only given up while enough others are current. An absent host
    would delete it at an unknown time."""
    pool = facts.pool
    survey = facts.survey
    targets = pool.target_engines
    needed = pool.count - 1
    if survey.move_target is not None:
        if survey.move_target in survey.hosts and survey.move_target not in targets:
            yield Decision(PoolStep("add", survey.move_target))
        return
    counted = [engine for engine in targets if not _is_given_up(facts, engine)]
    for engine, host in sorted(survey.hosts.items(), key=lambda pair: bool(pair[1].obstacle)):
        is_free = host.is_reachable and not host.has_own_data and engine not in (pool.source, *targets)
        if is_free and len(targets if host.obstacle else counted) < needed:
            yield Decision(PoolStep("add", engine), f"copy {pool.stack} to {host.node}", "it has too few copies")
    current = [engine for engine in targets if facts.is_useful(engine) and facts.has_copy(engine, 0, FRESH_MS)]
    is_protected = why_no_heirs(facts) or set(current[:needed]) <= set(list_successors(facts))
    if 0 < needed <= len(current) and is_protected:
        for engine in targets:
            if engine in facts.statuses and engine not in current[:needed] and not _is_returning(facts, engine):
                action = f"delete the copy of {pool.stack} on {facts.name_node(engine)}"
                yield Decision(PoolStep("retire", engine), action, "enough other copies are current")


def _is_given_up(facts: PoolFacts, engine: str) -> bool:
    """Check whether a target needs a substitute. An unreachable source that a failover has just replaced is known to be
    gone, so it gets no grace period."""
    recent = [
        takeover.former_engine for takeover in facts.pool.takeovers if facts.wall_ms - takeover.at_ms < REPLACE_MS
    ]
    return facts.useless_ms.get(engine, 0) >= REPLACE_MS or (engine in recent and not facts.is_reachable(engine))


def _is_returning(facts: PoolFacts, engine: str) -> bool:
    """Check whether a target is a former source that is still catching up. Such a host needs its pool in any case, for
    the writes that the failover left behind. Just after booting, it may report a problem, or be unreachable from the
    source."""
    is_former = any(takeover.former_engine == engine for takeover in facts.pool.takeovers)
    is_settling = not facts.is_useful(engine) and facts.useless_ms[engine] < REPLACE_MS
    return is_former and (is_settling or not (facts.has_copy(engine) or facts.statuses[engine].problem))
