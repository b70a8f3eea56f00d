"""What served before a release still serves after its failure, and recovers from a crash, unless the plan said that
it stops first and is not rolled back."""

from __future__ import annotations

from typing import Any

from ..changes import OperatorChange
from ..shop_file import role_of
from ..world import ShopWorld
from .promise import PromiseChecker


class PreviousReleaseServes(PromiseChecker):
    """A service that leaves the file only has to stay for the visitors who need it."""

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
        """The containers that `down` has asked to end. They may still run when the next release begins."""
        self._stores: dict[str, list[str]] = {}
        """By site: the services that it needed before the release."""
        self._exempted: set[str] = set()
        self._cycled: set[str] = set()
        """The images that visitors got before the site was turned off and on, if that is the last change."""

    def note_change(self, change: OperatorChange) -> None:
        self._cycled = self._list_visited_images() if change.verb == "cycle" else set()
        if change.verb == "down":
            self._ending = {container.key for container in self.world.containers}
        if change.verb in ("deploy", "update"):
            self._note_release(change)
        elif change.verb in ("rollback", "down"):
            self._forget()  # The operator has asked for something else than what served.
        elif change.verb in ("stop", "remove", "scale"):
            for service in change.subjects:
                self._exempt(service)

    def _note_release(self, change: OperatorChange) -> None:
        world = self.world
        if self._release is None:
            serving = [container for container in world.list_working() if container.key not in self._ending]
            self._services = {container.service for container in serving}
            self._stores = {site.service: world.list_stores(site) for site in serving if site.role == "site"}
            self._exempted = set()
            visited = world.list_visited()
            if not world.why_visitors_fail() and all(site.is_working for site in visited):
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
        if service in self._for_visitors:
            self._for_visitors = set()

    def _forget(self) -> None:
        self._services, self._for_visitors, self._leaving, self._release = set(), set(), {}, None

    def note_verdict(self, change: OperatorChange) -> None:
        if change is self._release and change.has_succeeded:
            self._forget()

    def find_debt(self) -> str:
        self._exempt_replaced_stores()
        working = {container.service for container in self.world.list_working()}
        if lost := sorted(self._services - working - self._list_stranded_sites()):
            return f"{lost[0]} served before the failed release, and does not any more"
        if self._for_visitors and (reason := self.world.why_visitors_fail()):
            return f"visitors were served before the failed release, but now {reason}"
        if self._cycled and not self._cycled & self._list_visited_images():
            return "the site was turned off and on, and has not returned with the version that served"
        return ""

    def _list_visited_images(self) -> set[str]:
        return {site.program.image for site in self.world.list_visited()}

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
