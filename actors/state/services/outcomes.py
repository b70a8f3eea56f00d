"""Records whether the current version of a service works.

A version has worked once its update is complete, a job once it has completed, and a new service once it runs. A site
also has to have listened (`evidence.py`), and must not serve nobody (`serves_nobody.py`). Nor may the verdict on its
release have found an obstacle (`releases/verdicts.py`). Later trouble does not count against it, unless its replicas
have kept crashing since its start.

A version that has nothing to run holds nothing up, and a rollback can return to it. It is judged once it runs.
"""

import math
from statistics import median_low

from msgspec.structs import replace

from ..rules import Rules
from ..specs.service import is_temporary
from ..tables import exit_history, restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import subject_of
from ..tables.services import Service, has_finished
from ..values.releases import Progress, ReleaseObstacle, Runs, Version
from ..values.task_states import TaskState
from . import served
from .serves_nobody import read_stage
from .starts import evidence

CRASHES = 3
"""After this many crashes of a replica, the status also says that it keeps crashing."""
LASTING_FACTOR = 3
"""A replica has lasted if it has run this many times as long as the crashed ones, within the following bounds."""
MIN_LASTING_MS = 10_000
MAX_LASTING_MS = 300_000


def observe_version(tables: ClusterTables, service: Service, version: Version) -> Version:
    """Return the current version of a service, updated with the present state of its replicas."""
    runs = _observe_runs(tables, service, version.runs, tables.clock_ms)
    if tables.rules < Rules.SUCCESS_NEEDS_EVIDENCE:
        return replace(version, progress=_advance_progress(tables, service, version), runs=runs)
    observed = _observe_evidence(tables, service, version)
    stage, obstacle = read_stage(service), _find_obstacle(tables, service, version)
    if stage or obstacle:
        has_failed = stage == "confirmed" or bool(obstacle and obstacle.failure)
        observed = _without_success(version, observed, has_failed=has_failed)
    return replace(observed, runs=runs)


def _find_obstacle(tables: ClusterTables, service: Service, version: Version) -> ReleaseObstacle | None:
    """Return what the verdict on the newest release holds against a version that had to work in it."""
    name = service.name
    history = tables.releases.of_stack(service.stack) if service.stack else None
    if history is None or not history.releases or name not in history.releases[-1].obstacles:
        return None
    release = history.releases[-1]
    if release.services.get(name) != version.id or release.obstacles[name].spares_version:
        return None
    return release.obstacles[name] if name in release.changes or name in release.retried else None


def _without_success(before: Version, observed: Version, *, has_failed: bool) -> Version:
    """Keep a version that serves nobody, or has an obstacle, from counting as worked."""
    if has_failed:
        return replace(observed, progress="failed", trial="")
    if observed.progress != "worked":
        return observed
    return replace(observed, progress="failed" if before.progress == "failed" else "pending", trial="")


def _observe_evidence(tables: ClusterTables, service: Service, version: Version) -> Version:
    """Advance a version as far as its replicas have proved."""
    if evidence.has_failed_first_start(service):
        return replace(version, progress="failed", trial="")
    if (version.progress == "worked" and not version.trial) or service.is_stopped:
        return version
    if service.spec.is_cron and service.awaits_admission and not version.trial:
        return version
    if service.spec.is_cron:
        return _observe_cron_runs(service, version)
    if version.trial:
        if not service.replicas:
            return version
        version = replace(version, progress="pending", trial="")  # It has been scaled up.
    progress = _advance_progress(tables, service, version)
    if progress == "worked":
        return replace(version, progress=progress, trial="" if service.replicas else "due")
    return replace(version, progress="failed" if _has_failed_unproven(tables, service, version) else progress)


def _has_failed_unproven(tables: ClusterTables, service: Service, version: Version) -> bool:
    """Check whether replicas have failed before any has worked, while no update is there to count them."""
    if service.update is not None and service.update.completed_ms is None:
        return False
    if version.runs.crashes and evidence.has_unopened_port(tables, service):
        return True
    return restarts.has_failures(service.restarts) and not served.is_up(tables, service)


def _observe_cron_runs(service: Service, version: Version) -> Version:
    """Judge a cron service by the runs of its current version. One success is enough."""
    rows = exit_history.rows_of(service.history)
    ends = rows[rows[:, exit_history.VERSION] >= version.number, exit_history.STATE].tolist()
    if TaskState.COMPLETE in ends:
        return replace(version, progress="worked", trial="")
    has_failed = version.trial == "failed" or TaskState.FAILED in ends or TaskState.REJECTED in ends
    return replace(version, progress="worked", trial="failed" if has_failed else "due")


def _advance_progress(tables: ClusterTables, service: Service, version: Version) -> Progress:
    progress = version.progress
    if progress != "worked" and not service.is_stopped:
        observed = _observe_progress(tables, service)
        if observed == "worked" and _lacks_evidence(tables, service, version):
            observed = progress
        # Restarting or trying again takes nothing back before there is a result.
        if progress == "pending" or observed in ("worked", "failed"):
            progress = observed
    return progress


def _lacks_evidence(tables: ClusterTables, service: Service, version: Version) -> bool:
    """Whether a completed update has proved nothing, as when its service was stopped or scaled to zero."""
    if not service.replicas:
        return version.progress == "failed"
    if evidence.has_unopened_port(tables, service):
        return True
    return service.update is not None and not service.spec.is_job and not served.is_up(tables, service)


