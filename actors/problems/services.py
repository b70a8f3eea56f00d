"""Finds the problem of each service in the replicated state.

At most one problem is reported for each service: the first that applies, because it explains the others.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from shlex import quote

import msgspec

from ..causes.colours import without_colours
from ..causes.delays import Delay, Filter, Misplaced, Noticed
from ..causes.kinds import (
    BrokenCheck,
    Cause,
    NotAllowed,
    NotStarted,
    OtherWriter,
    PausedByRequest,
    Quote,
    ReplicasFailed,
    RunByCompose,
    SecondDatabase,
    SecondWriter,
    StartOverdue,
    VolumeVanished,
    Wait,
    WaitsForPort,
    WriterIsEnding,
)
from ..causes.memory import read_kill
from ..causes.other_programs import find_taken_port, is_localhost_refused, is_locked_out
from ..causes.stored import decode, decode_any, decode_failure, describe, split_advice, split_details
from ..responses import ProblemView
from ..state.machine import ClusterState
from ..state.queries.waiting_reasons import Obstacle, obstacle
from ..state.services.starts.evidence import has_failed_first_start
from ..state.specs.databases.files import is_lasting_database
from ..state.specs.directories import is_directory
from ..state.tables import restarts
from ..state.tables.exit_history import KEPT, Exit
from ..state.tables.tasks import Tasks
from ..state.tables.volumes import name_nodes
from ..state.values.records import ServiceRecord, UpdateStatus
from ..state.values.task_states import TaskState
from ..state.volumes.problems import DataProblem
from .allowing import refused, with_joint_setting
from .crashes import ENDS, Loop, worst_loop
from .images import describe_denial, explained, without_answer
from .kinds import INSPECT, problem
from .replicas.cron_runs import find_hanging_run
from .replicas.held_services import list_awaited_jobs, list_held_services
from .replicas.memory_kills import list_kills
from .words import counted, has, sentence, some, span

EXPLAINED = 100
"""The maximum number of services for which nodes are examined, because that takes time."""
DELAYED_S = 15
"""After this time, a service that waits for its restart is down, although it may have crashed only once."""
POOL_WAIT_S = 30


class ServiceFacts(msgspec.Struct, frozen=True, kw_only=True):
    """The facts from which the problem of a service is determined. `pending` replicas are not placed on any node, and
    `obstacle` says why, unless the cause will pass by itself."""

    name: str
    replicas: int
    running: int = 0
    running_new: int = 0
    """After an update has failed: how many of the running replicas have its version."""
    failed_new: int = 0
    """The number of slots in which that version has failed, even after its update was paused."""
    pending: int = 0
    given_up: int = 0
    has_database_ended: bool = False
    """Whether it is a database server that has exited with code 0, and is not restarted."""
    version: int = 1
    release: int = 0
    """After an update in a stack was paused: the release that began it."""
    is_superseded: bool = False
    """Whether its stack has had another release since its update was rolled back."""
    update: str = ""
    """The state of the last update."""
    update_message: str = ""
    """The update's message, as it is stored."""
    previous_ran: bool = True
    """Whether a rollback would lead to a version that was running."""
    overlaps_by_default: bool = False
    """Whether new replicas start beside old ones, although the user has not asked for that."""
    is_job: bool = False
    """Whether its replicas are meant to end."""
    stack_of_migration: str = ""
    """Its stack, if it is a job that others wait for. They have to be rolled back together."""
    has_failed_in_rollback: bool = False
    has_clients: bool = False
    """Whether it has published ports or domains."""
    has_own_network: bool = False
    """Whether its replicas are containers that share their network with nothing else."""
    runs_once: bool = False
    """Whether its replicas are never restarted, although the service is not a job that others may wait for."""
    notice: Cause | None = None
    """What a node reports about one of its replicas."""
    loop: Loop | None = None
    """Set if replicas keep ending."""
    attempts: int = 0
    """How often the replica of that loop has ended in a row, as `ps` counts. `loop.count` can be lower, because it only
    counts the most recent ends."""
    exit: Exit | None = None
    """How the last replica ended, if it did not run or was not restarted."""
    is_rejected: bool = False
    """Whether that replica could not be started."""
    waits_for_restart: bool = False
    """Whether that replica has crashed, and the delay of the restart policy has not passed."""
    exit_age_s: float = 0.0
    obstacle: Obstacle | None = None
    misplaced: Misplaced | Noticed | None = None
    """Why replicas do not run where they should, although all are placed."""
    pool_wait: Delay | None = None
    """What replicas of a stack with copies wait for on their host. That is normal for some seconds."""
    pool_wait_s: float = 0.0
    data: DataProblem | None = None
    """What is wrong with its volumes."""
    stopped: int = 0
    """How many replicas wait because somebody has stopped or removed their containers."""
    broken_node: str = ""
    """The node whose replica cannot be updated, because the node is broken and has its data."""
    image_problem: str = ""
    """Why a deployment has not found out whether there is a newer image."""
    has_failed_first_start: bool = False
    predecessor: str = ""
    """After a failed first start: the leaving service whose data it has taken over."""


