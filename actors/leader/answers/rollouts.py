"""The leader's facts about changed services, from which the front door decides whether the change has succeeded."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from itertools import pairwise
from typing import NotRequired, TypedDict, cast

from msgspec.structs import replace

from ...causes.delays import DataAway, Restarting, SlowStart, UpdateWaitsForJobs, WaitsForServices
from ...errors import command_line
from ...messages import Question
from ...problems.replicas.held_services import describe_halt, describe_ignored_halt
from ...responses import ChangedService, ServiceDetail
from ...rollouts.facts import Delays, Fate, RolloutFacts, Versions
from ...rollouts.guards import guard_digests
from ...rollouts.request_failures import is_judged
from ...state.releases.departures import list_heirs
from ...state.services.running_jobs import runs_once
from ...state.services.starts.evidence import has_failed_first_start
from ...state.services.updates import monitored_ms
from ...state.specs.databases.files import is_database_server
from ...state.specs.domains import sites_of
from ...state.specs.service import ServiceSpec, has_docker_networks, is_same_template, is_temporary
from ...state.tables.pre_start import steps_of
from ...state.tables.services import Service, list_with_dependencies
from ...state.tables.versions import earlier_specs, previous_template
from ...state.values import releases
from ...state.values.records import ServiceRecord
from ...state.values.task_states import TaskState
from ...state.volumes.problems import Away
from .copies import describe_conversion
from .kinds import QuestionKind, Source
from .release_backups import add_backup_facts
from .removals import add_departures, count_ending
from .services import add_ages, add_progress, delay_of_update, summarize_service

WITHOUT_ROLLBACK = "without-rollback"
"""Passed as the `name` of a question about a rollout to skip planning its rollback, which is only needed after a
failure."""
_DATABASE_RECOVERY_MS = 4_000
"""Together with the usual `monitor` time, enough for the errors of a database's restart to leave the judged window."""


class SiteInFront(TypedDict):
    """An unchanged site by whose visitors the update of one of its dependencies is judged."""

    name: str
    version: tuple[int, int]
    """As proxies know it."""
    running_s: float
    """For how long all replicas of its dependencies have been new and running. 0 while some are being replaced."""
    has_docker_port: bool
    has_docker_networks: bool


class Release(TypedDict):
    """An update from the template `old` to `new`, which began `age_s` ago. Other times are on the cluster clock.

    `number` is the service number that its replicas carry. A service inherits that number if it returns after its
    removal.
    """

    service: str
    number: int
    new: int
    old: int
    age_s: float
    now_ms: int
    held_until_ms: int
    has_check: NotRequired[bool]
    awaits_canary: NotRequired[bool]
    awaits_database: NotRequired[bool]
    """Whether a database of its stack is being replaced, or was until a moment ago."""
    predecessor: NotRequired[tuple[str, int]]
    """For a renamed service, the name and number of the leaving service. `old` is then that service's template."""
    site: NotRequired[SiteInFront]


def encode_changes(services: Iterable[ChangedService]) -> tuple[str, ...]:
    """Return the `names` of the question about these services."""
    return tuple([f"{service['version']} {service.get('log_index', 0)} {service['name']}" for service in services])


def _describe_rollout(source: Source, question: Question) -> dict[str, RolloutFacts | None]:
    parts = [text.split(" ", 2) for text in question.names]
    changes = {name: (int(version), int(log_index)) for version, log_index, name in parts}
    is_single = len(changes) == 1
    for step in _list_changed_steps(source, changes):
        changes.setdefault(step.name, (step.version, step.updated_index))

    @cache
    def list_undoable(stack: str, log_index: int) -> list[str]:
        if question.name == WITHOUT_ROLLBACK:
            return []
        # Several services only change together in a deployment, which restarts may have followed.
        return source.state.list_undoable(stack, log_index if is_single else 0)

    services = {name: _gather_facts(source, name, *change, list_undoable) for name, change in changes.items()}
    for name, facts in services.items():
        if facts is not None and (release := _find_release(source, name, changes[name][1])) is not None:
            stack = facts["service"]["stack"]
            facts["release"] = {"number": release.number, "changes": source.state.describe_changes(stack)}
            break
    add_departures(source, services)
    add_backup_facts(source, services, changes, with_undoing=question.name != WITHOUT_ROLLBACK)
    return services


