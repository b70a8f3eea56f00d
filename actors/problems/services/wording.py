"""Chooses and words the problem of a service, from its facts alone.

At most one problem is reported for each service: the first that applies, because it explains the others.
"""

from collections.abc import Callable, Iterator
from shlex import quote

import msgspec

from ...causes.colours import without_colours
from ...causes.delays import Filter, Misplaced
from ...causes.kinds import (
    BrokenCheck,
    Cause,
    NotAllowed,
    NotStarted,
    OtherWriter,
    PathMissing,
    PausedByRequest,
    Quote,
    ReplicasFailed,
    RunByCompose,
    SecondDatabase,
    SecondWriter,
    StartOverdue,
    VolumeVanished,
)
from ...causes.memory import read_kill
from ...causes.other_programs import find_taken_port, has_found_older_data, is_localhost_refused, is_locked_out
from ...causes.stored import decode, decode_any, decode_failure, describe, split_advice, split_details
from ...responses import ProblemView
from ...state.specs.directories import is_directory
from ...state.tables.exit_history import Exit
from ...state.tables.volumes import name_nodes
from ...state.volumes.problems import DataProblem
from ..allowing import refused
from ..images import describe_denial, explained, without_answer
from ..kinds import INSPECT, problem
from ..words import counted, has, sentence, span
from .facts import ServiceFacts

DELAYED_S = 15
"""After this time, a service that waits for its restart is down, although it may have crashed only once."""
POOL_WAIT_S = 30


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
    is_rollback = service.update == "rollback_paused"
    if old and new:
        earlier, later = ("restored", "one from before the rollback") if is_rollback else ("previous", "new one")
        runs = f"The {earlier} version is running in {counted(old, 'replica')}, and the {later} in {new:,}"
        return runs + (", so requests reach both." if service.has_clients else ".")
    if is_rollback:
        runs = "The version from before the rollback is still running" if new else "The restored version is running"
    else:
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
    if refusal := find_refusal(service):
        return refused(service.name, refusal, service.exit_age_s)
    if taken := _taken_port(service):
        return taken
    what, answer = without_answer(decode_any(service.exit.reason.strip()))
    what, _, more = what.partition("\n")
    what, advice = split_details(what) if len(what) > LONG else (what, "")
    reason = " ".join(filter(None, (sentence(advice), sentence(answer), more)))
    return problem(
        "cannot-start",
        service=service.name,
        problem=what.rstrip(".") or "its replicas are rejected",
        reason=reason,
        age_s=service.exit_age_s,
    )


def find_refusal(service: ServiceFacts) -> NotAllowed | None:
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
_MOUNT_ITS_DISK = "If its disk is not mounted, mount it, and the service starts by itself. "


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
        disk=_MOUNT_ITS_DISK if is_directory(data.volume) else "",
        elsewhere=name_nodes(data.others) or "another node",
        reason=_waits_for_node(data, other or "NODE") if kind == "volume-away" else data.reason,
    )


def _missing_data(service: ServiceFacts) -> Found:
    match service.notice:
        case VolumeVanished(volume=volume, node=node):
            return problem("volume-vanished", service=service.name, volume=volume, node=node)
        case PathMissing(path=path, node=node):
            return problem("path-missing", service=service.name, path=path, node=node)
    return None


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
    migrations = " Migrations are not undone." if service.has_job_in_stack else ""
    reason = _explain_failure(service, _describe_versions(service) + migrations)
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
    _missing_data,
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
    if found is not None and (advice := _advise_on_output(service, found.get("output", ""))):
        found["reason"] = f"{found['reason']} {advice}".strip()
        if "failure" in found:
            found["failure"] += f" {advice}"
    return found


def _advise_on_output(service: ServiceFacts, output: str) -> str:
    """Say what to do about a common error in the output of a replica. Empty for all other output."""
    if has_found_older_data(output):
        return _OLDER_DATA
    return _LOCALHOST if _has_called_itself(service, output) else ""


_LOCALHOST = "In a container, localhost is the container itself; reach another service by its name, such as db."
_OLDER_DATA = (
    "Its data is unchanged. Return to the previous image, and move the data with a dump: "
    "see docs/backups.md#upgrade-postgresql."
)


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
