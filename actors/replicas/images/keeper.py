"""Manages images: pins each once, pulls it before the first replica starts, and removes it when it is unused.

A refused pull is repeated after pauses (`pull_pauses.py`). Until then, replicas that need the image wait.
"""

from collections.abc import Callable, Iterable

import msgspec

from ...causes.kinds import ImageNotPulled
from ...causes.other_programs import is_login_needed
from ...causes.stored import decode
from ...runtimes.image_uploads import is_image_id
from ...runtimes.interface import DesiredReplica
from ...state.services.image_lookups import is_local_image
from ...state.specs.service import ServiceSpec
from ...units import ns_from_s
from ..engine_messages import CallResult
from .builds import is_built
from .pull_pauses import Attempt, PullPauses, Refusal, Version

UNUSED_S = 3_600.0
"""How long an unused image is kept, because a rollback would need it immediately."""

Pull = Callable[[ServiceSpec, DesiredReplica, Callable[[CallResult[str]], None]], None]


class ImageKeeper:
    """Keeps the images of an engine. `pull` has the engine pull an image for a replica. `refuse` receives the reason if
    replicas can never start."""

    def __init__(
        self,
        pull: Pull,
        refuse: Callable[[str, Callable[[DesiredReplica], bool]], None],
        now_ns: Callable[[], int] = lambda: 0,
    ) -> None:
        self._pull = pull
        self._refuse = refuse
        self._now_ns = now_ns
        self._pauses = PullPauses()
        self._is_here: dict[str, bool] = {}
        """Whether each image is here. False while it is being pulled."""
        self._names_here: dict[str, str] = {}
        """For images without a registry: maps the pinned ID, which comes from another machine, to the ID on this
        machine."""
        self._pins: dict[Version, str | None] = {}
        """Pinned images that are not in the log yet. None while the engine is being asked."""
        self._used: dict[str, int] = {}
        """When each image was last needed."""

    def want(self, wanted: Iterable[DesiredReplica]) -> None:
        """Remove pins that are in the log by now, or that no replica needs."""
        unpinned = {replica.service_version for replica in wanted if not replica.image}
        self._pins = {version: image for version, image in self._pins.items() if version in unpinned}

    def is_pinned(self, replica: DesiredReplica) -> bool:
        """Check whether the log contains the image for all replicas of this version. If not, the engine is asked."""
        if replica.kind != "container" or replica.image:
            return True
        version = replica.service_version
        name = replica.spec.image
        kept = replica.kept_image
        pinned_as = msgspec.structs.replace(replica, image=kept)
        if replica.awaits_lookup or (kept and not self.has(pinned_as)):
            return False
        if version in self._pins or self._pauses.refusal(name, _attempt_of(replica), self._now_ns()) is not None:
            return False

        def done(result: CallResult[str]) -> None:
            reason = result.reason
            if result.copying:
                reason += f"; copying it to {replica.node} failed: {result.copying}"
            if is_built(replica):
                reason = _explain_missing(replica, result.copying)
            self._note(name, replica, result.problem, reason, result.copying, is_local=is_built(replica))
            if result.problem in ("refused", "gone"):
                self._refuse(reason, lambda other: other.service_version == version and not other.image)
            if result.problem:
                self._pins.pop(version, None)
                return
            pinned = kept or (name if is_image_id(name) else result.value)  # This image store may have another ID.
            self._is_here[pinned] = True
            if version in self._pins:
                self._pins[version] = pinned

        self._pins[version] = None
        spec = msgspec.structs.replace(replica.spec, pull_policy="never") if is_built(replica) else replica.spec
        if kept:
            policy = "never" if spec.pull_policy == "never" else "missing"
            spec = msgspec.structs.replace(spec, image=self._names_here.get(kept, kept), pull_policy=policy)
        self._pull(spec, pinned_as, done)
        return False

    def forget_unwanted(self, replicas: Iterable[DesiredReplica]) -> None:
        """Forget that the images which these replicas do not use are here, so that they are looked up again when next
        needed. Somebody may prune them, and a rollback must not stop a replica for an image that is gone."""
        wanted = {replica.image for replica in replicas}.union(filter(None, self._pins.values()))
        self._is_here = {image: is_here for image, is_here in self._is_here.items() if image in wanted or not is_here}

    def pins(self, cluster: str) -> tuple[tuple[str, int, str], ...]:
        """List the (service, version, image) that should be added to the cluster's log."""
        return tuple(
            [
                (service, version, image)
                for (where, service, version), image in self._pins.items()
                if image is not None and where == cluster
            ]
        )

    def has(self, replica: DesiredReplica) -> bool:
        """Check whether a replica's pinned image is on this machine. If not, it is pulled.

        An image that no registry has was built or imported on each machine, which may have another ID for it. It is
        then found by its name. If the engine cannot tell that no registry has it, `pull_policy: never` says so.
        """
        if replica.kind != "container" or replica.image in self._is_here:
            return replica.kind != "container" or self._is_here[replica.image]
        if self._pauses.refusal(replica.image, _attempt_of(replica), self._now_ns()) is not None:
            return False
        name = replica.spec.image
        is_local = is_local_image(replica.image, replica.spec)

        copying = ""

        def done(result: CallResult[str]) -> None:
            nonlocal copying
            copying = result.copying
            if result.problem in ("refused", "gone") and is_local and "sha256:" not in name:
                if replica.is_name_rejected:
                    finish(result.problem, _explain_missing(replica, copying))
                else:
                    self._pull(msgspec.structs.replace(replica.spec, pull_policy="never"), replica, looked_up_by_name)
                return
            if not result.problem and result.value.startswith("sha256:"):
                self._names_here[replica.image] = result.value
            finish(result.problem, f"{result.reason}; copying it failed: {copying}" if copying else result.reason)

        def looked_up_by_name(result: CallResult[str]) -> None:
            if not result.problem:
                self._names_here[replica.image] = result.value
            finish(result.problem, _explain_missing(replica, copying))

        def finish(problem: str, reason: str) -> None:
            self._note(replica.image, replica, problem, reason, copying, is_local=is_local)
            if problem:
                self._is_here.pop(replica.image, None)
            else:
                self._is_here[replica.image] = True
            if problem in ("refused", "gone"):
                self._refuse(reason, lambda other: replica.image in (other.image, other.kept_image))

        self._is_here[replica.image] = False
        policy = "never" if replica.spec.pull_policy == "never" else "missing"
        self._pull(msgspec.structs.replace(replica.spec, image=replica.image, pull_policy=policy), replica, done)
        return False

    def _note(
        self, image: str, replica: DesiredReplica, problem: str, reason: str, copying: str, *, is_local: bool
    ) -> None:
        if problem in ("refused", "gone"):
            is_cheap = is_local and not copying
            is_gone = problem == "gone" or (not copying and _needs_login(reason))
            attempt = _attempt_of(replica)
            self._pauses.refused(image, attempt, reason, self._now_ns(), is_gone=is_gone, is_cheap=is_cheap)
        elif not problem:
            self._pauses.pulled(image)

    def end_pauses(self) -> None:
        """Try all refused images again without waiting."""
        self._pauses = PullPauses()

    def refusal(self, replica: DesiredReplica) -> Refusal | None:
        """Say why the last attempt to pull the image of this replica failed. None if it is here or was not refused."""
        return self._pauses.last(replica.image or replica.kept_image or replica.spec.image, _attempt_of(replica))

    def image_here(self, replica: DesiredReplica) -> str | None:
        """Return the pinned name of the replica's image, which may not be in the log yet. None if it is not on this
        machine."""
        if replica.kind != "container":
            return ""
        if replica.image:
            return replica.image if self._is_here.get(replica.image) else None
        return self._pins.get(replica.service_version)

    def on_this_machine(self, replica: DesiredReplica) -> DesiredReplica:
        """Return the replica with the name that its image has here."""
        return msgspec.structs.replace(replica, image=self._names_here.get(replica.image, replica.image))

    def is_gone(self, image: str) -> bool:
        """Note that an image is missing, so that it is pulled again. Returns whether it was assumed to exist."""
        self._names_here.pop(image, None)
        return self._is_here.pop(image, False)

    def use(self, wanted: Iterable[DesiredReplica], now_ns: int, kept: Iterable[str] = ()) -> None:
        """Note that these replicas need their images at this time, and `kept` may be needed again."""
        self._used |= dict.fromkeys(kept, now_ns)
        self._used |= {replica.image: now_ns for replica in wanted}
        self._used |= {image: now_ns for image in self._pins.values() if image is not None}

    def needed(self, now_ns: int) -> frozenset[str]:
        """Return the images to keep, and forget the others."""
        self._pauses.forget(now_ns - ns_from_s(UNUSED_S))
        self._used = {image: at_ns for image, at_ns in self._used.items() if now_ns - at_ns < ns_from_s(UNUSED_S)}
        self._is_here = {image: is_here for image, is_here in self._is_here.items() if image in self._used}
        self._names_here = {image: name for image, name in self._names_here.items() if image in self._used}
        return frozenset(self._used)


def _attempt_of(replica: DesiredReplica) -> Attempt:
    return replica.service_version, replica.attempt


def _needs_login(reason: str) -> bool:
    """Check whether a registry lacks a valid login. Asking again would not help, and could lock the account."""
    refusal = decode(reason, ImageNotPulled)
    return refusal is not None and is_login_needed(refusal.answer)


def _explain_missing(replica: DesiredReplica, copying: str) -> str:
    """Say that an image without a registry is not here. `copying` is why it could not be copied from another host."""
    advice = f"copying it failed: {copying}" if copying else "build or load it there, or push it to a registry"
    return f"image {replica.spec.image} is not on {replica.node}; {advice}"
