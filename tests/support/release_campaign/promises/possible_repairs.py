"""Whatever has happened before, a change without a flaw succeeds, and what was turned off can be turned on again. A
change that cannot succeed fails, instead of letting the operator wait."""

from ..changes import OperatorChange
from ..roles import CRON, SERVERS, role_of
from ..world import SeenContainer, ShopWorld
from .promise import PromiseChecker

FAULT_ECHO_S = 2.0
"""A verdict may still report a fault that has ended this shortly before its change."""


class RepairsArePossible(PromiseChecker):
    """Judges the last change, unless a fault has got in its way.

    Exceptions:
    - The first failure of a changed job fails its update, even if its policy retries it. So can a slow server, if its
      health check has no `start_period`.
    - A new cluster that finds both files and backups asks which of them to use.
    - A new site fails if one of its stores is down, which `up SERVICE` and `service update` do not repair.
    - `up --no-deps` and `service update` only have to succeed for a server that has run. Its needs must have worked in
      their wanted versions, except that `--no-deps` ignores those that have failed. One that hangs has not.
    - A service only has to return if no release has come since it was turned off, and the servers that it needs work.
    - `start` uses the admitted version, even if that is broken and an older one was still serving before the stop.
    - A cron run may wait while a server that it needs is down, if it is the first one since the service was started.
    - A change may stay in progress while a program hangs or keeps crashing, or an update was paused on request.
    - `up SERVICE` removes nothing, so it may wait for a service that has the same volume under its previous name.
    """

    name = "repairs are possible"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._latest: OperatorChange | None = None
        self._turned_off: set[str] = set()
        """The servers that were working when the operator turned them off."""
        self._returning: set[str] = set()
        self._scheduled: dict[str, float] = {}
        """By cron service that a successful deployment has had, and that has not been turned off since: from when."""
        self._is_paused = False

    def note_change(self, change: OperatorChange) -> None:
        self._latest, self._returning = change, set()
        active = change.wanted.images.keys() - change.wanted.turned_off
        self._scheduled = {cron: since_s for cron, since_s in self._scheduled.items() if cron in active}
        if change.verb == "pause":
            self._is_paused = True
        elif change.verb == "deploy" and not change.subjects:
            self._is_paused = False
        if change.verb not in ("stop", "start", "scale", "restart"):
            self._turned_off = set()
        for service in change.subjects:
            if service in change.wanted.turned_off and service in self._list_settled():
                self._turned_off.add(service)
            elif service in self._turned_off and service not in change.wanted.turned_off:
                self._turned_off.remove(service)
                self._returning.add(service)

    def _list_settled(self) -> set[str]:
        """List the servers that work, unless a step is about to open their files."""
        if any(run.role == "step" for run in self.world.containers):
            return set()
        return {run.service for run in self.world.list_working()}

    def note_verdict(self, change: OperatorChange) -> None:
        if change is not self._latest or self.world.disturbed_s >= change.began_s - FAULT_ECHO_S:
            return
        if change.verb == "deploy" and change.subjects and self._has_predecessor(change):
            return
        assert change.verdict is not None
        said = f"{change.verdict['state']}: {change.verdict['message']}"
        problems = [
            service["problem"]["kind"] for service in change.verdict.get("services", ()) if "problem" in service
        ]
        if self._must_succeed(change) and "volume-new" not in problems:
            self.require(change.has_succeeded, f"a sound {change.verb} has ended with {said}")
        if change.is_release and not change.verdict["is_final"] and not self._is_paused:
            self.require(self._is_anything_moving(), f"nothing can move, but the {change.verb} is still {said}")
        if change.verb == "deploy" and change.has_succeeded:
            crons = [service for service in change.images if role_of(service) == CRON]
            self._scheduled = dict.fromkeys(crons, change.began_s) | self._scheduled

    def _has_predecessor(self, change: OperatorChange) -> bool:
        roles = [role_of(service) for service in change.subjects]
        return any(run.role in roles and run.service not in change.subjects for run in self.world.containers)

    def _must_succeed(self, change: OperatorChange) -> bool:
        world = self.world
        if change.verb not in ("deploy", "update"):
            return False
        programs = [world.find_program(service, image) for service, image in change.images.items()]
        if not all(program.is_sound for program in programs):
            return False
        if any(program.is_risky and program.role in SERVERS for program in programs) or self._is_job_retried(change):
            return False
        if not change.subjects:
            return True
        has_site = any(role_of(service) == "site" for service in change.subjects)
        if has_site and not self._are_stores_working(change):
            return False
        if change.verb == "deploy" and change.option != "--no-deps":
            return True
        return all(self._may_overtake(service, change) for service in change.subjects if role_of(service) != "step")

    def _is_job_retried(self, change: OperatorChange) -> bool:
        """Check whether a job that had another image before has had its one failure during a change."""
        runs = self.world.runs.values()
        failed = [
            run for run in runs if run.program.flaw == "fails once" and run.exit_code and run.ended_s > change.began_s
        ]
        return any(other.service == run.service and other.image != run.image for run in failed for other in runs)

    def _are_stores_working(self, change: OperatorChange) -> bool:
        """Check whether the stores of the newest site have worked throughout a change."""
        world = self.world
        sites = [run for run in world.runs.values() if run.role == "site" and run.image in change.images.values()]
        working = [run.service for run in world.list_working() if run.started_s < change.began_s]
        return not sites or all(store in working for store in world.list_stores(sites[-1]))

    def _may_overtake(self, service: str, change: OperatorChange) -> bool:
        """Check whether a server has run, and has no need that it has to wait for."""
        world, wanted = self.world, change.wanted
        runs = [run for run in world.runs.values() if run.service == service and run.started_s < change.began_s]
        if role_of(service) not in SERVERS or not any(self._was_working(run, change.began_s) for run in runs):
            return False
        for need in wanted.list_needs(service):
            image = wanted.images[need.needed]
            program = world.find_program(need.needed, image)
            if change.option == "--no-deps" and not program.is_sound and program.flaw != "hangs":
                continue
            earlier = [run for run in world.runs.values() if run.service == need.needed]
            if not earlier or earlier[-1].image != image or not earlier[-1].program.is_sound:
                return False
            condition = "healthy" if role_of(need.needed) in SERVERS else "completed"
            if not earlier[-1].has_met(condition, change.began_s):
                return False
        return True

    def _was_working(self, run: SeenContainer, at_s: float) -> bool:
        return run.program.is_sound and run.ready_s <= at_s < run.ended_s

    def _is_anything_moving(self) -> bool:
        world = self.world
        recent = [run for run in world.runs.values() if run.ended_s > world.now_s - 30 and run.role != CRON]
        return any(not run.program.is_sound or run.started_s > world.now_s - 30 for run in recent)

    def find_debt(self) -> str:
        change = self._latest
        if change is None:
            return ""
        working = {run.service for run in self.world.list_working()}
        started = [run for run in self.world.runs.values() if run.started_s >= change.began_s]
        broken = {run.service for run in started if not run.program.is_sound}
        for service in sorted(self._returning - working - broken):
            if working.issuperset(_list_needed_servers(service, change)):
                return f"{service} was turned off and on, and has not returned"
        if change.verb != "run" or change.subjects[0] not in self._scheduled:
            return ""
        [cron] = change.subjects
        runs = [
            run for run in self.world.runs.values() if run.service == cron and run.started_s > self._scheduled[cron]
        ]
        may_wait = not runs and not working.issuperset(_list_needed_servers(cron, change))
        has_run = any(run.ended_s >= change.began_s for run in runs)
        return "" if may_wait or has_run else f"the cron service {cron} has not run"


def _list_needed_servers(service: str, change: OperatorChange) -> list[str]:
    return [need.needed for need in change.wanted.list_needs(service) if role_of(need.needed) in SERVERS]
