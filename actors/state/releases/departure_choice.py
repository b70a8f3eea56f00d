"""Decides when a service that has left the file of its stack stops, hands over its clients, returns, or is removed.

Until a release has worked, the previous one stays whole:

    the service                 at the deployment   once the release has worked   if it fails
    is a job that is running    is removed once the run has ended, however the release goes
    listens on no port          is removed, but only just before an added service starts, if that waits for a job
    is in a successor's way     stops               is removed                    returns, unless its data was opened
    any other                   keeps running       is removed                    keeps running

A service that keeps running also outlasts the services with edited settings (`outdated_services.py`).

`choose_leavers` decides the first column, and `choose_next_step` the others. The log only gets their results, so this
file can change without new log rules.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Literal, NamedTuple

from msgspec.structs import replace

from ...causes.kinds import NotStarted
from ...causes.stored import decode
from ..admission.gate import is_only_held_by_leavers
from ..services.outcomes import CRASHES
from ..services.running_jobs import find_running_user, list_leaving_jobs, select_runs
from ..services.starts.first_starts import is_database_starting
from ..services.updates import monitored_ms
from ..services.volume_sharing import written_volumes
from ..specs.databases.images import find_database
from ..specs.directories import overlap
from ..specs.kept_settings import keep_stack_settings
from ..specs.service import ServiceSpec, has_docker_networks, is_temporary
from ..specs.service_data import describe_data
from ..specs.shared_addresses import share_addresses
from ..tables import exit_history
from ..tables.cluster_tables import ClusterTables
from ..tables.known_stacks import recall_stack
from ..tables.notices import notice_of
from ..tables.services import Service
from ..values.departures import Departure, Leaver, Obstacle
from ..values.task_states import TaskState
from .departures import list_heirs
from .exclusive_resources import NamedSpec, list_conflicts
from .outdated_services import choose_outdated, list_outdated
from .reading import Timeline, read_stack

MAX_RETRY_MS = 10_000
"""After this time, a successor whose replicas have all ended has failed, however few attempts it has had."""
MIN_PULL_PAUSE_MS = 2_000
"""A successor that has to wait this long for its image can be stopped before it starts."""

Judgement = Literal["failed", "pending", "monitoring", "worked"]
"""The progress of the releases that a leaving service waits for. `monitoring` means that only the monitoring time
remains."""


class Candidate(NamedTuple):
    """An omitted service that is kept until the release has worked, provided that it listens on a port.
    `seems_to_listen` is the guess to use if no host can tell."""

    leaver: Leaver
    seems_to_listen: bool
    has_ports: bool
    has_heirs: bool
    is_running_job: bool = False
    """Whether it is a job with a run in progress. Such a job is kept until the run ends instead, whether or not it
    listens."""
    as_worker: Leaver | None = None
    """How it leaves if it does not listen. None if it is then removed at once."""
    is_refused: bool = False
    """Whether it would have to stop for a successor, although the client has reported services that may use it."""


# -- at the deployment


def choose_leavers(
    tables: ClusterTables,
    stack: str,
    requested: Mapping[str, ServiceSpec],
    keeps: Collection[str],
    outdated: Sequence[str] | None = None,
) -> list[Candidate]:
    """Select the omitted services that the previous release may need. The others are removed at once. `outdated` is
    `Findings.outdated`, with full names."""
    services = [service for service in tables.services.of_stack(stack) if not is_temporary(service.spec)]
    omitted = [service for service in services if service.name not in requested and service.name not in keeps]
    if not omitted:
        return []
    specs = keep_stack_settings(recall_stack(tables, stack), dict(requested), ())
    kept = {service.name: service.spec for service in services if service.name in keeps} | specs
    timeline, candidates = read_stack(tables, stack), []
    for service in omitted:
        if select_runs(tables, service):
            leaver = Leaver(name=service.name)
            candidates.append(Candidate(leaver, True, has_ports=False, has_heirs=False, is_running_job=True))
            continue
        obstacles = _list_obstacles(timeline, service, specs)
        if _may_be_needed(timeline, service, specs) and (can_stop(service) or not obstacles):
            is_running = bool(tables.replicas_of(service).running())
            users = choose_outdated(tables, service, kept, outdated) if is_running else {}
            candidate = Candidate(
                leaver=replace(_choose_leaver(tables, service, obstacles), outdated=users),
                seems_to_listen=_was_kept_as_listener(service) or seems_to_listen(service, services),
                has_ports=bool(service.spec.ports),
                has_heirs=any(share_addresses(service.spec, spec) for spec in specs.values()),
                as_worker=_keep_worker(tables, service, specs, obstacles),
                is_refused=bool(obstacles and users and outdated),
            )
            candidates.append(candidate)
    return candidates


def _was_kept_as_listener(service: Service) -> bool:
    departure = service.departure
    return departure is not None and (bool(departure.obstacles) or not departure.stays_for)


def _choose_leaver(tables: ClusterTables, service: Service, obstacles: tuple[Obstacle, ...]) -> Leaver:
    """Let a server stay in the way of its successors for as long as a running job may be using it."""
    is_staying = service.departure is not None and bool(service.departure.stays_for)
    if not (is_staying or find_running_user(tables, service)):
        return Leaver(name=service.name, obstacles=obstacles)
    successors = tuple(dict.fromkeys([obstacle.successor for obstacle in obstacles]))
    return Leaver(name=service.name, obstacles=obstacles, stays_for=successors)


def _keep_worker(
    tables: ClusterTables, worker: Service, specs: Mapping[str, ServiceSpec], obstacles: tuple[Obstacle, ...]
) -> Leaver | None:
    """Keep a worker while an added service, which may be its successor, waits for a job. That is impossible if anything
    else needs its resources, such as the job."""
    added = [name for name, spec in specs.items() if not spec.is_job and _is_added(tables.services.find(name))]
    waiting = tuple([name for name in added if specs[name].replicas and _needs_job(name, specs)])
    if not waiting or any(obstacle.successor not in waiting for obstacle in obstacles):
        return None
    return Leaver(name=worker.name, stays_for=waiting)


def _is_added(service: Service | None) -> bool:
    return service is None or not (service.admitted or service.has_begun)


def _needs_job(name: str, specs: Mapping[str, ServiceSpec]) -> bool:
    """Check whether a service waits for the completion of another one, directly or not."""
    reached = [name]
    for needed in reached:
        conditions = specs[needed].depends_on if needed in specs else {}
        if "completed" in conditions.values():
            return True
        reached += [other for other in conditions if other not in reached]
    return False


def can_stop(service: Service) -> bool:
    """Check whether a service can be stopped to make way, instead of being removed. A service whose replicas copy data
    among themselves cannot, because it keeps that data under its own name."""
    return not describe_data(service.spec, service.owner).is_replicated


def _may_be_needed(timeline: Timeline, service: Service, specs: Mapping[str, ServiceSpec]) -> bool:
    if has_docker_networks(service.spec) and not any(map(has_docker_networks, specs.values())):
        return False  # The networks of its stack are replaced, which none of their containers survives.
    if service.departure is not None:
        return not service.spec.is_job
    if service.spec.is_job or service.done >= service.replicas:
        return False
    if timeline.tables.replicas_of(service).running() and not service.history:
        return True
    return any(version.has_worked for version in timeline.versions.get(service.name, ()))


def _list_obstacles(timeline: Timeline, service: Service, specs: Mapping[str, ServiceSpec]) -> tuple[Obstacle, ...]:
    """List the resources of a leaving service that its successors need. A resource that it already shares with a
    service of the stack is no obstacle, because they can go on sharing it."""
    stack, leaver = timeline.stack, NamedSpec(service.name, service.spec)
    known = service.departure.obstacles if service.departure else ()
    obstacles = []
    for name, spec in specs.items():
        member = timeline.services.get(name)
        if member is not None and _has_yet_to_start(timeline.tables, member):
            member = None  # The leaving service may be the reason, so they have never shared anything.
        earlier = [obstacle for obstacle in known if obstacle.successor == name]
        shared = [] if member is None else list_conflicts(stack, leaver, NamedSpec(name, member.spec))
        contested = [(obstacle.resource, obstacle.name) for obstacle in earlier]
        is_new = member is None or any(obstacle.is_new for obstacle in earlier)
        for resource, what in list_conflicts(stack, leaver, NamedSpec(name, spec)):
            if (resource, what) in contested or (resource, what) not in shared:
                obstacles.append(Obstacle(successor=name, resource=resource, name=what, is_new=is_new))
    return tuple(obstacles)


def _has_yet_to_start(tables: ClusterTables, service: Service) -> bool:
    is_due = bool(service.replicas) and not service.spec.is_job
    return is_due and not service.history and not tables.replicas_of(service).at_least(TaskState.STARTING)


def seems_to_listen(service: Service, services: list[Service]) -> bool:
    """Guess from the specs of a stack whether one of its services listens on a port."""
    spec = service.spec
    if spec.ports or spec.expose or spec.cluster is not None or find_database(spec.image):
        return True
    short_name = service.name.removeprefix(f"{service.stack}_")
    for other in services:
        settings = " ".join([*other.spec.env.values(), *other.spec.command])
        is_named = service.name in other.spec.depends_on or short_name in re.findall(r"[\w.-]+", settings)
        if is_named and other is not service:
            return True
    return False


# -- afterwards


def choose_next_step(tables: ClusterTables, service: Service, now_ms: int) -> Departure | None:
    """Return what the departure of a service should be now, or None if it is time to remove it."""
    departure = service.departure
    assert departure is not None
    if service.spec.is_job:
        return departure if select_runs(tables, service) else None
    if departure.stays_for and departure.obstacles:
        jobs = [job for job in tables.services.placed_jobs() if job.stack == service.stack]
        is_in_use = tables.running.get(service.number) and any(select_runs(tables, job) for job in jobs)
        return departure if is_in_use else replace(departure, phase="stopped", stays_for=())
    if departure.stays_for:
        added = [*filter(None, map(tables.services.find, departure.stays_for))]
        is_due = not added or any(is_only_held_by_leavers(tables, other) for other in added)
        return None if is_due else departure
    judgement = judge_departure(tables, service, now_ms)
    if judgement == "worked" and not list_outdated(tables, departure):
        return None
    if departure.phase == "returned":
        return departure
    if departure.phase != "stopped":
        return _choose_who_serves(tables, service, departure, now_ms)
    if not departure.opened_by and (opener := _find_opener(tables, departure)):
        return replace(departure, opened_by=opener)
    if judgement == "failed" and may_return(tables, service):
        return _plan_return(tables, service, departure, now_ms)
    return departure


def judge_departure(tables: ClusterTables, service: Service, now_ms: int) -> Judgement:
    """Judge everything that has changed in the stack since a service left it."""
    departure, timeline = service.departure, read_stack(tables, service.stack)
    assert departure is not None
    newest = timeline.releases[-1]
    # After a change of single services, nobody knows what they need. Only the next deployment tells.
    is_mixed = newest.origin.index > departure.last_index or not newest.services.keys() <= timeline.services.keys()
    # A service that has returned, or may yet have to, can need any of the others that are leaving.
    departures = [other.departure for other in tables.services.of_stack(service.stack) if other.departure]
    if is_mixed or any(other.phase == "returned" for other in departures):
        return "failed"
    since = [release for release in timeline.releases if release.number >= departure.release]
    changed = [name for release in since for name in timeline.judged_versions(release)]
    # A job that is finishing may need the other services that are leaving.
    judgements: list[Judgement] = ["pending" if list_leaving_jobs(tables, service.stack) else "worked"]
    if any(now_ms < other.held_until_ms for other in departures):
        judgements.append("monitoring")
    for member in timeline.services.values():
        if member.name in changed:
            judgements.append(_judge_member(timeline, member, departure, now_ms))
        elif member.is_looking:
            judgements.append("pending")
    worst_first: list[Judgement] = ["failed", "pending", "monitoring", "worked"]
    return min(judgements, key=worst_first.index)


def _judge_member(timeline: Timeline, member: Service, departure: Departure, now_ms: int) -> Judgement:
    version, tables = timeline.versions[member.name][-1], timeline.tables
    if version.is_fallback:
        return "failed" if member.updated_index > departure.last_index else "worked"
    outcome = timeline.judge_version(member.name, version)
    is_first_start = member.update is None and not member.spec.is_job
    if is_first_start and _has_failed_to_start(tables, member, departure, now_ms):
        return "failed"
    # A new service may crash until its database is up, and still succeed.
    if outcome == "failed" and not is_first_start:
        return "failed"
    if outcome != "worked" or member.is_looking or is_database_starting(tables, member, now_ms):
        return "pending"
    if not is_first_start or member.completed >= member.replicas:
        return "worked"
    if not _is_complete(tables, member):
        return "pending"
    return "worked" if _has_lasted(tables, member, now_ms) else "monitoring"


def _has_failed_to_start(tables: ClusterTables, member: Service, departure: Departure, now_ms: int) -> bool:
    if member.done > member.completed:
        return True
    failures = _list_failures(member, departure.since_ms)
    if not failures or tables.replicas_of(member).running():
        return False
    if pause_ms := _find_pull_pause_ms(tables, member, now_ms):
        return now_ms + pause_ms - departure.since_ms >= MAX_RETRY_MS
    is_waiting = member.held > member.done
    return is_waiting and (len(failures) >= CRASHES * member.replicas or now_ms - departure.since_ms >= MAX_RETRY_MS)


def _find_pull_pause_ms(tables: ClusterTables, member: Service, now_ms: int) -> float:
    """Return the time until a host tries a refused image again, if all replicas wait for that. Otherwise, return 0.
    Such replicas have a node, but no container."""
    replicas = tables.replicas_of(member)
    if len(replicas.in_state(TaskState.PREPARING)) < len(replicas):
        return 0
    noticed = notice_of(member, tables, now_ms)
    return 0 if noticed is None or noticed.retry_s is None else noticed.retry_s * 1_000


def _list_failures(member: Service, since_ms: int) -> list[exit_history.Past]:
    ended = exit_history.newest(member.history, exit_history.EXITS_KEPT)
    return [past for past in ended if past.at_ms >= since_ms and past.state != TaskState.SHUTDOWN]


def _is_complete(tables: ClusterTables, member: Service) -> bool:
    running = tables.replicas_of(member).of_version(member.template).running()
    return bool(running) and len(running) + member.completed >= member.replicas


def _has_lasted(tables: ClusterTables, member: Service, now_ms: int) -> bool:
    """Check whether the replicas have run for as long as an update would monitor them."""
    return now_ms >= tables.replicas_of(member).running().last_change_ms(0) + monitored_ms(member.spec.update)


def _choose_who_serves(tables: ClusterTables, service: Service, departure: Departure, now_ms: int) -> Departure:
    """Hand domains and proxied ports over once all heirs are ready, and take them back if an heir stops running."""
    heirs = list_heirs(tables.services, service)
    if not heirs:
        return replace(departure, phase="serving")
    can_serve = bool(tables.replicas_of(service).running())
    if not all(tables.replicas_of(heir).running() for heir in heirs):
        return replace(departure, phase="serving") if can_serve else departure
    if departure.phase == "handed-over":
        return departure
    if not can_serve or all(_is_ready(tables, heir, departure, now_ms) for heir in heirs):
        return replace(departure, phase="handed-over", handed_over_ms=now_ms)
    return departure


def is_heir_on_trial(tables: ClusterTables, leaver: Service, heir: Service, now_ms: int) -> bool:
    """Check whether failing requests would send an heir's clients back to the leaving service."""
    departure = leaver.departure
    assert departure is not None
    if departure.phase in ("stopped", "returned"):
        return False
    judgement = judge_departure(tables, leaver, now_ms)
    if judgement == "worked" and list_outdated(tables, departure):
        return False  # The leaving service may stay for weeks.
    if departure.phase == "serving" or judgement != "failed":
        return True
    # Like an update, the heir is monitored even if another service has failed, because it may need that service.
    monitored_until_ms = departure.handed_over_ms + monitored_ms(heir.spec.update)
    return now_ms < max(monitored_until_ms, departure.held_until_ms)


