"""How well a stack with copies is protected, for everything that shows it to users."""

from collections.abc import Mapping
from typing import NamedTuple

from ..state.tables.volumes import VolumeTable
from ..state.values.copies import Pool, Takeover, Target, kept_suffix
from .decisions import FRESH_MS, PoolFacts, list_successors, why_no_takeover
from .orders import PoolStatus

MAX_AGE_MS = 60_000
"""The age above which a copy is a problem, even if nothing has failed. It is also a problem if no copy has been ready
for a failover for this long."""


class Copy(NamedTuple):
    """The copy on one target. `age_ms` is None without a copy, or if this leader has never heard from the target."""

    engine: str
    node: str
    exists: bool
    age_ms: int | None
    is_reachable: bool
    problem: str
    """Why the copy does not keep up with its source."""
    no_takeover: str
    """Why the copy is not ready for an automatic failover."""


class PoolCondition(NamedTuple):
    """A pool with its copies."""

    facts: PoolFacts
    copies: tuple[Copy, ...]

    @property
    def pool(self) -> Pool:
        return self.facts.pool

    @property
    def source_node(self) -> str:
        return self.facts.name_node(self.pool.source)

    @property
    def source_status(self) -> PoolStatus | None:
        return None if self.pool.source is None else self.facts.statuses.get(self.pool.source)

    @property
    def usable_copies(self) -> list[Copy]:
        """The copies with which a user could continue now, newest first."""
        usable = [copy for copy in self.copies if copy.exists and copy.is_reachable]
        return sorted(usable, key=lambda copy: (copy.age_ms is None, copy.age_ms))

    @property
    def heirs(self) -> list[Copy]:
        """The copies that are ready for an automatic failover, in the order in which they would be chosen."""
        return [copy for engine in list_successors(self.facts) for copy in self.copies if copy.engine == engine]


def assess_pool(facts: PoolFacts, last_statuses: Mapping[str, PoolStatus | None]) -> PoolCondition:
    """Assess a pool. `last_statuses` has the last report of each target, however old it is."""
    return PoolCondition(facts, tuple([_assess_copy(facts, to, last_statuses[to.engine]) for to in facts.pool.targets]))


def _assess_copy(facts: PoolFacts, target: Target, last: PoolStatus | None) -> Copy:
    age_ms = last.age_ms if last and last.newest and last.newest.pool == facts.pool.id else None
    is_reachable = facts.is_reachable(target.engine)
    return Copy(
        engine=target.engine,
        node=facts.name_node(target.engine),
        exists=target.has_copy and (age_ms is not None or last is None or not last.epoch),
        age_ms=age_ms,
        is_reachable=is_reachable,
        problem=_explain_lag(facts, target.engine, age_ms, is_reachable=is_reachable),
        no_takeover=why_no_takeover(facts, target),
    )


def _explain_lag(facts: PoolFacts, engine: str, age_ms: int | None, *, is_reachable: bool) -> str:
    """Say why a copy is behind. A single failed round or a restart is no reason to worry."""
    pool = facts.pool
    node = facts.name_node(engine)
    source = facts.name_node(facts.pool.source)
    if (age_ms is not None and age_ms <= FRESH_MS) or pool.converting or pool.is_restoring:
        return ""
    if problem := facts.find_problem(engine):
        return problem
    if is_reachable and (facts.useless_ms[engine] if age_ms is None else age_ms) <= MAX_AGE_MS:
        return ""
    if engine not in facts.statuses:
        return f"{node} does not respond"
    if pool.source is None or pool.source not in facts.statuses:
        return f"{source} does not respond"
    if engine in facts.statuses[pool.source].lost:
        return f"{source} cannot reach {node}"
    return "" if age_ms is None else "the latest changes are still being sent"


def list_kept_volumes(volumes: VolumeTable, facts: PoolFacts, takeover: Takeover) -> list[str]:
    """List the volumes that hold the writes which a failover left behind. If the former source is still away, it has
    not set them aside yet, so return the names that they will get."""
    suffix = kept_suffix(takeover.former_epoch)
    there = volumes.found.get(takeover.former_engine, ())
    if kept := sorted([name for name in there if name.endswith(suffix)]):
        return kept
    return [name + suffix for name in facts.pool.volumes] if is_former_source_away(volumes, facts, takeover) else []


def is_former_source_away(volumes: VolumeTable, facts: PoolFacts, takeover: Takeover) -> bool:
    """Check whether the host that a failover replaced still has to set its data aside. After it has done so, somebody
    may create unrelated volumes with the same names there."""
    pool = facts.pool
    former = takeover.former_engine
    suffix = kept_suffix(takeover.former_epoch)
    is_back = facts.has_copy(former) or (facts.is_reachable(former) and former not in pool.engines)
    if is_back or any(name.endswith(suffix) for name in volumes.found.get(former, ())):
        return False
    has_returned = takeover.has_returned or former == pool.source
    return not has_returned and any(former in volumes.copies(name) for name in pool.volumes)