def _observe_progress(tables: ClusterTables, service: Service) -> Progress:
    spec, update = service.spec, service.update
    is_paused_by_failure = update is not None and update.is_paused and update.failures > 0
    if spec.is_job:
        if spec.is_cron or not spec.replicas or has_finished(service):
            return "worked"
        return "failed" if is_paused_by_failure or restarts.has_failures(service.restarts) else "pending"
    if update is not None:
        continues_after_failure = (update.is_updating or update.is_completed_update) and update.message
        if is_paused_by_failure or continues_after_failure:
            return "failed"
        return "pending" if update.completed_ms is None else "worked"
    if served.is_up(tables, service) or not spec.replicas:
        return "worked"
    if service.history:
        return "worked" if served.has_served(tables, service) else "failed"
    return "pending" if served.awaits_first_start(tables, service) else "starting"


def _observe_runs(tables: ClusterTables, service: Service, runs: Runs, now_ms: int) -> Runs:
    if runs.has_lasted or service.spec.is_job or (runs.started_ms is not None and not runs.crashes):
        return runs
    running = tables.replicas_of(service).of_version(service.template).running()
    if not running:
        return runs
    if not runs.crashes:
        return replace(runs, started_ms=running.first_change_ms())
    return Runs(has_lasted=True) if _has_lasted(now_ms - running.first_change_ms(), runs) else runs


def _has_lasted(duration_ms: int, runs: Runs) -> bool:
    needed_ms = max(MIN_LASTING_MS, LASTING_FACTOR * median_low(runs.durations_ms))
    return duration_ms >= min(needed_ms, MAX_LASTING_MS)


def measure_version_age_s(tables: ClusterTables, service: Service, now_ms: int) -> float:
    """Return how long ago the current version first started. That is 0 before its start, and infinite if it is unknown.
    Restarts do not count."""
    version = _find_current(tables, service)
    if version is None or service.spec.is_job or not evidence.is_real(tables, service):
        return math.inf
    runs = _observe_runs(tables, service, version.runs, now_ms)
    if runs.started_ms is None:
        return math.inf if runs.has_lasted or runs.crashes else 0.0
    return (now_ms - runs.started_ms) / 1_000


def record_outcome(tables: ClusterTables, service: Service) -> None:
    """Store the outcome that the replicas of a service currently show. This must be called before a change stops
    them."""
    if (version := _find_current(tables, service)) is not None:
        _store_current(tables, service, observe_version(tables, service, version))


def record_failure(tables: ClusterTables, service: Service) -> None:
    """Record that the current version has failed although its replicas run. This must be called before they stop."""
    if (version := _find_current(tables, service)) is not None:
        observed = observe_version(tables, service, version)
        _store_current(tables, service, replace(observed, progress="failed"))


def record_crashes(tables: ClusterTables, service: Service, count: int, duration_ms: int) -> None:
    """Record that `count` replicas of the current version have crashed, the oldest of them after running for
    `duration_ms`."""
    version = _find_current(tables, service)
    if version is None or version.runs.has_lasted or service.spec.is_job:
        return
    runs = version.runs
    if not runs.crashes and runs.started_ms is not None:
        duration_ms = max(duration_ms, tables.clock_ms - runs.started_ms)
    runs = replace(runs, crashes=runs.crashes + count, durations_ms=(*runs.durations_ms, duration_ms)[-CRASHES:])
    is_given_up = service.done - service.completed >= service.replicas
    is_repeated = runs.crashes > (CRASHES - 1) * service.replicas
    if _has_lasted(max(runs.durations_ms), runs):
        runs = Runs(has_lasted=True)
    elif is_given_up or is_repeated:
        runs = replace(runs, keeps_crashing=True)
    _store_current(tables, service, replace(version, runs=runs))


def list_recovered(tables: ClusterTables, now_ms: int) -> list[Service]:
    """List the services that count as recovered from their crashes at `now_ms`. Without this check, an idle log would
    never record that this time has come."""
    recovered = []
    for name in sorted(tables.releases.crashing):
        service = tables.services.find(name)
        version = None if service is None else _find_current(tables, service)
        if service is None or version is None or not version.runs.keeps_crashing:
            continue
        if _observe_runs(tables, service, version.runs, now_ms).has_lasted:
            recovered.append(service)
    return recovered


def _find_current(tables: ClusterTables, service: Service) -> Version | None:
    if tables.rules < Rules.RELEASES_ARE_RECORDED or service.is_removed or is_temporary(service.spec):
        return None
    version = tables.releases.of_service(service).last_version(service.name)
    if version is None or version.service_number != service.number:
        return None
    # If the present entry has changed the service, its new version has yet to be recorded.
    return version if version.template == service.next_template else None


def _store_current(tables: ClusterTables, service: Service, version: Version) -> None:
    """Store what has been learned about the current version of a service."""
    table = tables.releases
    history = table.histories.setdefault(subject_of(service.stack, service.name), table.of_service(service))
    history.update_version(service.name, version)
    if version.runs.keeps_crashing:
        table.crashing[service.name] = None
    else:
        table.crashing.pop(service.name, None)
