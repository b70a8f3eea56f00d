"""The leader's part of the answer to "is all well?": what it knows from the state of the cluster."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from math import ceil
from typing import Any

from ...copies.condition import PoolCondition
from ...messages import ARCHIVER, Question
from ...problems.copies import copy_problems, explain_waiting, list_recovering
from ...problems.headline import Activity
from ...problems.kinds import by_severity
from ...problems.networking.open_domains import open_domain_problems
from ...problems.networking.unmovable_services import unmovable_problems
from ...problems.nodes import node_problems, silence_problems
from ...problems.services import service_problems, still_simulated
from ...problems.tokens import token_problems
from ...problems.volumes import dropped_volume_problems, move_problems
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.specs.volumes import is_anonymous, slot_with
from ..cluster_backups import cluster_backup_problems
from ..volumes.backup_views import backup_problems, list_first_backups
from .conditions import host_problems
from .copies import pool_conditions
from .kinds import QuestionKind, Source, Value
from .notifying import receiver_problems
from .standbys import database_problems

MAX_PROBLEMS = 100


def assess_health(
    state: ClusterState,
    now_ms: int,
    without_engine: Collection[str],
    wall_ms: int | None = None,
    silent: Mapping[str, float] | None = None,
    stuck: Mapping[str, str] | None = None,
    of_controllers: Iterable[ProblemView] = (),
    pools: Sequence[PoolCondition] = (),
) -> dict[str, Any]:
    """Return the worst `problems`, the `count` of all problems, and the cluster's `activity`.

    `wall_ms` is the time of day, if this node leads. `silent` maps the nodes that are in their grace period to its
    length. `stuck` says, by volume, what keeps backup jobs from ending. `of_controllers` are the problems of hosts, and
    of databases with standbys.
    """
    activity = _summarize_activity(state)
    problems = [
        *node_problems(state, without_engine, activity),
        *(silence_problems(state, tuple(silent), ceil(min(silent.values()))) if silent else ()),
        *explain_waiting(service_problems(state, now_ms), pools),
        *copy_problems(state, pools),
        *of_controllers,
        *move_problems(state.volume_table().moving.moves.values()),
        *(() if wall_ms is None else backup_problems(state, wall_ms, stuck or {})),
        *(() if wall_ms is None else dropped_volume_problems(state, wall_ms)),
        *open_domain_problems(state.services()),
        *receiver_problems(state),
        *(() if wall_ms is None else token_problems(state.access.tokens(), wall_ms)),
        *(still_simulated(state.services()) if state.node_table().has_real else ()),
    ]
    if state.networking_table() and state.node_table().spans_hosts:
        problems += unmovable_problems((record.name, record.spec) for record in state.services())
    return {"problems": by_severity(problems)[:MAX_PROBLEMS], "count": len(problems), "activity": activity}


def _summarize_activity(state: ClusterState) -> Activity:
    """Collect the numbers and names for sentences about a cluster that is well."""
    services = state.services()
    running = sum(state.running_count(record.name) for record in services)
    return {
        "services": len(services),
        "running": running,
        "pending": sum(record.pending for record in services),
        "starting": sum(record.placed for record in services) - running,
        "updating": [record.name for record in services if record.has_active_update],
        "nodes": len(state.nodes()),
        "is_simulated": not state.node_table().has_real,
        "closed": [node.name for node in state.nodes() if node.availability != "active"],
        "suspended": [record.name for record in services if record.spec.is_cron and not record.spec.replicas],
        "domains": _count_served_domains(state),
        "volumes": _count_volumes_with_backups(state),
    }


def _count_served_domains(state: ClusterState) -> tuple[int, int]:
    """Count the served domains, and all domains. A domain with several paths is served if all of them are."""
    served: dict[str, bool] = {}
    for site in state.domains.sites():
        has_target = bool(site.settings and site.settings.redirect) or state.running_count(site.service) > 0
        served[site.domain] = served.get(site.domain, True) and has_target
    return sum(served.values()), len(served)


def _count_volumes_with_backups(state: ClusterState) -> tuple[int, int]:
    used = [name for name, users in state.volumes.users(state.volume_table().known_volumes()).items() if users]
    records, configured = state.volumes.backups(), {volume.volume for volume in state.volumes.backed_up()}
    newest = {name: records[name].newest for name in used if name in configured and name in records}
    saved = {name for name, backup in newest.items() if backup is not None and not (backup.lacks or backup.is_cut)}
    enclosed = [service for service, around in state.volumes.enclosed_services().items() if saved.issuperset(around)]
    nested = [name for name in used if is_anonymous(name) and slot_with(name)[0] in enclosed]
    return len(saved) + len(nested), len(used)


def _describe_health(source: Source, _: Question) -> Value:
    loop = source.loop
    if loop is None:
        return assess_health(source.state, source.now_ms, ())
    nodes = loop.controllers.nodes
    broken = [node.name for node in source.state.node_table().unwell if node.health == "broken"]
    silent = {name: limit_s for name, limit_s in nodes.silent.items() if name not in broken}
    without_engine = tuple(nodes.without_engine)
    stuck = loop.controllers.backups.stuck_jobs()
    others = [*host_problems(loop), *database_problems(source.state, loop)]
    if source.cluster == "0" and loop.term.leader.context.is_alive(ARCHIVER):
        others += cluster_backup_problems(source.state, loop.term.wall_ms())
    wall_ms, pools = loop.term.wall_ms(), pool_conditions(source.state, loop)
    health = assess_health(source.state, source.now_ms, without_engine, wall_ms, silent, stuck, others, pools)
    health["activity"]["spreading"] = loop.controllers.spreader.in_progress(source.state)
    if first_backups := list_first_backups(source.state, wall_ms):
        health["activity"]["first_backups"] = first_backups
    if recovering := list_recovering(source.state, pools, source.now_ms):
        health["activity"]["recovering"] = recovering
    return health


HEALTH = QuestionKind("health", _describe_health)