Found = ProblemView | None


def _restored_job(service: ServiceFacts) -> Found:
    if not service.has_failed_in_rollback:
        return None
    how = "" if service.exit is None else f" with {_how(service.exit)}"
    return problem("job-failed-in-rollback", service=service.name, exit=how) | _output(service.exit)


def _first_start(service: ServiceFacts) -> Found:
    if not service.has_failed_first_start:
        return None
    how = "" if service.exit is None else f" with {_how(service.exit)}"
    more = " It has been restarted since. To accept its data, deploy it again." if service.running else ""
    advice = (
        "If it was importing data into a new volume, any later start serves an incomplete import. In that case, fix "
        "the cause and remove that volume before you deploy again. Keep any volume that had data before."
    )
    if service.predecessor:
        advice, more = f"It uses the data of {service.predecessor}, so keep its volume.", ""
    found = problem("first-start-failed", service=service.name, exit=how, reason=advice, more=more)
    return found | _output(service.exit)


def _update(service: ServiceFacts) -> Found:
    """Report an update that has failed. If a user has paused it, that is no problem."""
    if service.update not in ("paused", "rollback_paused") or decode(service.update_message, PausedByRequest):
        return None
    reason = _explain_failure(service, _describe_versions(service))
    kind = "update-failed" if service.update == "paused" else "rollback-failed"
    version = f"release {service.release}" if service.release else f"version {service.version}"
    found = problem(kind, service=service.name, version=version, reason=reason) | _output(service.exit)
    found["failure"] = _summarize_failure(service)
    if service.stack_of_migration and kind == "update-failed":
        found["command"] = f"raftyard rollback -p {quote(service.stack_of_migration)}"
    return found if service.previous_ran else found | {"command": INSPECT.format(service=quote(service.name))}


def _describe_versions(service: ServiceFacts) -> str:
    """Say which versions run after a failed update, and which of them visitors get."""
    new, old, replicas = service.running_new, service.running - service.running_new, service.replicas
    if not service.running:
        return "No replica is running."
    if old and new:
        runs = f"The previous version is running in {counted(old, 'replica')}, and the new one in {new:,}"
        return runs + (", so requests reach both." if service.has_clients else ".")
    runs = "The new version is running" if new else "The previous version is still running"
    if new or old < replicas:
        runs += f" in {min(service.running, replicas):,} of {counted(replicas, 'replica')}"
    return runs + (", and gets all requests." if service.has_clients else ".")


def _explain_failure(service: ServiceFacts, more: str = "") -> str:
    """Say why the update has failed. If replicas have, say how the last of them has ended."""
    failure, last = decode_failure(service.update_message), service.exit
    if isinstance(failure, ReplicasFailed):
        failed = max(failure.failed, service.failed_new)
        failure = msgspec.structs.replace(failure, failed=min(failed, failure.total or failed))
    if last is None or not isinstance(failure, ReplicasFailed) or not (how := _how(last)):
        return explained(failure, more)
    if last.code is not None:
        return explained(Quote(f"{failure} with {how}"), more)
    return explained(decode_any(last.reason.strip().partition("\n")[0]), more, before=f"{failure}: ")