def _is_ready(tables: ClusterTables, heir: Service, departure: Departure, now_ms: int) -> bool:
    if not _is_complete(tables, heir):
        return False
    return not _list_failures(heir, departure.since_ms) or _has_lasted(tables, heir, now_ms)


# -- returning


def may_return(tables: ClusterTables, service: Service) -> bool:
    """Check whether a stopped service can run again without harm to its data or to the previous release."""
    departure = service.departure
    if departure is None or departure.phase != "stopped" or departure.opened_by:
        return False
    return all(obstacle.is_new for obstacle in _list_remaining(tables, service, departure))


def _list_remaining(tables: ClusterTables, service: Service, departure: Departure) -> list[Obstacle]:
    """List the obstacles that no automatic rollback has removed."""
    leaver, remaining = NamedSpec(service.name, service.spec), []
    for obstacle in departure.obstacles:
        successor = tables.services.find(obstacle.successor)
        if successor is None:
            continue
        conflicts = list_conflicts(service.stack, leaver, NamedSpec(successor.name, successor.spec))
        if (obstacle.resource, obstacle.name) in conflicts or (obstacle.resource == "room" and obstacle.is_new):
            remaining.append(obstacle)
    return remaining


def _plan_return(tables: ClusterTables, service: Service, departure: Departure, now_ms: int) -> Departure:
    displaced = {}
    for obstacle in _list_remaining(tables, service, departure):
        successor = tables.services.known(obstacle.successor)
        may_start = successor.placed and _find_pull_pause_ms(tables, successor, now_ms) < MIN_PULL_PAUSE_MS
        if may_start and (obstacle.resource == "data" or successor.spec.is_job):
            return departure  # Its replica may be opening the data right now, or be a migration.
        if successor.replicas > successor.completed:
            displaced[successor.name] = _describe_failure(successor, departure)
    return replace(departure, phase="returned", displaced=displaced)


