"""What a change does was in its plan. No data, guard or closed port is given up without a danger."""

from collections import Counter
from typing import Any

from ..changes import OperatorChange
from ..roles import JOBS, SLOW_START_S, STEP_SUFFIX, role_of
from ..world import SeenContainer, ShopWorld
from .promise import OpenPlans, PromiseChecker

DATA_LEFT = ("data-left", "data-deleted", "starts-empty", "other-data")
GUARD_REMOVED = ("guard-removed",)
CREDENTIAL_REMOVED = ("credential-removed",)
PORT_OPENED = ("port-opened",)
LOCAL_PORT_OPENED = "local-port-opened"
JOB_RETURNS = ("job-returns",)
_REACH = ("closed", "local", "public")


class EffectsArePlanned(PromiseChecker):
    """Compares what starts, ends and opens with the plans of the changes that may still have effects.

    Exceptions:
    - What the operator names in a command, such as the service to stop, needs no plan. Neither does its step.
    - Whoever removes a site also removes the guards that it has given its predecessor.
    - The restart of a step is over before that of its service, whose spare replica may end during the next change.
    """

    name = "effects are planned"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._plans = OpenPlans()
        self._at_rest: dict[str, Counter[Any]] = {}
        """By service: what its working replicas ran when everything had last settled."""
        self._data: set[tuple[str, str]] = set()
        """The volumes that they used then, each after the role of its writer."""
        self._guards: dict[str, set[str]] = {}
        """By host: what its web server last asked of visitors."""
        self._has_db_password = False
        self._db_port = "closed"
        self._completed_jobs: set[str] = set()
        self._dropped_jobs: set[str] = set()
        """The roles that have completed, and that a successful deployment has dropped since."""

    def note_change(self, change: OperatorChange) -> None:
        self._plans.changes.append(change)
        if change.ends_cluster:
            self._guards, self._has_db_password, self._completed_jobs, self._dropped_jobs = {}, False, set(), set()
        if change.verb == "deploy":
            self._dropped_jobs -= set(map(role_of, change.images))

    def note_verdict(self, change: OperatorChange) -> None:
        is_latest = self._plans.changes[-1:] == [change]
        if change.verb == "deploy" and change.has_succeeded and is_latest and not change.subjects:
            self._dropped_jobs |= self._completed_jobs - set(map(role_of, change.images))

    def watch(self) -> None:
        for container in self.world.started:
            self._check_start(container)
        for container in self.world.ended:
            if container.role in JOBS and container.has_completed:
                self._completed_jobs.add(container.role)
            elif container.role == "site" and container.program.flaw == "slow":
                self._check_end_of_start(container)
        self._check_guards()
        self._check_port()

    def _has_consent(self, role: str, kinds: tuple[str, ...]) -> bool:
        return any(change.has_consent(role, kinds) for change in self._plans.changes)

    def _check_start(self, container: SeenContainer) -> None:
        role, service = container.role, container.service
        if role in JOBS:
            self.require(service in self._list_planned(), f"the job {service} runs, but was in no plan")
        if role in self._dropped_jobs:
            self.require(self._has_consent(role, JOB_RETURNS), f"the removed job {service} runs again unasked")
            self._dropped_jobs.remove(role)
        if role == "db":
            had_password, self._has_db_password = self._has_db_password, "POSTGRES_PASSWORD" in container.env
            if had_password and not self._has_db_password:
                self.require(self._has_consent(role, CREDENTIAL_REMOVED), f"{service} has lost its password")

    def _check_end_of_start(self, site: SeenContainer) -> None:
        """A site that migrates before it listens may finish while the old version serves, until the next change."""
        world = self.world
        if site.ended_s - site.started_s >= SLOW_START_S:
            return
        changes = self._plans.changes
        is_undisturbed = len(changes) == 1 and world.disturbed_s < changes[0].began_s < site.started_s
        is_beside_old = any(other.service == site.service for other in world.list_working())
        if is_undisturbed and is_beside_old:
            self.require(False, f"{site.service} was stopped in the middle of its migration")

    def _check_guards(self) -> None:
        for host in self.world.hosts:
            for route in host.web_server.routes:
                guards = {guard for guard in ("password", "allow") if getattr(route.settings, guard, None)}
                if lost := sorted(self._guards.get(host.name, guards) - guards):
                    is_allowed = self._has_consent("site", GUARD_REMOVED) or self._is_site_removed()
                    self.require(is_allowed, f"{route.domain} has lost its {lost[0]}")
                self._guards[host.name] = guards

    def _is_site_removed(self) -> bool:
        return any(
            change.verb == "remove" and role_of(change.subjects[0]) == "site" for change in self._plans.changes[-1:]
        )

    def _check_port(self) -> None:
        """Whoever writes a port into the file asks for it. Otherwise, it only opens with a danger."""
        reach = self._find_db_port()
        if _REACH.index(reach) > _REACH.index(self._db_port):
            is_written = any(change.db_port == reach for change in self._plans.changes)
            # A port that only its own host can reach has to be named, but need not be confirmed.
            is_named = any(LOCAL_PORT_OPENED in change.list_dangers("db") for change in self._plans.changes)
            is_allowed = is_written or self._has_consent("db", PORT_OPENED) or (reach == "local" and is_named)
            self.require(is_allowed, f"the database's port has become {reach}")
            self._db_port = reach

    def _find_db_port(self) -> str:
        addresses = [port.host_ip for service, port in self.world.list_ports() if role_of(service) == "db"]
        if not addresses:
            return "closed"
        return "local" if set(addresses) == {"127.0.0.1"} else "public"

    def _list_planned(self) -> set[str]:
        planned = set()
        for change in self._plans.changes:
            plan = change.plan
            if change.verb == "rollback":
                planned.update(plan["restored"], plan["changed"], plan["removed"])
            elif change.verb == "down":
                planned.update(self._at_rest)
            elif "services" in plan:
                planned.update(service["name"] for service in plan["services"] if _has_effect(service))
            if change.verb not in ("rollback", "deploy"):
                planned.update(change.subjects)
            if change.option == "--force-recreate":
                planned.update(change.images)
        # A service and its step are renewed together.
        owners = {service.removesuffix(STEP_SUFFIX) for service in planned}
        return owners | {owner + STEP_SUFFIX for owner in owners}

    def _count_working(self) -> dict[str, Counter[Any]]:
        counts: dict[str, Counter[Any]] = {}
        visited = self.world.list_visited()
        for container in self.world.list_working():
            if container.program.flaw == "slow" and container not in visited:
                continue  # It has just finished its start after a failed release, and gets no clients.
            version = container.image, *sorted(container.env.items())
            counts.setdefault(container.service, Counter())[version] += 1
        return counts

    def _has_lost_spare(self, name: str, counts: dict[Any, int]) -> bool:
        [wanted] = [service["replicas"] for service in self.world.list_services() if service["name"] == name]
        return sum(counts.values()) == wanted < self._at_rest[name].total()

    def find_debt(self) -> str:
        now, planned = self._count_working(), self._list_planned()
        for service in sorted((now.keys() | self._at_rest.keys()) - planned):
            before, after = dict(self._at_rest.get(service, {})), dict(now.get(service, {}))
            if before != after and not (before.keys() == after.keys() and self._has_lost_spare(service, after)):
                return f"{service} was in no plan, but has changed from {before} to {after}"
        return ""

    def note_rest(self) -> None:
        self._check_data()
        self._at_rest = self._count_working()
        if any(container.role == "db" for container in self.world.list_working()):
            self._db_port = self._find_db_port()
        self._plans.close()

    def _check_data(self) -> None:
        """A successful release has left data behind if none of its replicas uses it. One-off commands only borrow
        volumes."""
        running = {container.key for container in self.world.containers if container.role}
        uses = [use for use in self.world.list_uses() if use.wanted.key in running]
        before, self._data = self._data, {(role_of(use.wanted.service), use.name) for use in uses}
        changes = self._plans.changes
        if all(change.is_release and change.has_succeeded for change in changes):
            for role, volume in sorted(before - self._data):
                is_named = any(kind in DATA_LEFT for change in changes for kind in change.list_dangers(role))
                self.require(is_named, f"the data in {volume} was left behind")


def _has_effect(planned: dict[str, Any]) -> bool:
    counts = [planned[effect] for effect in ("starts", "stops", "replaces", "moves", "waits")]
    return bool(planned["is_new"] or planned["is_removed"] or planned["changes"] or any(counts))