def _summarize_failure(service: ServiceFacts) -> str:
    """See `ProblemView.failure`."""
    failure, last = decode_failure(service.update_message), service.exit
    if isinstance(failure, ReplicasFailed) and last is not None:
        what = last.reason.strip().partition("\n")[0]
        if kill := read_kill(what):
            return f"got killed, because {kill}. {kill.advice}"
        if last.code is not None and not decode(what, NotStarted):
            return f"exited with code {last.code}."
        failure = decode_any(what) if what else failure
    return f"could not be updated. {explained(failure)}"


def _blocked(service: ServiceFacts) -> Found:
    if not service.broken_node:
        return None
    return problem("update-blocked", service=service.name, nodes=(service.broken_node,), node=service.broken_node)


def _start(service: ServiceFacts) -> Found:
    if not service.is_rejected or service.exit is None:
        return None
    if refusal := _refusal(service):
        return refused(service.name, refusal, service.exit_age_s)
    if taken := _taken_port(service):
        return taken
    what, answer = without_answer(decode_any(service.exit.reason.strip()))
    what, _, more = what.partition("\n")
    what, advice = split_details(what) if len(what) > LONG else (what, "")
    reason = "\n".join(filter(None, (sentence(advice), sentence(answer), more)))
    return problem(
        "cannot-start",
        service=service.name,
        problem=what.rstrip(".") or "its replicas are rejected",
        reason=reason,
        age_s=service.exit_age_s,
    )


def _refusal(service: ServiceFacts) -> NotAllowed | None:
    return decode(service.exit.reason.strip(), NotAllowed) if service.is_rejected and service.exit else None


_DNS_PORT = 53
LONG = 200
"""The first line of a reason is split at its first colon if it is longer than this."""


def _taken_port(service: ServiceFacts) -> Found:
    """Report a service that cannot start because another program uses its port. The engine refuses the start, or
    counts it as an exit, although the service's program has never run."""
    if service.exit is None:
        return None
    cause = decode(service.exit.reason.strip().partition("\n")[0], NotStarted)
    port = find_taken_port(cause.error) if cause else None
    if port is None:
        return None
    advice = f"To see which, run `sudo ss -tulpn sport = :{port}` there. Stop it, or publish another port."
    if port == _DNS_PORT:
        advice = (
            "That is usually the stub of systemd-resolved, which only listens on a loopback address. "
            "Publish the port on the host's own address, as in `192.0.2.1:53:53/udp`."
        )
    what = f"another program uses port {port} on its host"
    return problem("cannot-start", service=service.name, problem=what, reason=advice, age_s=service.exit_age_s)


def _loop(service: ServiceFacts) -> Found:
    loop = service.loop
    if loop is None or (service.is_job and not loop.is_crash):
        return None
    if taken := _taken_port(service):
        return taken
    times = f"{counted(loop.count, 'time')} within {span(loop.span_ms / 1_000)}"
    if service.attempts > loop.count:
        times = f"{service.attempts:,} times, the last {times}"
    kind = "crashing" if loop.is_crash else "ends-repeatedly"
    how = "" if service.exit is None else f", most recently with {_how(service.exit)}"
    found = problem(kind, service=service.name, times=times, exit=how, age_s=service.exit_age_s)
    return found | _output(service.exit)


def _given_up(service: ServiceFacts) -> Found:
    if not service.given_up:
        return None
    them = "it" if service.given_up == 1 else "them"
    which = f"{has(service.given_up, service.replicas, service.name)}"
    if service.runs_once and service.exit is not None and service.exit.code is not None:
        found = problem("exited", service=service.name, replicas=which, them=them, code=service.exit.code)
        return found | _output(service.exit)
    how = "" if service.exit is None else f"The last one ended with {_how(service.exit)}."
    return problem("failed", service=service.name, replicas=which, them=them, exit=how) | _output(service.exit)


def _database_ended(service: ServiceFacts) -> Found:
    if not service.has_database_ended:
        return None
    return problem("database-ended", service=service.name) | _output(service.exit)


