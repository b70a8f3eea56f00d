"""A version only starts after everything that it needs, directly or not, has met its condition with the version that
was wanted together with it. A failure does not end that wait, and neither does a rollback of the needed service."""

import math
from dataclasses import dataclass

from ..changes import OperatorChange
from ..graph import Dependency
from ..roles import JOBS, role_of
from ..world import SeenContainer, ShopWorld
from .promise import PromiseChecker


@dataclass
class _Demand:
    """A change has asked for a version of a service, and stands for it until a later one replaces it at `until_s`."""

    change: OperatorChange
    added_s: dict[str, float]
    """By service that had been removed before: since when its runs count."""
    until_s: float = math.inf


class VersionsWaitForTheirNeeds(PromiseChecker):
    """Each start needs a change that has asked for that image, and whose conditions were met while it stood. The
    rollback of one service only asks for that service, so the others still need the version that was rolled back.

    Exceptions:
    - A version that has once met a condition still counts after it has crashed or was stopped.
    - A rollback does not wait for a service that has failed, is turned off or has just been rolled back, or that
      needs such a service. Neither does `up --no-deps`, unless it names that service.
    - Nobody waits for a service that the operator has removed, or for a server's version that they have scaled to 0.
    """

    name = "versions wait for their needs"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._demands: dict[str, list[_Demand]] = {}
        self._added_s: dict[str, float] = {}
        self._scaled_to_zero: set[tuple[str, str]] = set()

    def note_change(self, change: OperatorChange) -> None:
        if change.verb == "scale":
            off = [name for name in change.subjects if name in change.wanted.turned_off]
            self._scaled_to_zero |= {(name, change.wanted.images[name]) for name in off}
        if not (change.is_release or change.verb == "remove"):
            return
        is_single_rollback = change.verb == "rollback" and change.subjects
        for service in change.images if is_single_rollback else change.wanted.images:
            demands = self._demands.setdefault(service, [])
            for earlier in demands:
                # What a repair ignores stays ignored until the operator asks for that service again.
                is_lenient = earlier.change.verb == "rollback" or earlier.change.option == "--no-deps"
                if not is_lenient or service in change.images:
                    earlier.until_s = min(earlier.until_s, self.world.now_s)
            demands.append(_Demand(change, dict(self._added_s)))

    def note_rest(self) -> None:
        """A service that returns after its removal is a new one."""
        existing = {service["name"] for service in self.world.list_services()}
        for service in self._demands.keys() - existing:
            del self._demands[service]
            self._added_s[service] = self.world.now_s

    def watch(self) -> None:
        for run in self.world.started:
            if not run.role:
                continue
            demands = self._demands.get(run.service, [])
            demands = [demand for demand in demands if demand.change.wanted.images.get(run.service) == run.image]
            self.require(demands, f"{run.service} starts with {run.image}, which nobody has asked for")
            reasons = [self._find_unmet(run, demand) for demand in demands]
            self.require(not all(reasons), f"{run.service} ({run.image}) starts before {reasons[-1]}")

    def _find_unmet(self, run: SeenContainer, demand: _Demand) -> str:
        at_s, wanted = min(run.started_s, demand.until_s), demand.change.wanted
        for need in wanted.list_needs(run.service):
            has_met = any(other.has_met(need.condition, at_s) for other in self._list_runs(need.needed, demand))
            if not has_met and not self._is_excused(run.service, need, demand):
                return f"{need.needed} ({wanted.images[need.needed]}) is {need.condition}"
        return ""

    def _list_runs(self, service: str, demand: _Demand) -> list[SeenContainer]:
        runs = self.world.list_runs(service, demand.change.wanted.images[service])
        return [run for run in runs if run.started_s >= demand.added_s.get(service, 0)]

    def _is_excused(self, service: str, need: Dependency, demand: _Demand) -> bool:
        change = demand.change
        if need.condition != "completed" and (need.needed, change.wanted.images[need.needed]) in self._scaled_to_zero:
            return True
        is_left_out = change.option == "--no-deps" and service in change.subjects and need.needed not in change.subjects
        if change.verb != "rollback" and not is_left_out:
            return False
        causes = [need.needed, *[other.needed for other in change.wanted.list_needs(need.needed)]]
        if any(self._has_failed(cause, demand) or cause in change.wanted.turned_off for cause in causes):
            return True
        return any(self._is_rolled_back(cause) for cause in causes[1:])

    def _is_rolled_back(self, service: str) -> bool:
        """Check whether a user or a flaw has rolled a service back since it was last deployed."""
        for demand in reversed(self._demands.get(service, [])):
            change = demand.change
            if change.verb == "rollback" and change.subjects:
                return True
            if service in change.images:
                return not self.world.find_program(service, change.images[service]).is_sound
        return False

    def _has_failed(self, service: str, demand: _Demand) -> bool:
        runs = self._list_runs(service, demand)
        program = self.world.find_program(service, demand.change.wanted.images[service])
        if role_of(service) not in JOBS:
            was_too_slow = program.is_risky and any(run.ended_s < run.ready_s for run in runs)
            return was_too_slow or not program.is_sound
        return program.flaw == "missing" or any(not run.is_running and not run.has_completed for run in runs)