def _list_changed_steps(source: Source, changes: dict[str, tuple[int, int]]) -> list[Service]:
    """List the `pre_start` steps that have changed with these services. A service's rollback names only the service."""
    table = source.state.service_table()
    steps = []
    for name, (_, log_index) in changes.items():
        service = table.find(name)
        if service is not None and log_index:
            steps += [step for step in steps_of(service, table) if step.updated_index >= log_index]
    return steps


def _find_release(source: Source, service: str, log_index: int) -> releases.Release | None:
    """Return the newest release of a service's stack, if the entry at `log_index` created it. An index of 0 stands for
    the last change."""
    stack = source.state.service_table().known(service).stack
    release = source.state.newest_release(stack) if stack else None
    return release if release is not None and log_index in (0, release.origin.index) else None


def _gather_facts(
    source: Source, name: str, version: int, log_index: int, list_undoable: Callable[[str, int], list[str]]
) -> RolloutFacts | None:
    state, now_ms = source.state, source.now_ms
    record = state.service(name)
    if record is None:
        return None
    view = cast(ServiceDetail, summarize_service(state, record, source.cluster, now_ms, source.loop))
    add_progress(view, record, source, max_history=1)
    add_ages((view,), record, source.loop)
    replicas = state.desired_tasks(name)
    has_crashed = any(past.version == record.template for past in state.history(name, 1))
    stable_since_ms = now_ms
    if running := replicas.running():
        stable_since_ms = running.last_change_ms(0) if has_crashed else running.first_change_ms()
    members = state.task_page(name, 0, 100)[1] if record.spec.standbys else ()
    facts: RolloutFacts = {
        "service": dict(view),
        "fate": _find_fate(record, version, log_index),
        "began_update": record.template >= version and log_index <= record.updated_index,
        "age_s": view.get("version_age_s", 0.0) if log_index in (0, record.updated_index) else 0.0,
        "pulling": len(replicas.in_state(TaskState.PREPARING)),
        "stable_s": max(0, now_ms - stable_since_ms) / 1_000,
        "has_crashed": has_crashed,
        "member_ages_s": [(task.id, (now_ms - task.updated_ms) / 1_000) for task in members],
        "delays": _describe_delays(view, record, source),
    }
    release = _find_release(source, name, log_index)
    facts["is_changed"] = record.updated_index >= (log_index if release is None else release.origin.index)
    if release is not None and release.origin.at_ms and source.loop is not None and record.updated_index < log_index:
        # The release may have retried it, and that attempt can fail before anybody asks.
        facts["age_s"] = max(0, source.loop.term.wall_ms() - release.origin.at_ms) / 1_000
    if record.update is not None:
        facts["update_age_s"] = (now_ms - record.update.started_ms) / 1_000
    undoable = list_undoable(record.stack, log_index)
    is_current_new = facts["fate"] == "current" and (name in undoable or record.updated_index == log_index)
    facts["versions"] = _list_versions(source, record, version, is_current_new=is_current_new)
    if undoable:
        facts["stack_rollback"] = command_line("rollback", "-p", record.stack, cluster=source.cluster)
    if record.spec.depends_on or state.service_table().known(name).awaits_backup:
        _add_waits(facts, source, record)
    if has_crashed and _has_newer_dependency(source, name):
        facts["has_newer_dependency"] = True
    if record.spec.is_job and state.has_outdated_runs(name):
        facts["ending_command"] = command_line("service", "restart", name, cluster=source.cluster)
    elif record.spec.is_job and state.is_awaited_run(name):
        facts["ending_command"] = command_line("stop", name, cluster=source.cluster)
    if record.update is not None and record.replacement.has_canary:
        facts["stopping"] = state.count_replaced_ending(record)
    if left_ms := _time_to_completion_ms(source, record):
        facts["monitor_left_s"] = left_ms / 1_000
    if record.has_failed_in_rollback:
        facts["has_failed_in_rollback"] = True
    if record.is_stopped:
        facts["ending"] = count_ending(state, [record.number])
    if conversion := describe_conversion(state, source.loop, record):
        facts["conversion"] = conversion
    if guards := guard_digests(sites_of([(name, record.spec)])).get(name):
        facts["guards"] = guards
    if source.loop is not None and (lack := source.loop.controllers.update_room.find_lack(record)):
        facts["memory_lack"] = str(lack)
    if record.spec.ports:
        service = state.service_table().known(name)
        before = previous_template(service)
        facts["compared"] = [(service.data_number, service.template), (service.data_number, before)]
    _add_evidence(facts, source, record, log_index)
    if record.spec.domains:
        nodes = state.node_table()
        facts["engine_hosts"] = sorted({node.host_id for node in nodes.among(nodes.is_present & nodes.is_real)})
    return facts