def _describe_failure(successor: Service, departure: Departure) -> str:
    """Say how the last replica has ended, followed by the lines of its output."""
    if not (successor.exits and _list_failures(successor, departure.since_ms)):
        return ""
    last = successor.exits[-1]
    if not last.code or decode(last.reason, NotStarted):
        return last.reason.strip() or "it has exited"
    return "\n".join([f"exit code {last.code}", *last.reason.strip().split("\n")[1:]])


def _find_opener(tables: ClusterTables, departure: Departure) -> str:
    """Return a successor whose program has run with the data."""
    for obstacle in departure.obstacles:
        successor = tables.services.find(obstacle.successor)
        if obstacle.resource != "data" or successor is None:
            continue
        versions = _list_versions_that_ran(successor)
        versions += tables.tasks.of_service(successor.number).at_least(TaskState.STARTING).version_numbers()
        for version in dict.fromkeys(versions):
            volumes = written_volumes(successor.template_at(version), successor.stack)
            if any(volume == obstacle.name or overlap(volume, obstacle.name) for volume in volumes):
                return successor.name
    return ""


def _list_versions_that_ran(service: Service) -> list[int]:
    """List the versions of the replicas that have ended, unless the engine could not start their program."""
    ended = exit_history.newest(service.history, exit_history.EXITS_KEPT)
    # Only the last exit of a slot has its reason. An earlier replica that did run was noted as the opener at the time.
    unstarted = [exit.task for exit in service.exits if decode(exit.reason, NotStarted)]
    excused = [(past.slot, past.version) for past in ended if past.task in unstarted]
    started = [past for past in ended if past.state != TaskState.REJECTED]
    return [past.version for past in started if (past.slot, past.version) not in excused]