def _delayed(service: ServiceFacts) -> Found:
    is_long = service.waits_for_restart and service.exit_age_s >= DELAYED_S
    if not is_long or service.exit is None or not _is_down(service):
        return None
    return problem("restart-delayed", service=service.name, exit=_how(service.exit)) | _output(service.exit)


def _placement(service: ServiceFacts) -> Found:
    found = service.obstacle
    if not service.pending or found is None:
        return None
    replicas = f"{counted(service.pending, 'replica')} of {service.name}"
    if found.label:
        return problem("no-label", service=service.name, replicas=replicas, label=found.label, node="NODE")
    kind = "no-room" if found.is_room else "no-suitable-node"
    reason = sentence(str(found.nodes))
    if Filter("runtime", "process") in found.nodes.counts:
        reason += " For a container, specify its image: --image NAME"
    return problem(kind, service=service.name, replicas=replicas, reason=reason)


_SAME_EVERYWHERE = (
    " For a network drive, set anywhere: true in x-raftyard of the mount; for settings, mount it read-only."
)


def _data(service: ServiceFacts) -> Found:
    data = service.data
    if data is None:
        return None
    other = data.others[0] if data.kind == "away" and data.others else ""
    kind = f"volume-{data.kind}"
    if data.kind == "away" and not data.nodes:
        kind = "volume-lost" if data.has_backups else "volume-left"
    return problem(
        kind,
        service=service.name,
        nodes=data.nodes,
        replicas=f"{counted(service.pending, 'replica') if service.pending else 'The new version'} of {service.name}",
        volume=data.volume,
        where=data.where,
        others=name_nodes(data.others),
        more=_SAME_EVERYWHERE if is_directory(data.volume) else "",
        node=other or "NODE",
        elsewhere=name_nodes(data.others) or "another node",
        reason=_waits_for_node(data, other or "NODE") if kind == "volume-away" else data.reason,
    )


def _vanished(service: ServiceFacts) -> Found:
    notice = service.notice
    if not isinstance(notice, VolumeVanished):
        return None
    return problem("volume-vanished", service=service.name, volume=notice.volume, node=notice.node)


def _other_writer(service: ServiceFacts) -> Found:
    notice = service.notice
    if not isinstance(notice, OtherWriter):
        return None
    advice = f"{sentence(notice.remedy)} {sentence(notice.to_share)}"
    return problem("volume-in-use", service=service.name, problem=notice.conflict, reason=advice)


def _second_database(service: ServiceFacts) -> Found:
    notice = service.notice
    if not isinstance(notice, SecondDatabase):
        return None
    if notice.is_foreign:
        advice = f"Stop it with `docker stop {quote(notice.service)}` on its host, or use another volume."
    elif notice.service != service.name:
        advice = "Give each of these services its own volume."
    elif service.replicas == 1:
        advice = "Remove `shared` from the volume, so that the old replica stops first."
    else:
        advice = "Run one replica. For a failover, give PostgreSQL standbys, or give the stack copies."
    found = problem("second-database", service=service.name, problem=str(notice), reason=advice)
    can_scale_down = service.replicas > 1 and not notice.is_foreign
    return found if can_scale_down else found | {"command": INSPECT.format(service=quote(service.name))}


def _overdue(service: ServiceFacts) -> Found:
    if not isinstance(service.notice, StartOverdue):
        return None
    return problem("start-overdue", service=service.name, problem=sentence(service.notice.problem))


def _habit(service: ServiceFacts) -> Found:
    """Report a problem that somebody has caused with Docker's own commands: a second writer, a container run by
    Compose, or stopped replicas."""
    match service.notice:
        case SecondWriter(writer=writer, volume=volume):
            return problem("second-writer", service=service.name, container=writer, volume=volume)
        case RunByCompose(container=container):
            return problem("run-by-compose", service=service.name, container=container)
    if not service.stopped or service.data is not None:  # As after `docker compose down -v`, a start would not help.
        return None
    which = has(service.stopped, service.replicas, service.name)
    them = "it" if service.stopped == 1 else "them"
    return problem("stopped", service=service.name, replicas=which, them=them)