def _add_waits(facts: RolloutFacts, source: Source, record: ServiceRecord) -> None:
    """Add whether a service waits for others, and which of them cannot move."""
    state, name = source.state, record.name
    if ignored := state.list_ignored_halts(name):
        facts["ignored"] = [describe_ignored_halt(name, halt) for halt in ignored]
    if not (state.is_held(name) or (record.pending and state.waits_to_start(name))):
        return
    facts["is_held"] = True
    halt = None if record.is_stopped or not record.spec.replicas else state.find_halt(name)
    if halt is None:
        return
    facts["halt"] = {"service": halt.service, "problem": describe_halt(state.service_table().known(name), halt)}
    if halt.is_job and halt.kind == "failed":
        facts["failed_job"] = halt.service
    if state.running_count(name) < record.replicas and state.can_start(name, {}):
        facts["is_returning"] = True


def _has_newer_dependency(source: Source, name: str) -> bool:
    table = source.state.service_table()
    job = table.known(name)
    if not runs_once(job) or job.done:
        return False
    [crash] = source.state.history(name, 1)
    updates = [other.update for other in list_with_dependencies(table, job) if other.update and not other.spec.is_job]
    return any(update.is_active or (update.completed_ms or 0) > crash.at_ms for update in updates)


def _add_evidence(facts: RolloutFacts, source: Source, record: ServiceRecord, log_index: int) -> None:
    """Add what the service still has to prove, and what it has failed to prove."""
    state = source.state
    if record.spec.domains and state.has_unopened_port(record.name):
        facts["has_unopened_port"] = True
    if state.is_database_starting(record.name, source.now_ms):
        facts["is_database_starting"] = True
    if has_failed_first_start(record) and record.first_start_failure > log_index:
        facts["has_failed_first_start"] = True


def _list_versions(source: Source, record: ServiceRecord, changed_to: int, *, is_current_new: bool) -> Versions:
    """List the versions that run. After a rollback, the new one has a higher number than the current one."""
    running = source.state.desired_tasks(record.name).on(source.state.node_table().ready).running()
    versions = sorted(running.version_numbers())
    current = record.version if record.spec.is_cron else record.template
    new = [current] if is_current_new else [version for version in versions if current < changed_to <= version]
    named = (current, *versions) if record.stack else ()
    numbers = [(version, source.state.release_of(record.name, version)) for version in named]
    return {"current": current, "running": versions, "new": new, "releases": numbers}


def _time_to_completion_ms(source: Source, record: ServiceRecord) -> float:
    """Return how much longer an update is monitored once all its replicas are new and running. The result is 0 before
    that, and for simulated replicas."""
    update, replicas = record.update, source.state.desired_tasks(record.name)
    if update is None or update.state != "updating" or record.spec.is_job or record.pending or not replicas:
        return 0
    if len(replicas.of_version(record.template).running()) < len(replicas):
        return 0
    if source.state.runtime_of(record) == "simulated":
        return 0
    until_ms = replicas.last_change_ms(update.started_ms) + monitored_ms(record.spec.update)
    return max(0, max(until_ms, update.held_until_ms) - source.now_ms)


