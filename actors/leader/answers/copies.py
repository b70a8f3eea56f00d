"""What the leader adds to its answers about stacks with copies."""

from ...copies.condition import PoolCondition, assess_pool
from ...copies.handovers import why_drain_waits
from ...problems.copies import conversion_problem
from ...responses import PoolCopy, PoolView
from ...rollouts.facts import Conversion
from ...state.machine import ClusterState
from ...state.values.copies import Pool
from ...state.values.records import ServiceRecord
from ..loop import ControlLoop

RETRY_S = 15.0
"""How long a conversion's problem may last before the rollout fails. A host repeats a failed step in its next round, so
its report may be this old."""


def pool_conditions(state: ClusterState, loop: ControlLoop | None) -> list[PoolCondition]:
    """Assess all pools. Only the leader can do that, so the result is empty without its `loop`."""
    return [] if loop is None else [_assess(loop, pool) for pool in state.volume_table().pools.values()]


def _assess(loop: ControlLoop, pool: Pool) -> PoolCondition:
    copies = loop.controllers.copies
    last_statuses = {engine: copies.last_status(pool, engine) for engine in pool.target_engines}
    return assess_pool(copies.collect_facts(pool), last_statuses)


def pool_views(state: ClusterState, loop: ControlLoop | None) -> dict[str, PoolView]:
    """Describe the pools that have volumes, or should have, by stack."""
    conditions = [
        condition for condition in pool_conditions(state, loop) if condition.pool.volumes or condition.pool.wanted
    ]
    return {condition.pool.stack: _pool_view(condition) for condition in conditions}


def _pool_view(condition: PoolCondition) -> PoolView:
    copies = [
        PoolCopy(
            node=copy.node,
            exists=copy.exists,
            age_s=None if copy.age_ms is None else copy.age_ms / 1_000,
            is_reachable=copy.is_reachable,
            takes_over=copy in condition.heirs,
            problem=copy.problem,
        )
        for copy in condition.copies
    ]
    return {"stack": condition.pool.stack, "copies": copies}


def describe_conversion(state: ClusterState, loop: ControlLoop | None, service: ServiceRecord) -> Conversion | None:
    """Say what a rollout waits for while volumes of a service still have to enter or leave the pool of its stack."""
    volumes = state.volume_table()
    pool, mounted = volumes.pools.get(service.stack), state.service_table().all[service.number].volumes
    changing = [] if pool is None else [name for name in mounted if name in (*pool.entering, *pool.leaving)]
    if pool is None or not changing:
        return None
    name, move = changing[0], volumes.moving.move_of(changing[0])
    progress = f"preparing {name} for copies" if name in pool.entering else f"making {name} an ordinary volume"
    conversion = Conversion(progress=progress if move is None or move.problem else f"moving {name} to {move.node}")
    if loop is not None and (problem := conversion_problem(volumes, _assess(loop, pool))):
        conversion["problem"] = problem | {"fails_after_s": 0.0 if pool.failure else RETRY_S}
    return conversion


def list_drained_copies(state: ClusterState, loop: ControlLoop | None, node: str) -> dict[str, str]:
    """Map each service with copies on a drained node to the reason why it stays there. The reason is empty if the
    service will be handed over."""
    nodes = state.node_table()
    engine = nodes.engine_of(nodes.known(node).number)
    at_node = [condition.facts for condition in pool_conditions(state, loop) if condition.pool.source == engine]
    drained = [facts for facts in at_node if facts.survey.is_drained]
    return {service: why_drain_waits(facts) for facts in drained for service in facts.pool.services}


def count_staying_replicas(state: ClusterState, loop: ControlLoop | None, node: str) -> dict[str, int]:
    """Count the replicas that stay with their data on a drained node, by service."""
    staying = state.volumes.staying_on(node)
    copied = list_drained_copies(state, loop, node) if staying else {}
    return {service: count for service, count in staying.items() if copied.get(service) != ""}