def _waits_for_node(data: DataProblem, other: str) -> str:
    """Advise on data whose host is unreachable. Such a host usually returns with its data, so the command that discards
    data is mentioned last."""
    volume = quote(data.volume)
    command = f"restore {volume} --to {data.restore_to or 'NODE'}" if data.has_backups else f"use {volume} {other}"
    return (
        "The service continues as soon as that node is available again. Only if its data is permanently lost, run "
        f"`raftyard volume {command}`, which continues without the newest data."
    )


def _pool(service: ServiceFacts) -> Found:
    if service.pool_wait_s < POOL_WAIT_S:
        return None
    return problem("cannot-start", service=service.name, problem=f"it is {service.pool_wait}")


def _misplaced(service: ServiceFacts) -> Found:
    cause = service.misplaced
    if cause is None:
        return None
    what, reason = (cause.problem, cause.details) if isinstance(cause, Misplaced) else split_advice(str(cause))
    if not service.replicas:  # A global service has as many as there are suitable nodes.
        return problem("no-suitable-node", service=service.name, replicas=service.name, reason=sentence(reason))
    return problem("misplaced", service=service.name, problem=what, reason=sentence(reason))


def _broken_check(service: ServiceFacts) -> Found:
    if not isinstance(service.notice, BrokenCheck):
        return None
    return problem("broken-check", service=service.name, problem=sentence(str(service.notice.problem)))


def _rolled_back(service: ServiceFacts) -> Found:
    if service.update != "rollback_completed" or not service.update_message or service.is_superseded:
        return None
    reason = _explain_failure(service, f"{_describe_versions(service)} Migrations are not undone.")
    has_ended = isinstance(decode_failure(service.update_message), ReplicasFailed)
    failure = _summarize_failure(service)
    if has_ended and service.overlaps_by_default and service.exit is not None and is_locked_out(service.exit.reason):
        advice = " If it cannot run beside its predecessor, set the order of its update_config to stop-first."
        reason, failure = reason + advice, failure + advice
    found = problem("rolled-back", service=service.name, reason=reason) | _output(service.exit if has_ended else None)
    return found | {"failure": failure}


def _image(service: ServiceFacts) -> Found:
    if not service.image_problem:
        return None
    return problem("image-unknown", service=service.name, reason=explained(decode_any(service.image_problem)))


FINDERS: tuple[Callable[[ServiceFacts], Found], ...] = (
    _vanished,
    _habit,
    _other_writer,
    _second_database,
    _restored_job,
    _first_start,
    _update,
    _blocked,
    _overdue,
    _start,
    _loop,
    _given_up,
    _database_ended,
    _data,
    _placement,
    _delayed,
    _pool,
    _misplaced,
    _broken_check,
    _rolled_back,
    _image,
)
"""The functions that look for a service's problem, in order. The first problem found is reported, because it explains
the others."""


def problem_of(service: ServiceFacts) -> Found:
    """What is wrong with a service, according to its facts."""
    found = next((found for find in FINDERS if (found := find(service)) is not None), None)
    if found is not None and (found["severity"] == "error" or found["kind"] in _ENDED) and _is_down(service):
        found["stops"] = "clients" if service.has_clients else "service"
    if found is not None and found["kind"] in _OF_PULLS:
        found |= describe_denial(_list_pull_failures(service))
    if found is not None and _has_called_itself(service, found.get("output", "")):
        found["reason"] = f"{found['reason']} {_LOCALHOST}".strip()
        if "failure" in found:
            found["failure"] += f" {_LOCALHOST}"
    return found


_LOCALHOST = "In a container, localhost is the container itself; reach another service by its name, such as db."


def _has_called_itself(service: ServiceFacts, output: str) -> bool:
    """Check whether a container has exited after a connection to localhost was refused, which suggests that it looked
    for another service there. Without an exit code, the refusal may come from its health check, so it does not
    count."""
    has_exited = service.exit is not None and service.exit.code is not None
    return has_exited and service.has_own_network and is_localhost_refused(output)


