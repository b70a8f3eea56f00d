"""No volume gets a second writer, an older program, or an empty start without consent. Once a `pre_start` step has
opened the volume of its service, that service only starts with the step's version, and after its success."""

from raftyard.actors.runtimes.simulated.volumes import VolumeUse

from ..changes import OperatorChange
from ..roles import role_of
from ..world import ShopWorld
from .promise import OpenPlans, PromiseChecker

OLDER_PROGRAM = ("older-database",)
OTHER_DATA = ("starts-empty", "other-data", "data-left")


class VolumesAreSafe(PromiseChecker):
    """Judges each start of a container by who has written the data that it finds.

    Exceptions:
    - The files of an application may have several writers with `shared`, or if these are replicas of one service.
    - In a rollback, a service also starts if its step has failed.
    """

    name = "volumes are safe"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._plans = OpenPlans()
        self._uses: list[VolumeUse] = []
        self._first_use = 0
        """The position of the present cluster's first use."""
        self._restores: list[OperatorChange] = []
        self._changes_since_deployment: list[OperatorChange] = []
        self._may_go_back = False
        """Whether the operator has accepted an older database, which has not started since, as it may be stopped."""

    def note_change(self, change: OperatorChange) -> None:
        self._plans.changes.append(change)
        self._may_go_back |= change.has_consent("db", OLDER_PROGRAM)
        if change.verb == "deploy" and not change.subjects:
            self._changes_since_deployment = []
        self._changes_since_deployment.append(change)
        if change.verb == "restore":
            self._restores.append(change)
        if change.ends_cluster:
            self._first_use = len(self._uses)

    def note_rest(self) -> None:
        self._plans.close()

    def watch(self) -> None:
        while self.world.commands:
            self._check_command(*self.world.commands.pop())
        if sum(len(host.engine.volumes.uses) for host in self.world.hosts) == len(self._uses):
            return
        for use in self.world.list_uses():
            if use not in self._uses and role_of(use.wanted.service):
                self._check_writers(use)
                self._check_program(use)
                self._check_data(use)
                self._check_step(use)
            if use not in self._uses:
                self._uses.append(use)

    def _has_consent(self, use: VolumeUse, kinds: tuple[str, ...]) -> bool:
        return any(change.has_consent(role_of(use.wanted.service), kinds) for change in self._plans.changes)

    def _is_restored_since(self, use: VolumeUse) -> bool:
        """Whoever restores a backup chooses the data that the next start finds."""
        return any(restore.began_s >= use.started_ns / 1e9 for restore in self._restores)

    def _list_earlier(self, use: VolumeUse) -> list[VolumeUse]:
        role = role_of(use.wanted.service)
        return [other for other in self._uses[self._first_use :] if role_of(other.wanted.service) == role]

    def _check_writers(self, use: VolumeUse) -> None:
        is_of_application = role_of(use.wanted.service) not in ("db", "cache")
        if is_of_application and _is_shared(use):
            return
        for other in self._uses:
            if is_of_application and other.wanted.service == use.wanted.service:
                continue
            if role_of(other.wanted.service) and other.name == use.name and other.until_ns > use.started_ns:
                self.require(False, f"{_describe(use)} writes to {use.name} beside {_describe(other)}")

    def _check_step(self, use: VolumeUse) -> None:
        steps = [other for other in self._uses[self._first_use :] if role_of(other.wanted.service) == "step"]
        steps = [step for step in steps if step.volume is use.volume]
        if not steps or role_of(use.wanted.service) == "step" or _is_shared(use):
            return
        step = self.world.runs[steps[-1].wanted.key]
        reason = f"{_describe(use)} starts on {use.name}, which {_describe(steps[-1])} has opened"
        self.require(step.image == use.wanted.spec.image, reason)
        is_rollback = any(change.verb == "rollback" for change in self._changes_since_deployment)
        self.require(step.has_completed or is_rollback, f"{reason} without success")

    def _check_command(self, key: object, command: tuple[str, ...]) -> None:
        """The container of `run` only writes to its volumes if it starts the database's own program."""
        if command:
            return
        uses = self.world.list_uses()
        volumes = [use.name for use in uses if use.wanted.key == key]
        running = [container.key for container in self.world.containers if container.role == "db"]
        for use in uses:
            if use.name in volumes and use.wanted.key in running:
                self.require(False, f"`run` has started a server on {use.name} beside {_describe(use)}")

    def _check_program(self, use: VolumeUse) -> None:
        writers = [other for other in self._list_earlier(use) if other.wanted.key in use.volume.written_ns]
        if not writers or role_of(use.wanted.service) != "db":
            return
        last, builds = writers[-1], self.world.builds
        may_go_back, self._may_go_back = self._may_go_back, False
        if builds[use.wanted.spec.image].tag < builds[last.wanted.spec.image].tag and not may_go_back:
            has_consent = self._has_consent(use, OLDER_PROGRAM) or self._is_restored_since(self._list_earlier(use)[-1])
            self.require(has_consent, f"{_describe(use)} runs on {use.name}, which {_describe(last)} has opened")

    def _is_added_beside(self, use: VolumeUse, other: VolumeUse) -> bool:
        """`up SERVICE` removes nothing, so a service that was renamed in the file is a new one, with its own data."""
        if any(earlier.wanted.service == use.wanted.service for earlier in self._list_earlier(use)):
            return False
        deployments = [change for change in self._plans.changes if use.wanted.service in change.images]
        return bool(deployments and deployments[-1].subjects) and other.wanted.service not in deployments[-1].subjects

    def _check_data(self, use: VolumeUse) -> None:
        earlier = self._list_earlier(use)
        if not earlier:
            return
        # A renamed service with a volume of its own may have run beside its predecessor.
        last = earlier[-1]
        current = [other for other in earlier if other is last or other.until_ns > last.started_ns]
        if any(other.wanted.key in use.volume.written_ns for other in current) or self._is_restored_since(last):
            return
        if self._is_added_beside(use, last):
            return
        reason = f"{_describe(use)} starts on {use.name}, without what {_describe(last)} has written to {last.name}"
        self.require(self._has_consent(use, OTHER_DATA), reason)


def _is_shared(use: VolumeUse) -> bool:
    return any(mount.shared for mount in use.wanted.spec.volumes)


def _describe(use: VolumeUse) -> str:
    return f"{use.wanted.service} ({use.wanted.spec.image})"
