"""Finds what keeps a stack with copies from surviving the loss of its host, and says what follows such a loss."""

from collections.abc import Iterable, Iterator, Sequence
from shlex import quote

from ..copies.condition import MAX_AGE_MS, Copy, PoolCondition, is_former_source_away, list_kept_volumes
from ..copies.decisions import REBOOT_MS
from ..copies.leases import LOST_MS, PROMISE_MS
from ..responses import ProblemView
from ..state.machine import ClusterState
from ..state.specs.service import is_temporary
from ..state.specs.volumes import is_anonymous
from ..state.tables.volumes import VolumeTable
from ..state.values.copies import Takeover, is_kept_volume, kept_suffix
from .kinds import problem
from .lasting import NOTIFIED_S
from .words import counted, sentence, some, span

MIN_TAKEOVER_S, MAX_TAKEOVER_S = NOTIFIED_S, 86_400
"""For how long a failover is reported."""
RECOVERY_MS = 25_000
"""A little longer than a port without clients remembers a failure."""
_WITHOUT_DATA = ("volume-away", "volume-left", "volume-lost")


def copy_problems(state: ClusterState, conditions: Sequence[PoolCondition]) -> Iterator[ProblemView]:
    """Find the problems of all stacks with copies."""
    volumes = state.volume_table()
    for condition in conditions:
        pool = condition.pool
        yield from filter(
            None, [_describe_takeover(volumes, condition, takeover) for takeover in reversed(pool.takeovers)]
        )
        yield from filter(None, [conversion_problem(volumes, condition)])
        if pool.volumes and pool.wanted and condition.facts.has_source:
            yield from filter(None, [next(_list_weaknesses(volumes, condition), None)])
        elif pool.wanted and not pool.volumes and not conversion_problem(volumes, condition):
            yield problem("first-copy", stack=pool.stack, volume=pool.wanted[0])
        for engine, status in condition.facts.statuses.items():
            if status.shortage:
                node = condition.facts.name_node(engine)
                yield problem("pool-full", stack=status.stack, node=node, reason=sentence(status.shortage))
    yield from _find_uncovered(state)
    yield from _find_kept_copies(volumes)


def conversion_problem(volumes: VolumeTable, condition: PoolCondition) -> ProblemView | None:
    """Say why volumes cannot enter or leave a pool."""
    pool = condition.pool
    changing = *pool.entering, *pool.leaving
    why = _explain_conversion(volumes, condition) if changing else ""
    if not why:
        return None
    kind = "pool-not-entered" if pool.entering else "pool-not-left"
    found = problem(kind, stack=pool.stack, volumes=some(changing, "volume"), reason=why)
    is_waited_for = any(name in volumes.moving.held for name in changing)
    return found | {"severity": "error", "stops": "service"} if is_waited_for else found


def _explain_conversion(volumes: VolumeTable, condition: PoolCondition) -> str:
    pool, survey, node, status = condition.pool, condition.facts.survey, condition.source_node, condition.source_status
    if pool.failure:
        return f"{sentence(f'{node} reports: {pool.failure}')} Correct that, and deploy the stack again."
    if not survey.hosts:
        return "No host can have a pool: that needs a local container engine, on a host that is not a worker."
    if status is not None and status.problem:
        return f"{sentence(f'{node} reports: {status.problem}')} Raftyard will try again."
    together = f"All of them have to be on {node}"
    for name in pool.entering:
        move = volumes.moving.move_of(name)
        if move is not None and move.problem and volumes.engines_with(name) != (pool.source,):
            advice = f"To try again, run `raftyard volume move {quote(name)} {quote(node)}`."
            return f"{together}. {sentence(move.problem)} {advice}"
    is_moving = any(volumes.moving.under_way())
    return f"{together}. {sentence(survey.scattered)}" if survey.scattered and not is_moving else ""