_OF_PULLS = ("update-failed", "rollback-failed", "rolled-back", "cannot-start", "image-unknown")


def _list_pull_failures(service: ServiceFacts) -> Iterator[Cause]:
    """Yield the causes that can be a failed pull."""
    if service.is_rejected and service.exit is not None:
        yield decode_any(service.exit.reason.strip())
    yield decode_failure(service.update_message)
    yield decode_any(service.image_problem)


_ENDED = ("exited", "ends-repeatedly", "stopped")
"""The kinds of problems that are only warnings, because the replicas may be meant to end."""


def _is_down(service: ServiceFacts) -> bool:
    """Whether no replica runs. Replicas that keep ending do not count as running."""
    all_end = service.loop is not None and service.loop.slots >= service.replicas
    return not service.is_job and (all_end or not service.running)


def service_problems(state: ClusterState, now_ms: int) -> list[ProblemView]:
    """The problems of all services, at this time on the cluster clock."""
    problems = [problem("job-undone", service=job.name) for job in state.service_table() if job.rerun == "due"]
    refusals: dict[str, NotAllowed] = {}
    explained = 0
    for record in state.services():
        explained += bool(record.pending)
        facts = _facts(state, record, now_ms, explains=explained <= EXPLAINED)
        if (found := problem_of(facts)) is not None:
            problems.append(_advise_on_one_off(state, found))
            if found["kind"] == "not-allowed" and (refusal := _refusal(facts)):
                refusals[record.name] = refusal
    joint = with_joint_setting(refusals)
    problems = [
        view | {"reason": joint[view["service"]].advice} if view["service"] in joint else view for view in problems
    ]
    problems += [problem("database-silent", service=name) for name in state.list_silent_databases(now_ms)]
    held = [*list_held_services(state, problems), *list_awaited_jobs(state, now_ms)]
    crashing = [found["service"] for found in problems if found["kind"] == "crashing"]
    return [*problems, *held, *list_kills(state, now_ms, crashing), *_list_hanging_runs(state, now_ms)]


def _is_one_off(state: ClusterState, name: str) -> bool:
    service = state.service_table().known(name)
    return service.is_one_off and service.has_inferred_restart


def _advise_on_one_off(state: ClusterState, found: ProblemView) -> ProblemView:
    """Add to the failure of a one-off task how its dependents could have waited for it."""
    name = found["service"]
    if found["kind"] not in ("exited", "update-failed") or not _is_one_off(state, name):
        return found
    advice = f"To make services wait until {name} has succeeded, add `condition: service_completed_successfully`"
    return found | {"reason": f"{found['reason']} {advice} to their depends_on.".strip()}


def _list_hanging_runs(state: ClusterState, now_ms: int) -> Iterator[ProblemView]:
    for service in state.service_table():
        if service.cron is None or not service.cron.blocked or not state.running_count(service.name):
            continue
        if not service.spec.time_limit_s and (found := find_hanging_run(service.name, service.cron, now_ms)):
            yield found


def still_simulated(services: Iterable[ServiceRecord]) -> Iterator[ProblemView]:
    """Report the services that are still simulated although others run for real. They all share one problem, with one
    command that fixes them."""
    names = tuple([record.name for record in services if record.is_from_simulation])
    if names:
        are, them = ("is", "it") if len(names) == 1 else ("are", "them")
        yield problem("still-simulated", services=f"{some(names, 'service')} {are} still", them=them, names=names)


def _find_predecessor(state: ClusterState, name: str) -> str:
    """Return the leaving service that has stopped so that this one gets its data."""
    for record in state.services():
        obstacles = record.departure.obstacles if record.departure else ()
        if any(obstacle.successor == name and obstacle.resource == "data" for obstacle in obstacles):
            return record.name
    return ""


