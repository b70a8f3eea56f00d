"""No update or restart stops a running job, or a healthy server that the job needs. What the operator stops, ends at
once."""

from typing import Any

from ..changes import OperatorChange, WantedStack
from ..roles import JOBS, STEP_SUFFIX, role_of
from ..world import SeenContainer, ShopWorld
from .promise import PromiseChecker

MAX_STOP_S = 3.0
"""How long a job or a database may outlive the command that ends it. A slow job runs for much longer."""


class JobsAreUndisturbed(PromiseChecker):
    """Judges each end of a container that neither its program nor a fault has caused.

    Exceptions:
    - The operator ends it: with `stop`, `down`, `remove`, `scale` or a restore, or with a `restart` that names the job.
    - Another replica of the server is ready, and takes over.
    - The server has a flaw, so that the job may be waiting for its repair.
    - A host has failed while the job ran.
    - Cron runs hold up nothing.
    """

    name = "jobs are undisturbed"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._wanted: list[tuple[float, WantedStack]] = []
        """Each after the time of its change."""
        self._ended_s: dict[str, float] = {}
        """By service: when the operator has last ended its replicas."""
        self._doomed: dict[Any, float] = {}
        """The same for the containers that have to end at once, by their keys."""

    def note_change(self, change: OperatorChange) -> None:
        world = self.world
        self._wanted.append((change.began_s, change.wanted))
        ended = self._list_ended(change)
        self._ended_s |= dict.fromkeys(ended, world.now_s)
        for run in world.containers:
            if run.service in ended and run.role in (*JOBS, "db") and change.verb in ("stop", "down", "restart"):
                self._doomed.setdefault(run.key, world.now_s)

    def _list_ended(self, change: OperatorChange) -> list[str]:
        if change.verb == "down":
            return [service for _, wanted in self._wanted for service in wanted.images]
        if change.verb == "restart" and change.option != "stack":
            return [service for service in change.subjects if role_of(service) in JOBS]
        if change.verb == "remove":
            return [*change.subjects, change.subjects[0] + STEP_SUFFIX]
        return list(change.subjects) if change.verb in ("stop", "scale", "restore") else []

    def watch(self) -> None:
        world = self.world
        for run in world.ended:
            is_asked = run.service in self._ended_s and run.started_s < self._ended_s[run.service] + 1
            if not run.was_stopped or is_asked or run.key in world.crashed:
                continue
            if run.role in JOBS:
                self.require(world.disturbed_s > run.started_s, f"the job {run.service} was interrupted")
            elif run.program.is_sound and run.has_met("healthy", run.ended_s) and not self._has_successor(run):
                self._check_jobs_of(run)
        for run in world.containers:
            asked_s = self._doomed.get(run.key, world.now_s)
            is_late = world.now_s - asked_s > MAX_STOP_S and world.disturbed_s < run.started_s
            self.require(not is_late, f"{run.service} still runs, although the operator has ended it")

    def _has_successor(self, server: SeenContainer) -> bool:
        others = [run for run in self.world.runs.values() if run.service == server.service]
        return any(run.ready_s <= server.ended_s < run.ended_s for run in others)

    def _check_jobs_of(self, server: SeenContainer) -> None:
        for job in self.world.runs.values():
            is_running = job.role in JOBS and job.started_s < server.ended_s < job.ended_s
            if is_running and self.world.disturbed_s < job.started_s and server.service in self._list_needed(job):
                is_ending = self._ended_s.get(job.service, 0) > job.started_s - 1
                self.require(is_ending, f"{server.service} was stopped under the running job {job.service}")

    def _list_needed(self, job: SeenContainer) -> list[str]:
        """List what a job needed when it started."""
        for began_s, wanted in reversed(self._wanted):
            if began_s <= job.started_s and wanted.images.get(job.service) == job.image:
                return [need.needed for need in wanted.list_needs(job.service)]
        return []
