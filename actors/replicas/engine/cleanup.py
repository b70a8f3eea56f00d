"""Decides when an Engine removes the images, networks and anonymous volumes that no replica needs."""

from collections.abc import Callable

from ...messages import NodeAnswer
from ...runtimes.interface import ObservedReplica
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..images.engine_images import EngineImages
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..volumes.storage import EngineStorage

PRUNE_S = 600.0
PRUNE_AGAIN_S = 30.0
"""The delay until the next attempt, if there was no leader to say which slots exist."""
PRUNE_SOON_S = 3.0
"""The delay after the removal of a replica until unused networks are removed."""
FIRST_RETRY_S = 0.25
"""The delay after a cleanup has failed, while `down` may be waiting for it. It doubles with each failure."""


class Cleanup:
    """The part of an Engine that schedules cleanups. `is_busy` says whether replicas are being created or removed."""

    def __init__(
        self,
        context: Context,
        table: ReplicaTable,
        images: EngineImages,
        storage: EngineStorage,
        is_busy: Callable[[], bool],
    ) -> None:
        self._context = context
        self._table = table
        self._images = images
        self._storage = storage
        self._is_busy = is_busy
        self._due_ns = ns_from_s(PRUNE_S)
        self._retry_s = FIRST_RETRY_S

    def receive(self, message: object) -> bool:
        """Handle a node's answer about the slots of a service. Returns False for all other messages."""
        if not isinstance(message, NodeAnswer):
            return False
        if message.error is not None:
            self._run_within(PRUNE_AGAIN_S)
        self._storage.remove_unused(message)
        return True

    def replica_removed(self, replica: ObservedReplica) -> None:
        """Schedule a cleanup after a replica was removed. If nothing of its stack runs, the networks are removed at
        once, because Docker Compose cannot start the project while they exist."""
        is_last = bool(replica.stack) and all(wanted.stack != replica.stack for wanted in self._table.wanted.values())
        self._run_within(0.0 if is_last else PRUNE_SOON_S)

    def listed(self, listing: Listing) -> None:
        """Clean up if that is due, unless something is in progress or a node's assignments are not known yet."""
        context, table = self._context, self._table
        self._images.mark_used()
        is_complete = bool(table.here) and not table.incomplete_clusters()
        if context.now_ns() < self._due_ns or self._is_busy() or self._images.is_busy or not is_complete:
            return
        self._due_ns = context.now_ns() + ns_from_s(PRUNE_S)
        self._images.prune(then=self._retry_if_failed)
        self._storage.find_unused(table.here, context.name, context.send)

    def _retry_if_failed(self, result: CallResult[None]) -> None:
        if not result.problem:
            self._retry_s = FIRST_RETRY_S
            return
        if result.problem != "away":
            self._context.log.warning("engine cannot be cleaned up reason=%s", result.reason)
        self._run_within(self._retry_s)
        self._retry_s = min(2 * self._retry_s, PRUNE_S)

    def _run_within(self, delay_s: float) -> None:
        self._due_ns = min(self._due_ns, self._context.now_ns() + ns_from_s(delay_s))