def _facts(state: ClusterState, record: ServiceRecord, now_ms: int, *, explains: bool) -> ServiceFacts:
    """The facts about a service. Without `explains`, nodes are not examined."""
    name, update, noticed = record.name, record.update, state.notice_about(record.name)
    facts = ServiceFacts(
        name=name,
        replicas=record.replicas,
        overlaps_by_default=record.replacement.has_canary and not record.spec.update.order,
        running=state.running_count(name),
        pending=record.pending,
        given_up=record.done - record.completed,
        has_database_ended=bool(record.completed) and is_lasting_database(record.spec),
        version=record.version,
        update=_describe_update(update),
        update_message="" if update is None else update.message,
        previous_ran=update is None or update.previous_ran,
        is_job=record.spec.is_job,
        has_failed_in_rollback=record.has_failed_in_rollback,
        has_failed_first_start=has_failed_first_start(record),
        has_clients=bool(record.spec.ports or record.spec.domains),
        image_problem="" if record.lookup is None or record.lookup.nodes else record.lookup.problem,
        runs_once=not record.spec.is_job and (record.spec.restart.condition == "none" or _is_one_off(state, name)),
        has_own_network=bool(record.spec.image) and not record.spec.network_mode,
        notice=None if noticed is None else noticed.notice,
        stopped=state.count_stopped(name),
        broken_node=_blocking_node(state, record),
    )
    facts = _with_ends(facts, state, record, now_ms)
    if facts.has_failed_first_start:
        facts = msgspec.structs.replace(facts, predecessor=_find_predecessor(state, name))
    if facts.update in ("paused", "rollback_paused"):
        facts = _with_versions(facts, state, record)
    if record.stack and facts.update == "paused":
        facts = msgspec.structs.replace(facts, release=state.release_of(name, record.template))
        siblings = state.service_table().of_stack(record.stack)
        if any(other.spec.depends_on.get(name) == "completed" for other in siblings):
            facts = msgspec.structs.replace(facts, stack_of_migration=record.stack)
    if record.stack and facts.update == "rollback_completed" and (newest := state.newest_release(record.stack)):
        facts = msgspec.structs.replace(facts, is_superseded=newest.origin.index > record.updated_index)
    if record.spec.volumes or record.has_volumes:
        facts = msgspec.structs.replace(facts, data=state.volumes.data_problem(name))
    if not record.pending and (record.misplaced or record.spec.volumes or record.spec.is_global):
        facts = _with_delay(facts, state, state.delay_of(name, now_ms), now_ms)
    if record.pending and explains and not facts.is_rejected:
        facts = msgspec.structs.replace(facts, obstacle=obstacle(state, record, now_ms))
    return facts


def _describe_update(update: UpdateStatus | None) -> str:
    """Return the state of an update. A user's rollback runs as an update, but fails as a rollback."""
    if update is None:
        return ""
    return "rollback_paused" if update.state == "paused" and update.restored_version is not None else update.state


def _with_versions(facts: ServiceFacts, state: ClusterState, record: ServiceRecord) -> ServiceFacts:
    """Count the replicas of the version whose update has failed. After a rollback, that is not the current one."""
    running = state.desired_tasks(record.name).on(state.node_table().ready).running()
    if facts.update == "rollback_paused":
        return msgspec.structs.replace(facts, running_new=len(running.not_of_version(record.template)))
    since_ms = record.update.started_ms if record.update else 0
    failed = (TaskState.FAILED, TaskState.REJECTED)
    ended = [past for past in state.history(record.name, KEPT) if past.at_ms >= since_ms and past.state in failed]
    slots = {past.slot for past in ended if past.version == record.template}
    return msgspec.structs.replace(facts, running_new=len(running.of_version(record.template)), failed_new=len(slots))


def _with_delay(facts: ServiceFacts, state: ClusterState, delay: Delay | None, now_ms: int) -> ServiceFacts:
    """Add to the facts what the service's replicas are waiting for, although all of them are placed."""
    match delay:
        case Noticed(notice=WaitsForPort()):
            return facts
        case Noticed(notice=Wait()) if any(facts.name in pool.services for pool in state.volume_table().pools.values()):
            waited_s = (now_ms - state.desired_tasks(facts.name).last_change_ms(0)) / 1_000
            return msgspec.structs.replace(facts, pool_wait=delay, pool_wait_s=waited_s)
        case Noticed(notice=WriterIsEnding() | BrokenCheck()):
            return facts
        case Misplaced() | Noticed():
            return msgspec.structs.replace(facts, misplaced=delay)
    return facts


