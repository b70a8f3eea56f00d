"""The images of an Engine: pulls what its replicas need, and removes the rest."""

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from ...messages import FindImage, ImageStatus, NodeAnswer, SendImage
from ...messages.disks import DiskRepaired
from ...messages.uploads import OpenUpload, SurveyImage, UploadPart
from ...other_hosts.host_table import HostTable
from ...runtimes.interface import DesiredReplica, Kind, Runtime, RuntimeImages
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.specs.volumes import is_anonymous, slot_with
from ...state.values.registry_logins import RegistryLogin
from ...system import Context, Terminated
from ..engine_messages import CallResult, CheckLogin, KnownLogins, RunReplicas, engine_actor
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from ..volumes.required_paths import UpcomingPaths
from .fetcher import FetchStatus
from .inventory import ImageInventory
from .keeper import ImageKeeper
from .newest import NewestImages
from .pulls import Pulls
from .sources import ImageSources
from .upcoming_refusals import UpcomingRefusals
from .upload_receiver import UploadEnded
from .uploads import ImageUploads


class EngineImages:
    """The part of an Engine that manages images. `has_room` says whether its disks can take images that no replica
    needs yet."""

    def __init__(
        self,
        context: Context,
        kind: Kind,
        runtime: Runtime | SimulatedEngine,
        table: ReplicaTable,
        calls: RuntimeCalls,
        refresh: Callable[[], None],
        report: Callable[[], None],
        spawn_worker: Callable[[str], None],
        has_room: Callable[[], bool],
    ) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._has_room = has_room
        self.pulls = Pulls(context, spawn_worker, self._list_awaited)
        self.sources = ImageSources(context, kind, runtime, calls, self.pulls, refresh)
        # A bound `context.now_ns` would not follow a scenario that makes the clock wrong.
        self.keeper = ImageKeeper(self.sources.pull, self._refuse, lambda: context.now_ns())
        self.newest = NewestImages(self.sources, calls, refresh)
        self._inventory = ImageInventory(context, table, calls, refresh, report, self.keeper)
        self._uploads = ImageUploads(context, runtime, calls, self.keeper)
        self._paths = UpcomingPaths(table, calls, report)
        self._refusals = UpcomingRefusals(table, calls, report)

    def receive(self, message: object) -> bool:
        """Handle a message about images. Returns False for all others."""
        match message:
            case KnownLogins():
                self._set_logins({login.registry: login for login in message.logins})
            case DiskRepaired():
                self.keeper.end_pauses()
                self._refresh()
            case CheckLogin():
                self._check_login(message)
            case SurveyImage() | OpenUpload() | UploadPart() | UploadEnded():
                self._uploads.receive(message)
            case HostTable() | FindImage() | SendImage() | FetchStatus() | Terminated():
                self.sources.copies.receive(message)
            case _:
                return self.pulls.receive(message)
        return True

    def _set_logins(self, logins: dict[str, RegistryLogin]) -> None:
        """Use these logins, and try refused images again if they have changed."""

        def done(has_changed: CallResult[bool]) -> None:
            if has_changed.value:
                self.keeper.end_pauses()
                self._refresh()

        self._calls.run(RuntimeImages.use_logins, logins, lane="logins", then=done)

    def assigned(self) -> None:
        """Forget the images of versions that will no longer run here."""
        replicas = self._replicas()
        versions = {replica.service_version: None for replica in replicas}
        self.sources.with_volumes = {key: paths for key, paths in self.sources.with_volumes.items() if key in versions}
        self.keeper.want(replicas)
        self.keeper.forget_unwanted(replicas)
        assignments = self._table.assignments.values()
        self.newest.want([(node.cluster, lookup) for node in assignments for lookup in node.lookups])

    def listed(self, listing: Listing) -> None:
        """Look for newer images, and pull the images of versions that may run here soon."""
        self.newest.ask()
        self._paths.check_upcoming()
        self._refusals.check_upcoming()
        if self.sources.copies.has_other_engines:
            self._inventory.examine_images()
        for replica in self._table.upcoming():
            if self.keeper.is_pinned(replica):
                self.keeper.has(replica)
        for spare in self._table.spares():
            # One at a time, and only while nothing else needs the network.
            if not self.pulls.list_images() and not self.sources.copies.is_busy and self._has_room():
                self.keeper.has(spare)

    def _list_awaited(self) -> set[str]:
        """List the images whose downloads continue. The download of a spare image yields to all others, and to a full
        disk."""
        table = self._table
        replicas = *table.wanted.values(), *table.upcoming()
        awaited = {replica.image or replica.kept_image or replica.spec.image for replica in replicas}
        awaited.update(lookup.template.spec.image for node in table.assignments.values() for lookup in node.lookups)
        if self._has_room() and awaited.isdisjoint(self.pulls.list_downloads()):
            awaited.update(spare.image for spare in table.spares())
        return awaited

    @property
    def is_preparing(self) -> bool:
        """Whether the leader is still waiting for the status of an image whose version may run here soon."""
        return not all(tuple(self._status_of(replica)) for replica in self._table.upcoming())

    def mark_used(self) -> None:
        """Note which images are needed now."""
        kept = [image for node in self._table.assignments.values() for image in node.kept_images]
        self._uploads.note_deployed(kept)
        self.keeper.use(self._replicas(), self._context.now_ns(), kept)

    @property
    def is_busy(self) -> bool:
        """Whether an image is about to arrive. Downloads do not count, or they would hold up every cleanup."""
        is_looking = len(self.pulls.list_images()) > len(self.pulls.list_downloads())
        return is_looking or bool(self._calls.count("image")) or self.sources.copies.is_busy

    def prune(self, then: Callable[[CallResult[None]], None]) -> None:
        """Remove the images and networks that no replica needs."""
        needed = self.keeper.needed(self._context.now_ns()).union(self._uploads.list_needed(), self.pulls.list_images())
        self._uploads.forget_others(needed)
        self._inventory.forget_others(needed)
        self._calls.run(Runtime.prune, needed, lane="image", then=then)

    def list_statuses(self, assigned: RunReplicas) -> tuple[ImageStatus, ...]:
        """List what the leader should know about the images on a node."""
        upcoming = [status for replica in assigned.next for status in self._status_of(replica)]
        return (*self._inventory.list_statuses(assigned.cluster), *upcoming)

    def _status_of(self, replica: DesiredReplica) -> Iterator[ImageStatus]:
        """Yield the status of the image for a version that will run here soon: either it is on this machine, or there
        is a problem. Yields nothing while the image is being pulled, or its paths and settings are being checked."""
        image = self.keeper.image_here(replica)
        refusal = self.keeper.refusal(replica)
        missing = self._paths.find_missing(replica)
        why_refused = self._refusals.find_refusal(replica)
        if missing is None or why_refused is None:
            return
        status = ImageStatus(service=replica.service, version=replica.version, attempt=replica.attempt)
        if why_refused:
            yield replace(status, problem=why_refused, is_refused=True)
        elif missing:
            yield replace(status, problem=f"{missing[0]} does not exist on {replica.node}", lacks_path=True)
        elif image is not None:
            yield ImageStatus(service=replica.service, version=replica.version, image=image)
        elif replica.is_spare and not self._has_room():
            # No attempt has this number, so the problem cannot fail an update or a move that needs the image.
            yield ImageStatus(service=replica.service, version=replica.version, problem="no room", attempt=-1)
        elif refusal is not None and refusal.is_final:
            yield replace(status, problem=refusal.reason)

    def with_volumes(self, cluster: str) -> tuple[tuple[tuple[str, int], tuple[str, ...]], ...]:
        """List (service, version) of the replicas whose image is known, each with the volumes that it declares."""
        return tuple([(key[1:], paths) for key, paths in self.sources.with_volumes.items() if key[0] == cluster])

    def forget_volume(self, cluster: str, volume: str) -> None:
        """List the volumes of a service again, if this deleted volume was one of its anonymous ones. A database may
        only have kept it from an earlier image, and then gets no new one."""
        if not is_anonymous(volume):
            return
        service, _ = slot_with(volume)
        by_version = {replica.service_version: replica for replica in self._replicas()}
        for version, replica in by_version.items():
            if (replica.key.cluster, replica.service) == (cluster, service) and self.sources.with_volumes.get(version):
                self.sources.list_volumes(replica, self.keeper.on_this_machine(replica).image)

    def _replicas(self) -> list[DesiredReplica]:
        return [*self._table.wanted.values(), *self._table.upcoming(), *self._table.spares()]

    def _refuse(self, reason: str, concerns: Callable[[DesiredReplica], bool]) -> None:
        """Refuse the replicas that wait for an image. Running replicas continue."""
        for key, replica in self._table.wanted.items():
            if not self._table.tracked[key].has_run and concerns(replica):
                self._table.tracked[key].refusal = reason

    def _check_login(self, question: CheckLogin) -> None:
        """Ask the registry whether it accepts a login."""

        def done(result: CallResult[None]) -> None:
            answer = NodeAnswer(ref=question.ref, node=engine_actor("container"), value=result.reason)
            self._context.send(question.reply_to, answer)

        self._calls.run(RuntimeImages.check_login, question.login, lane="read", then=done)