def _describe_delays(view: ServiceDetail, record: ServiceRecord, source: Source) -> Delays:
    reason = view.get("reason", "")
    waiting = view["update"]["waiting"] if record.update else ""
    own = source.state.delay_of(record.name, source.now_ms) if reason and not record.is_stopped else None
    of_update = delay_of_update(record, source) if waiting else None
    if isinstance(own, SlowStart) and not record.spec.standbys:
        reason, own = own.last, None  # The progress counts the replicas that are starting.
    away = own.data if isinstance(own, DataAway) else None
    if isinstance(away, Away) and source.state.volume_table().is_awaited(away.volume):
        reason, own = "preparing its volume", None
    if isinstance(own, WaitsForServices) and not own.circle:
        own = UpdateWaitsForJobs(own.others)
    if isinstance(own, Restarting) and not own.was_rejected:
        own = replace(own, last="")  # The verdict quotes the output.
    return {
        "service": str(own.without_times()) if own else reason,
        "update": str(of_update.without_times()) if of_update else waiting,
    }


def _find_fate(record: ServiceRecord, version: int, log_index: int) -> Fate:
    """Find out whether a version is still current, or was overtaken or rolled back by later changes. It stays current
    after a restart or a newer image. It also stays current after scaling, unless the version itself only scaled the
    service."""
    if record.version <= version:
        is_recreated = record.version < version or 0 < log_index < record.updated_index
        return "overtaken" if is_recreated else "current"
    specs = earlier_specs(record) | {record.version: record.spec}
    if version < min(specs) and record.template > version:
        return "overtaken"  # So many changes have followed that its spec is forgotten.
    since = [spec for number, spec in specs.items() if number >= version]
    steps = [(before, after) for before, after in pairwise(since) if not _is_scaling(before, after)]
    if any(before != after for before, after in steps[:-1]):
        return "overtaken"
    if steps:
        before, after = steps[-1]
        is_rollback = record.update is not None and record.update.state.startswith("rollback")
        if is_rollback and (before == after or not is_same_template(before, after)):
            return "rolled-back"
        if before != after:
            return "overtaken"
    was_scaling = version - 1 in specs and _is_scaling(specs[version - 1], since[0])
    return "overtaken" if was_scaling and since[0].replicas != record.spec.replicas else "current"


def _is_scaling(before: ServiceSpec, after: ServiceSpec) -> bool:
    return before.replicas != after.replicas and replace(before, replicas=after.replicas) == after


def _find_stack_change(source: Source, question: Question) -> list[ChangedService] | None:
    """List the versions that the last change of a stack has set. An automatic rollback is the result of that change,
    although it sets another version."""
    stack = source.state.stack(question.name or "")
    records = [record for record in stack.services if not is_temporary(record.spec)] if stack else []
    records = [record for record in records if not record.is_leaving]
    undone = [record for record in records if _was_rolled_back(record)]
    changed_index = max([record.updated_index for record in records if record not in undone], default=0)
    return [
        {"name": record.name, "version": record.version - (record in undone and record.updated_index > changed_index)}
        for record in records
    ] or None


def _was_rolled_back(record: ServiceRecord) -> bool:
    """Check whether the current version comes from a failure. A rollback that a user has requested has no message."""
    has_reason = record.update is not None and bool(record.update.message)
    return has_reason and _find_fate(record, record.version - 1, 0) == "rolled-back"


def _list_releases(source: Source, _: Question) -> list[Release]:
    return [*_list_updates(source), *_list_handovers(source)]


def _list_handovers(source: Source) -> Iterator[Release]:
    """List the new services that get the clients of a leaving one, while they are on trial."""
    state, table = source.state, source.state.service_table()
    for leaver in table.departing():
        departure = leaver.departure
        assert departure is not None
        for heir in filter(_is_judged_as_heir, list_heirs(table, leaver)):
            if not state.is_heir_on_trial(leaver, heir, source.now_ms):
                continue
            yield {
                "service": heir.name,
                "number": heir.data_number,
                "new": heir.template,
                "old": leaver.template,
                "age_s": (source.now_ms - departure.since_ms) / 1_000,
                "now_ms": source.now_ms,
                "held_until_ms": departure.held_until_ms,
                "has_check": heir.spec.has_health_check,
                "predecessor": (leaver.name, leaver.data_number),
            }


def _is_judged_as_heir(service: Service) -> bool:
    """Check whether a service is judged by comparing it with the leaving service that it replaces. If its own previous
    version was running, it is judged by its update instead, and can be rolled back."""
    has_way_back = service.update is not None and service.update.previous_ran
    return not has_way_back and is_judged(service.spec.update.max_failure_ratio)