def _blocking_node(state: ClusterState, record: ServiceRecord) -> str:
    """Find a broken node that has an outdated replica with data."""
    table, is_updating = state.node_table(), record.update is not None and record.update.is_active
    if not (is_updating and table.unwell and state.service_table().all[record.number].is_bound_to_data):
        return ""
    old = state.desired_tasks(record.name).not_of_version(record.template).on(table.ready & table.with_health("broken"))
    return next(iter(table.names(old.node_numbers())), "")


def _with_ends(facts: ServiceFacts, state: ClusterState, record: ServiceRecord, now_ms: int) -> ServiceFacts:
    """Add to the facts how the service's replicas have ended, if any have."""
    newest = state.history(record.name, 1)
    if not newest:
        return facts
    replicas = state.desired_tasks(record.name)
    loop = _worst_loop(state, record, replicas, now_ms)
    attempts = 0 if loop is None else restarts.attempts(state.restarts(record.name)).get(loop.slot, 0)
    last = newest[0] if newest[0].version >= record.template else None
    is_rejected = last is not None and last.state == TaskState.REJECTED and _is_missing(record, replicas, last.slot)
    exits = state.exits(record.name)
    if loop is not None:
        slot, at_ms = loop.slot, loop.last_ms
    elif last is not None:
        slot, at_ms = last.slot, last.at_ms
    else:
        slot, at_ms = -1, now_ms
    exit = exits.get(slot)
    if exit is not None and loop is None and last is not None and exit.task < last.task:
        exit = None  # It belongs to an earlier attempt.
    has_crashed = last is not None and last.state == TaskState.FAILED
    return msgspec.structs.replace(
        facts,
        loop=loop,
        attempts=attempts,
        waits_for_restart=has_crashed and slot in restarts.slots_of(state.restarts(record.name), restarts.WAITS),
        is_rejected=is_rejected,
        exit=exit,
        exit_age_s=max(0, now_ms - at_ms) / 1_000,
    )


def _is_missing(record: ServiceRecord, replicas: Tasks, slot: int) -> bool:
    """Whether the replica of a slot is not running, although it is still needed."""
    there = replicas.in_slots([slot])
    return not there.running() and bool(there or record.pending or record.done > record.completed)


def _worst_loop(state: ClusterState, record: ServiceRecord, replicas: Tasks, now_ms: int) -> Loop | None:
    """Find the worst crash loop among the slots that have a replica or are waiting for a restart."""
    # Replicas that could not be started have not crashed, and an engine that stopped is not their fault.
    others = TaskState.REJECTED, TaskState.SHUTDOWN
    ran = [past for past in state.repeated_ends(record.name, ENDS) if past.state not in others]
    if not record.spec.is_cron:
        # After a rollback, the version that has crashed has a higher number than the current one.
        ran = [past for past in ran if past.version == record.template]
    replicas = replicas.in_slots([past.slot for past in ran])
    waiting = restarts.slots_of(state.restarts(record.name), restarts.WAITS).tolist()
    active = {*waiting, *[task.slot for task in replicas]}
    since = {task.slot: task.updated_ms if task.state == TaskState.RUNNING else now_ms for task in replicas}
    return worst_loop([past for past in ran if past.slot in active], record.template, since, now_ms)


def _how(exit: Exit) -> str:
    """Say how a replica has ended: `exit code 1`, or the first line of the reason. The exit code alone does not explain
    why a replica has never started."""
    what = exit.reason.strip().partition("\n")[0]
    if exit.code is None:
        return describe(what)
    cause = decode(what, NotStarted) or read_kill(what)
    return f"exit code {exit.code}" + (f" ({cause})" if cause else "")


def _output(exit: Exit | None) -> ProblemView:
    """What the replica wrote before it ended, which often says why."""
    output = "" if exit is None else without_colours(exit.reason).strip().partition("\n")[2]
    return {"output": output} if output else {}  # type: ignore[typeddict-item]