def _list_weaknesses(volumes: VolumeTable, condition: PoolCondition) -> Iterator[ProblemView]:
    """Yield the problems with the copies of a stack whose source responds. The first problem explains the others."""
    pool, facts, status = condition.pool, condition.facts, condition.source_status
    stack, volume, needed = pool.stack, pool.volumes[0], pool.count - 1
    if status is not None and status.problem and status.epoch != pool.epoch:
        reason = " ".join([sentence(status.problem), *[_offer_copy(volume, to) for to in condition.usable_copies[:1]]])
        yield problem("pool-closed", stack=stack, volume=volume, node=condition.source_node, reason=reason)
    current = [copy for copy in condition.copies if copy.exists and not copy.problem]
    behind = [copy for copy in condition.copies if copy not in current] if len(current) < needed else []
    for copy in [copy for copy in behind if copy.problem]:
        state = "out of date" if copy.exists else "missing"
        state = state if copy.age_ms is None else f"{span(copy.age_ms / 1_000)} old"
        reason = sentence(copy.problem) + ("" if condition.heirs else " No copy is ready for failover.")
        yield problem("copy-behind", stack=stack, volume=volume, node=copy.node, state=state, reason=reason)
    others = [host for engine, host in facts.survey.hosts.items() if engine not in (pool.source, *pool.target_engines)]
    unfit = [host for host in others if host.has_own_data or not host.is_reachable]
    if (possible := len(pool.targets) + len(others) - len(unfit)) < needed:
        hosts, reason = counted(possible + 1, "host"), " ".join([sentence(host.obstacle) for host in unfit[:3]])
        yield problem("too-few-copies", stack=stack, count=pool.count, hosts=hosts, reason=reason)
    if current and pool.services and not condition.heirs:
        yield _explain_no_takeover(volumes, condition, current)
    if len(current) < needed:
        yield problem("first-copy", stack=stack, volume=volume)


def _explain_no_takeover(volumes: VolumeTable, condition: PoolCondition, current: list[Copy]) -> ProblemView:
    """Explain why a stack would not fail over. This is only a notice during planned work, and during the first minute
    if it may pass by itself."""
    facts, pool, nodes = condition.facts, condition.pool, volumes.nodes
    engines = [copy.engine for copy in current]
    is_closed = not nodes.count(nodes.using(*engines) & nodes.open)
    is_planned = pool.is_restoring or pool.entering or pool.handover is not None or is_closed
    has_old_data = any(
        engine in engines
        for name in pool.volumes
        for engine in (*volumes.copies(name), *volumes.moving.engines_with_leftovers(name))
    )
    will_last = facts.survey.uncovered or (all(map(facts.find_obstacle, engines)) and not has_old_data)
    is_notice = is_planned or (not will_last and facts.unprotected_ms <= MAX_AGE_MS)
    reason = sentence(current[0].no_takeover)
    found = problem("no-takeover", stack=pool.stack, node=condition.source_node, reason=reason)
    return found | {"severity": "notice"} if is_notice else found


def _find_uncovered(state: ClusterState) -> Iterator[ProblemView]:
    """Find the services of stacks with copies that keep data outside of the pool."""
    services, volumes = state.service_table(), state.volume_table()
    for stack in dict.fromkeys([service.stack for service in services.with_copies()]):
        wanted = volumes.pools[stack].wanted if stack in volumes.pools else ()
        for service in services.of_stack(stack):
            spec, outside = service.spec, [name for name in service.volumes if name not in wanted]
            if spec.standbys or is_temporary(spec) or not service.replicas:
                continue
            if spec.copies == 1 and not all(map(is_anonymous, outside)):
                reason = "It was last deployed without copies. Deploy the whole stack, with all profiles in use."
            elif any(map(is_anonymous, outside)) and (not spec.is_job or len(outside) < len(service.volumes)):
                reason = (
                    f"Its image declares a volume; `docker image inspect {quote(spec.image)}` shows the path. "
                    "Mount a named "
                    "volume there, which starts empty: save what you need with `raftyard cp` first."
                )
            else:
                continue
            yield problem("not-copied", service=service.name, reason=reason)