def _list_updates(source: Source) -> Iterator[Release]:
    """List the updates whose answers to clients can be compared with the answers of the version that ran before. The
    clients are the service's own, or the visitors of the sites that depend on it."""
    sites: dict[str, dict[str, list[SiteInFront]]] = {}
    list_databases = cache(partial(_list_returning_databases, source))
    for service in source.state.service_table().unsettled():
        update = service.update
        if update is None or service.previous is None or update.state != "updating" or not update.previous_ran:
            continue
        if update.message or update.restored_version is not None or not _is_judged(service):
            continue
        release: Release = {
            "service": service.name,
            "number": service.data_number,
            "new": service.template,
            "old": service.previous[0],
            "age_s": 0.0 if update.monitors_again else (source.now_ms - update.started_ms) / 1_000,
            "now_ms": source.now_ms,
            "held_until_ms": update.held_until_ms,
            "has_check": service.spec.has_health_check,
            "awaits_canary": _awaits_canary(source, service),
        }
        if _has_visitors(service):
            yield release | {"awaits_database": bool(list_databases(service.stack) - {service.name})}
        if service.stack and not service.spec.is_job:
            if service.stack not in sites:
                sites[service.stack] = _map_sites_in_front(source, service.stack)
            for site in sites[service.stack].get(service.name, ()):
                yield release | {"site": site}


def _list_returning_databases(source: Source, stack: str) -> set[str]:
    """List the databases of a stack whose replacement may be the cause of recent errors."""
    since_ms = source.now_ms - _DATABASE_RECOVERY_MS
    returning = set()
    for service in source.state.service_table().of_stack(stack):
        completed_ms = None if service.update is None else service.update.completed_ms
        is_recent = _is_being_replaced(service) or (completed_ms is not None and completed_ms > since_ms)
        if is_recent and is_database_server(service.spec):
            returning.add(service.name)
    return returning


def _map_sites_in_front(source: Source, stack: str) -> dict[str, list[SiteInFront]]:
    """List the unchanged sites of a stack, by each of their dependencies that is being replaced."""
    table = source.state.service_table()
    sites: dict[str, list[SiteInFront]] = {}
    for site in table.of_stack(stack):
        if not _has_visitors(site) or not _is_judged(site) or _is_being_replaced(site):
            continue
        if site.departure is not None:
            continue  # It belongs to the previous release, and may have lost what it needs.
        replaced = [needed for needed in list_with_dependencies(table, site) if _is_being_replaced(needed)]
        running_s = min([_measure_running_s(source, needed) for needed in replaced], default=0.0)
        in_front = SiteInFront(
            name=site.name,
            version=(site.data_number, site.template),
            running_s=running_s,
            has_docker_port=any(port.mode == "host" for port in site.spec.ports),
            has_docker_networks=has_docker_networks(site.spec),
        )
        for needed in replaced:
            sites.setdefault(needed.name, []).append(in_front)
    return sites


def _measure_running_s(source: Source, service: Service) -> float:
    """Return for how long all replicas of a service have been new and running."""
    replicas = source.state.desired_tasks(service.name)
    new = replicas.of_version(service.template).running()
    if service.spec.is_job or not new or len(new) < max(len(replicas), service.replicas):
        return 0.0
    return (source.now_ms - new.last_change_ms(0)) / 1_000


def _is_being_replaced(service: Service) -> bool:
    return service.update is not None and service.update.is_active


def _has_visitors(service: Service) -> bool:
    return bool(service.spec.ports or service.spec.domains)


def _is_judged(service: Service) -> bool:
    return is_judged(service.spec.update.max_failure_ratio)


def _awaits_canary(source: Source, service: Service) -> bool:
    """Check whether the first new replica is being judged beside an old one."""
    has_several = source.state.running_count(service.name) > 1
    return has_several and source.state.canary_ms(service.record(), source.now_ms) is not None


ROLLOUT = QuestionKind("rollout", _describe_rollout)
STACK_CHANGE = QuestionKind("stack-change", _find_stack_change)
RELEASES = QuestionKind("releases", _list_releases)
