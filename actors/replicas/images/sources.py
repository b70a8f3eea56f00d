"""Where the images of an engine come from: their registry, or else the engine of another host."""

from collections.abc import Callable
from functools import partial

import msgspec

from ...runtimes.image_uploads import is_image_id
from ...runtimes.interface import (
    DesiredReplica,
    ImageHere,
    Kind,
    PullProgress,
    Runtime,
    RuntimeImages,
    WantedImage,
)
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.specs.service import ServiceSpec
from ...system import Context
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls
from .builds import may_be_built
from .copies import ImageCopies
from .fetcher import FetchStatus
from .pulls import PullRequest, Pulls

Done = Callable[[CallResult[str]], None]


class ImageSources:
    """The part of `EngineImages` that decides where an image comes from."""

    def __init__(
        self,
        context: Context,
        kind: Kind,
        runtime: Runtime | SimulatedEngine,
        calls: RuntimeCalls,
        pulls: Pulls,
        refresh: Callable[[], None],
    ) -> None:
        self._context = context
        self._calls = calls
        self._pulls = pulls
        self._refresh = refresh
        self.copies = ImageCopies(kind, runtime, context, calls)
        self.progress: dict[str, PullProgress] = {}
        """The progress of current pulls, by the name or pinned name with which they were requested."""
        self.with_volumes: dict[tuple[str, str, int], tuple[str, ...]] = {}
        """The paths of the volumes that images declare, by (cluster, service, version)."""

    def pull(self, spec: ServiceSpec, replica: DesiredReplica, done: Done) -> None:
        """Pull the image for a replica, or get it from another host if no registry has it."""
        if replica.image or not may_be_built(replica) or not self.copies.has_other_engines:
            self._pull_or_copy(spec, replica, done)
            return

        def looked_here(result: CallResult[ImageHere | None]) -> None:
            if result.problem or (result.value is not None and result.value.mark == spec.force_update):
                self._pull_or_copy(spec, replica, done)
                return
            platform = spec.engine_options.platform
            wanted = WantedImage(image=spec.image, name=spec.image, platform=platform, mark=spec.force_update)
            place = replica.key.cluster, replica.node
            self.copies.get(wanted, partial(self._note_progress, spec.image, place), copied)

        def copied(status: FetchStatus) -> None:
            self.progress.pop(spec.image, None)
            if status.image:
                self._finish(replica, done, CallResult(ref=0, worker="", value=status.image))
            else:
                # After a problem, the build is known to exist. This machine may have its own, for its processor.
                policy = "never" if status.problem else spec.pull_policy
                self._pull_or_copy(msgspec.structs.replace(spec, pull_policy=policy), replica, done)

        self._calls.run(RuntimeImages.find, spec.image, "", lane="image", then=looked_here)

    def _pull_or_copy(self, spec: ServiceSpec, replica: DesiredReplica, done: Done) -> None:
        progress = partial(self._note_progress, spec.image, (replica.key.cluster, replica.node))
        ended = partial(self._finish, replica, done)

        def pulled(result: CallResult[str]) -> None:
            self.progress.pop(spec.image, None)
            # A pinned image is never replaced by another one with its name, and `always` means the registry's image.
            is_meant = spec.image == replica.image or not (replica.image or spec.pull_policy == "always")
            if result.problem not in ("refused", "gone") or not is_meant:
                ended(result)
                return
            pinned = replica.image or (spec.image if is_image_id(spec.image) else "")
            wanted = WantedImage(
                image=spec.image, name=replica.spec.image, pinned=pinned, platform=spec.engine_options.platform
            )
            self.copies.get(wanted, progress, lambda status: copied(result, status))

        def copied(refusal: CallResult[str], status: FetchStatus) -> None:
            self.progress.pop(spec.image, None)
            if status.image:
                ended(CallResult(ref=0, worker="", value=status.image))
            else:
                ended(msgspec.structs.replace(refusal, copying=status.problem))

        name = replica.spec.image if replica.image else ""
        self._pulls.add(
            PullRequest(method="images.pin", spec=spec, arguments=(name, replica.image), progress=progress, then=pulled)
        )

    def _finish(self, replica: DesiredReplica, done: Done, result: CallResult[str]) -> None:
        """Pass the result on, after finding out whether the image declares volumes."""

        def listed(more: CallResult[tuple[str, ...]]) -> None:
            done(msgspec.structs.replace(result, problem=more.problem, reason=more.reason))

        if result.problem:
            done(result)
            self._refresh()
        else:
            self.list_volumes(replica, result.value, then=listed)

    def list_volumes(
        self, replica: DesiredReplica, image: str, then: Callable[[CallResult[tuple[str, ...]]], None] = lambda _: None
    ) -> None:
        """Find out which volumes the replicas of a version get without mounting them."""

        def store(result: CallResult[tuple[str, ...]]) -> None:
            if not result.problem:
                self.with_volumes[replica.service_version] = result.value
            then(result)
            self._refresh()

        self._calls.run(RuntimeImages.list_volumes, replica, image, lane="image", then=store)

    def look_up(self, spec: ServiceSpec, pinned: str, cluster: str, done: Done) -> None:
        """Find out which image a service's image name now refers to. An image that no registry has may have been
        rebuilt on another host, so other hosts are asked for it, too."""
        progress = partial(self._note_progress, spec.image, (cluster, ""))

        def looked_up(result: CallResult[str]) -> None:
            self.progress.pop(spec.image, None)
            is_local = pinned.startswith("sha256:") and spec.pull_policy != "always"
            if is_local and (result.problem in ("refused", "gone") or result.value == pinned):
                wanted = WantedImage(
                    image=spec.image, name=spec.image, platform=spec.engine_options.platform, newer_than=pinned
                )
                self.copies.get(wanted, progress, lambda status: copied(result, status))
            else:
                ended(result)

        def copied(result: CallResult[str], status: FetchStatus) -> None:
            self.progress.pop(spec.image, None)
            ended(CallResult(ref=0, worker="", value=status.image) if status.image else result)

        def ended(result: CallResult[str]) -> None:
            done(result)
            self._refresh()

        self._pulls.add(
            PullRequest(method="images.newest", spec=spec, arguments=(pinned,), progress=progress, then=looked_up)
        )

    def _note_progress(self, image: str, place: tuple[str, str], progress: PullProgress) -> None:
        """Report how far a pull or a copy is."""
        if self.progress.get(image) == progress:
            return
        self.progress[image] = progress
        cluster, node = place
        percent = round(100 * progress.done / progress.total) if progress.total else 0
        self._context.emit(
            "image-pull", cluster=cluster.partition(":")[0], node=node, image=progress.image, percent=percent
        )