def _describe_takeover(volumes: VolumeTable, condition: PoolCondition, takeover: Takeover) -> ProblemView | None:
    pool, facts, former = condition.pool, condition.facts, takeover.former_node
    kept = list_kept_volumes(volumes, facts, takeover)
    if not pool.volumes or (facts.wall_ms - takeover.at_ms) / 1_000 > (MAX_TAKEOVER_S if kept else MIN_TAKEOVER_S):
        return None
    reason = "Save what you need from them, then delete each with `raftyard volume remove NAME --accept-loss`."
    if is_former_source_away(volumes, facts, takeover):
        never = f"If it never returns, give them up with `raftyard host remove {quote(former)}`, and add another host."
        reason = f"These volumes appear once {former} returns. {reason} {never}"
    minutes, seconds = divmod(takeover.data_ms // 1_000, 60)
    listed = some(kept) if len(kept) <= 3 else f"{kept[0]} and {len(kept) - 1} more volumes"
    jobs = f", so {some(takeover.jobs, 'job')} had to run again" if takeover.jobs else ""
    is_there = takeover == pool.takeover and facts.has_source and condition.source_node == takeover.node
    return problem(
        "taken-over",
        stack=pool.stack,
        continues="continues" if is_there else "continued",
        node=takeover.node,
        epoch=takeover.former_epoch,
        time=f"{minutes // 60 % 24:02}:{minutes % 60:02}:{seconds:02} UTC",
        later=jobs + (f"; later writes are only on {former}, in {listed}" if kept else ""),
        reason=reason if kept else f"It was on {former} before.",
    )


def _find_kept_copies(volumes: VolumeTable) -> Iterator[ProblemView]:
    """Find the replaced data that no recent failover explains, such as a copy after a restore on another host."""
    explained = tuple(
        [kept_suffix(takeover.former_epoch) for pool in volumes.pools.values() for takeover in pool.takeovers]
    )
    for engine, names in sorted(volumes.found.items()):
        kept = [name for name in names if is_kept_volume(name) and not name.endswith(explained)]
        if not kept:
            continue
        for node in volumes.nodes.with_engine(engine)[:1]:
            yield problem("data-kept", node=node.name, volumes=some(kept, "volume"))


def list_recovering(state: ClusterState, conditions: Sequence[PoolCondition], now_ms: int) -> list[str]:
    """List the services of stacks that have only just started again after a failover. `now_ms` is on the cluster clock.
    Any failed requests that their ports remember date from before that start."""
    found: list[str] = []
    for pool, facts in [(condition.pool, condition.facts) for condition in conditions]:
        if pool.takeover is not None and facts.wall_ms - pool.takeover.at_ms < MIN_TAKEOVER_S * 1_000:
            names = [service.name for service in state.service_table().of_stack(pool.stack)]
            started_ms = max([state.desired_tasks(name).last_change_ms(0) for name in names], default=0)
            found += names if now_ms - started_ms < RECOVERY_MS else []
    return found


def explain_waiting(problems: Iterable[ProblemView], conditions: Sequence[PoolCondition]) -> Iterator[ProblemView]:
    """Replace the advice for services whose data is away, if a copy of it is within reach."""
    lost = [condition for condition in conditions if not condition.facts.has_source and condition.usable_copies]
    by_service = {service: condition for condition in lost for service in condition.pool.services}
    for found in problems:
        condition = by_service.get(found["service"]) if found["kind"] in _WITHOUT_DATA else None
        if condition is None:
            yield found
        else:
            better = _describe_lost_source(found["service"], tuple(found.get("nodes", ())), condition)
            yield better | {"stops": found["stops"]} if "stops" in found else better


def _describe_lost_source(service: str, nodes: tuple[str, ...], condition: PoolCondition) -> ProblemView:
    facts, source, volume = condition.facts, condition.source_node, condition.pool.volumes[0]
    copy = (condition.heirs or condition.usable_copies)[0]
    status, why = facts.statuses.get(copy.engine), copy.no_takeover
    if not why and status is not None and status.silent_ms < LOST_MS:
        why = f"the host of {source} still answers connections, so replicas may be running there"
    if not why:
        wait_s = (REBOOT_MS if facts.survey.is_restart_announced else PROMISE_MS) // 1_000
        return problem("takeover-pending", service=service, nodes=nodes, source=source, node=copy.node, wait_s=wait_s)
    reason = f"{sentence(why)} The service continues as soon as its host is back. {_offer_copy(volume, copy)}"
    return problem("takeover-blocked", service=service, nodes=nodes, source=source, volume=volume, reason=reason)


def _offer_copy(volume: str, copy: Copy) -> str:
    data = "a copy" if copy.age_ms is None else f"the data from {span(copy.age_ms / 1_000)} ago"
    command = f"raftyard volume use {quote(volume)} {quote(copy.node)} --accept-loss"
    return f"To continue with {data} instead, make sure that its replicas no longer run there, and run `{command}`."
