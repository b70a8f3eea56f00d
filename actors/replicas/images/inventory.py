"""Tells the leader about local images that no registry may have, and notices when a user removes one."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial

from ...messages import ImageStatus
from ...runtimes.interface import DesiredReplica, ImageHere, RuntimeImages
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .keeper import ImageKeeper

CHECK_S = 60.0
"""The interval at which images without a replica are checked. Copied images have no name, so `docker image prune`
removes them."""


@dataclass(eq=False)
class ImageInventory:
    """The part of `EngineImages` that keeps track of local images."""

    _context: Context
    _table: ReplicaTable
    _calls: RuntimeCalls
    _refresh: Callable[[], None]
    _send_reports: Callable[[], None]
    _keeper: ImageKeeper

    def __post_init__(self) -> None:
        self._examined: set[str] = set()
        self._local: dict[tuple[str, str], DesiredReplica] = {}
        """One replica for each cluster and image whose digest may not come from a registry. The entry stays as long as
        the image does, so that the next leader learns of the image even if no replica runs."""
        self._check_ns = 0

    def examine_images(self) -> None:
        """Ask the engine about new images with a digest, and from time to time about images without a replica."""
        table = self._table
        now_ns = self._context.now_ns()
        used = {
            replica.image: replica
            for key, replica in table.wanted.items()
            if replica.image and table.tracked[key].has_run
        }
        unused = *table.upcoming(), *table.spares()
        spare = {replica.image: replica for replica in unused if replica.image and self._keeper.image_here(replica)}
        due = {
            image: replica for image, replica in (spare | used).items() if "@" in image and image not in self._examined
        }
        if now_ns >= self._check_ns:
            self._check_ns = now_ns + ns_from_s(CHECK_S)
            known = [*self._local.values(), *spare.values()]
            due |= {replica.image: replica for replica in known if replica.image not in used}
        for image, replica in due.items():
            self._examined.add(image)
            self._calls.run(RuntimeImages.find, image, "", lane="read", then=partial(self._record_image, replica))

    def _record_image(self, replica: DesiredReplica, result: CallResult[ImageHere | None]) -> None:
        key = replica.key.cluster, replica.image
        if result.problem:
            self._examined.discard(replica.image)
        elif result.value is None:
            self._local.pop(key, None)
            if self._keeper.is_gone(replica.image):
                self._refresh()
        elif result.value.may_be_local and key not in self._local:
            self._local[key] = replica
            self._send_reports()

    def list_statuses(self, cluster: str) -> Iterable[ImageStatus]:
        """List the images of a cluster that may have been built or loaded, although they have a digest."""
        local = [replica for (where, _), replica in self._local.items() if where == cluster]
        return [
            ImageStatus(service=replica.service, version=replica.version, image=replica.image, is_local=True)
            for replica in local
        ]

    def forget_others(self, needed: frozenset[str]) -> None:
        """Forget the images that are about to be removed."""
        self._examined &= needed
        self._local = {key: replica for key, replica in self._local.items() if replica.image in needed}
