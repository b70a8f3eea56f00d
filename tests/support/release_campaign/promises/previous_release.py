"""What served before a release still serves after its failure, and recovers from a crash, unless the plan said that
it stops first and is not rolled back."""

from typing import Any

from ..changes import OperatorChange
from ..roles import NAMES, STACK, STEP_SUFFIX, role_of
from ..world import SeenContainer, ShopWorld
from .promise import PromiseChecker


class PreviousReleaseServes(PromiseChecker):
    """A service that leaves the file only has to stay for the visitors who need it, or as a worker whose successor
    waits for a job. A worker never runs beside its successor.

    Exceptions:
    - The operator stops, scales or removes the service, or rolls back.
    - A `pre_start` step has opened the service's files.
    - A renamed database has opened its predecessor's volume.
    - A site only has errors, because the plan has given up one of its stores.
    - `up SERVICE` removes nothing, so a renamed worker runs under both names.
    """

    name = "the previous release serves"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._services: set[str] = set()
        """The services that served before the releases that have not succeeded."""
        self._for_visitors: set[str] = set()
        """The site and its stores, if visitors were served then."""
        self._leaving: dict[str, float] = {}
        """Since when each service has been missing from the file."""
        self._release: OperatorChange | None = None
        self._ending: set[Any] = set()
        """The containers that `down` or a removal has asked to end. They may still run when the next release begins."""
        self._stores: dict[str, list[str]] = {}
        """By site: the services that it needed before the release."""
        self._exempted: set[str] = set()
        self._renamed_worker = ""
        """The worker that has to serve until its successor starts, if the last change has renamed it."""

    def note_change(self, change: OperatorChange) -> None:
        self._renamed_worker = self._find_renamed_worker(change)
        if change.verb == "down":
            self._ending = {container.key for container in self.world.containers}
        elif change.verb == "remove":
            self._ending |= {run.key for run in self.world.containers if run.service in change.subjects}
        if change.verb in ("deploy", "update"):
            self._note_release(change)
        elif change.verb in ("rollback", "down"):
            self._forget()  # The operator has asked for something else than what served.
        elif change.verb in ("stop", "remove", "scale"):
            for service in change.subjects:
                self._exempt(service)

    def _find_renamed_worker(self, change: OperatorChange) -> str:
        workers = {run.service for run in self.world.containers if run.role == "worker"}
        working = [run.service for run in self.world.list_working() if run.role == "worker"]
        successors = [service for service in change.images if role_of(service) == "worker"]
        if change.verb != "deploy" or change.subjects or len(workers) != 1 or not (working and successors):
            return ""
        waits_for_job = any(need.condition == "completed" for need in change.wanted.list_needs(successors[0]))
        return working[0] if waits_for_job and successors[0] not in workers else ""

    def _note_release(self, change: OperatorChange) -> None:
        world = self.world
        if self._release is None:
            serving = [container for container in world.list_working() if container.key not in self._ending]
            self._services = {container.service for container in serving}
            self._stores = {site.service: world.list_stores(site) for site in serving if site.role == "site"}
            self._exempted = set()
            visited = change.visited
            if all(site.is_working for site in visited):
                self._for_visitors = {name for site in visited for name in (site.service, *world.list_stores(site))}
            if not self._for_visitors <= self._services:
                self._for_visitors = set()
        self._release = change
        for planned in change.plan["services"]:
            name, replacement = planned["name"], planned.get("replacement", {})
            is_replaced = planned["replaces"] or planned["stops"] or planned["changes"]
            if planned["is_removed"]:
                self._services.discard(name)
                self._leaving.setdefault(name, change.began_s)
            elif is_replaced and replacement["order"] == "stop-first" and replacement["on_failure"] != "rollback":
                self._exempt(name)

    def _exempt(self, service: str) -> None:
        self._services.discard(service)
        self._exempted.add(service)
        if service == self._renamed_worker:
            self._renamed_worker = ""
        if service in self._for_visitors:
            self._for_visitors = set()

    def _forget(self) -> None:
        self._services, self._for_visitors, self._leaving, self._release = set(), set(), {}, None
        self._renamed_worker = ""

    def watch(self) -> None:
        for run in self.world.started:
            if run.role == "step" and self._has_opened_files(run):
                for name in NAMES[role_of(run.service.removesuffix(STEP_SUFFIX))]:
                    self._exempt(f"{STACK}_{name}")
            elif run.role == "worker" and self._renamed_worker not in ("", run.service):
                self._check_succession(run)

    def _has_opened_files(self, step: SeenContainer) -> bool:
        uses = [use for use in self.world.list_uses() if use.wanted.key == step.key]
        return any(not mount.shared for use in uses for mount in use.wanted.spec.volumes)

    def _check_succession(self, successor: SeenContainer) -> None:
        for run in self.world.runs.values():
            is_beside = run.service == self._renamed_worker and run.started_s < successor.started_s < run.ended_s
            self.require(not is_beside, f"{successor.service} starts beside {run.service}")
        self._renamed_worker = ""

    def note_verdict(self, change: OperatorChange) -> None:
        if change is self._release and change.has_succeeded:
            self._forget()

    def find_debt(self) -> str:
        self._exempt_replaced_stores()
        working = {container.service for container in self.world.list_working()}
        if lost := sorted(self._services - working - self._list_stranded_sites()):
            return f"{lost[0]} served before the failed release, and does not any more"
        if self._renamed_worker and self._renamed_worker not in working and self._is_successor_held():
            return f"{self._renamed_worker} has stopped, although its successor still waits for a job"
        if self._for_visitors and (reason := self.world.why_visitors_fail()):
            return f"visitors were served before the failed release, but now {reason}"
        return ""

    def _is_successor_held(self) -> bool:
        """Check whether the new worker needs a job that has not completed."""
        assert self._release is not None
        world, wanted = self.world, self._release.wanted
        [successor] = [service for service in wanted.images if role_of(service) == "worker"]
        jobs = [need.needed for need in wanted.list_needs(successor) if need.condition == "completed"]
        return any(not any(run.has_completed for run in world.list_runs(job, wanted.images[job])) for job in jobs)

    def _list_stranded_sites(self) -> set[str]:
        """List the sites that answer, and whose previous version would only have errors, because it lacks a store that
        the plan has given up."""
        ready = {container.service for container in self.world.containers if container.is_ready}
        gone = self._exempted - ready
        return {site for site, stores in self._stores.items() if site in ready and gone.intersection(stores)}

    def _exempt_replaced_stores(self) -> None:
        """The plan of a renamed store says that it stops first, and stays away from data that its successor opens."""
        if not self._leaving:
            return
        uses = self.world.list_uses()
        for service, since_s in self._leaving.items():
            volumes = {use.name for use in uses if use.wanted.service == service}
            later = [use for use in uses if use.name in volumes and use.started_ns / 1e9 >= since_s]
            if role_of(service) == "db" and any(use.wanted.service != service for use in later):
                self._exempt(service)
