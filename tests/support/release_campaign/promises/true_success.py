"""Success means that the requested version serves. A settled "All is well" means that all services do."""

from raftyard.actors.requests import DescribeHealth

from ..changes import OperatorChange
from ..roles import CRON, JOBS, SERVERS, role_of
from ..world import ShopWorld
from .promise import PromiseChecker

NEWS_S = 1.5
"""A verdict cannot know what has happened this shortly before it."""
SILENCE_S = 15.0
"""The limit after a fault, which the leader may only notice by a host's silence."""


class SuccessIsTrue(PromiseChecker):
    """Compares verdicts and the status with the containers, and with what visitors get.

    Exceptions:
    - A cron service need not have run.
    - A replica of another version may still be finishing its start, without clients.
    - A verdict is not judged once a later change has overtaken it.
    - `up SERVICE` removes nothing, so a site that has returned after a failed rename keeps the visitors.
    """

    name = "success is true"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._served_s: dict[tuple[str, str], float] = {}
        """By service and image: when a container was last ready, or has completed. A site must have had visitors."""
        self._latest: OperatorChange | None = None

    def note_change(self, change: OperatorChange) -> None:
        self._latest = change

    def watch(self) -> None:
        world = self.world
        visited = world.list_visited()
        for container in (*world.containers, *world.ended):
            if container.role in JOBS:
                serves = container.has_completed
            else:
                serves = container in visited if container.role == "site" else container.is_ready
            if serves:
                self._served_s[container.service, container.image] = world.now_s

    def note_verdict(self, change: OperatorChange) -> None:
        # After another change, the operator has asked for something else.
        if not (change.has_succeeded and change.images) or change is not self._latest:
            return
        self.watch()
        verdict_s = self.world.now_s
        is_disturbed = verdict_s - self.world.disturbed_s < SILENCE_S
        wanted = {service["name"]: service["replicas"] for service in change.answer.get("services", [change.answer])}
        for service, image in change.images.items():
            if not wanted.get(service) or role_of(service) == CRON:
                continue
            visited = {site.service for site in self.world.list_visited()}
            if change.subjects and role_of(service) == "site" and visited - {service}:
                continue
            served_s = self._served_s.get((service, image))
            is_recent = served_s is not None and (is_disturbed or verdict_s - served_s <= NEWS_S)
            has_completed = served_s is not None and role_of(service) in JOBS
            self.require(
                is_recent or has_completed, f"{change.verb} has succeeded, but {service} does not serve {image}"
            )
            ready = [other for other in self.world.containers if other.is_ready]
            others = {other.image for other in ready if other.service == service} - {image}
            self.require(is_disturbed or not others, f"{change.verb} has succeeded, but {service} runs other images")

    def find_debt(self) -> str:
        """A status that is false when the time is up has settled."""
        reason = self._why_not_well()
        if reason and self.world.ask(DescribeHealth())["level"] == "ok":
            return f"all is said to be well, but {reason}"
        return ""

    def _why_not_well(self) -> str:
        world = self.world
        for service in world.list_services():
            name, role = service["name"], role_of(service["name"])
            if role not in SERVERS or not service["replicas"]:
                continue
            if not any(container.service == name for container in world.list_working()):
                return f"{name} does not serve"
            if role == "site" and (reason := world.why_visitors_fail()):
                return reason
        return ""
