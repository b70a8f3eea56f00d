"""What is removed ends, and what is listed can be restored."""

from ..changes import OperatorChange
from ..roles import NAMES, STACK, STEP_SUFFIX, role_of
from ..world import ShopWorld
from .promise import PromiseChecker

_ALL_SERVICES = {
    f"{STACK}_{name}{suffix}" for names in NAMES.values() for name in names for suffix in ("", STEP_SUFFIX)
}


class RemovalsEndAndRestoresWork(PromiseChecker):
    """A service is removed by a command, or by a release that lacks it and succeeds.

    Exceptions: a rollback or restore may fail during a fault, and a rollback also if its release had a flaw, or if the
    operator has stopped a service.
    """

    name = "removals end, and restores work"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._removed: set[str] = set()
        self._latest: OperatorChange | None = None

    def note_change(self, change: OperatorChange) -> None:
        self._latest = change
        if change.verb == "down":
            self._removed = set(_ALL_SERVICES)
        elif change.verb == "remove":
            self._removed.update(change.subjects)
        else:
            self._removed -= change.images.keys()

    def note_verdict(self, change: OperatorChange) -> None:
        if change is not self._latest:
            return
        if change.verb == "deploy" and change.has_succeeded and not change.subjects:
            self._removed = _ALL_SERVICES - change.images.keys()
        elif change.verb == "rollback" and change.has_succeeded:
            self._removed.update(change.plan["removed"])
        if change.listed is not None and change.verb == "rollback":
            self._check_release(change)
        elif change.listed is not None:
            self._check_backup(change)

    def _check_release(self, change: OperatorChange) -> None:
        """A release that has worked does so again, unless it had kept a broken service, or a fault gets in the way."""
        release, world = change.listed, self.world
        builds = [world.builds[image.partition("@")[0]] for image in release["images"].values()]
        if release["outcome"] != "worked" or world.disturbed_s >= change.began_s:
            return
        if any(service.get("is_stopped") for service in change.answer["services"]):
            return  # What the operator has stopped stays stopped, and others may wait for it.
        if all(build.flaw == "" for build in builds):
            reason = f"release {release['number']} is listed, but cannot be restored: {change.verdict['message']}"
            self.require(change.has_succeeded, reason)

    def _check_backup(self, change: OperatorChange) -> None:
        """The volume has what the backup has, and nothing that was written between the backup and the restore."""
        backup, world = change.listed, self.world
        if world.disturbed_s >= change.began_s and not change.has_succeeded:
            return
        failure = f"the backup {backup['id']} is listed, but was not restored"
        self.require(change.has_succeeded, f"{failure}: {change.verdict['message']}")
        earlier = {use.wanted.key for use in world.list_uses() if use.started_ns / 1e9 < change.began_s}
        for host in world.hosts:
            for volume in host.engine.volumes.named.values():
                found = {writer: until_ns for writer, until_ns in volume.written_ns.items() if writer in earlier}
                if found == backup["content"]:
                    return
        self.require(False, f"{failure}: no host has its data")

    def find_debt(self) -> str:
        world = self.world
        for container in world.containers:
            if container.service in self._removed:
                return f"{container.service} was removed, but still runs"
        for service, _ in world.list_ports():
            if service in self._removed:
                return f"{service} was removed, but its port is still open"
        sites = {service for service in _ALL_SERVICES if role_of(service) == "site"}
        if sites <= self._removed and world.list_routes():
            return "the site was removed, but its domain is still served"
        return ""
