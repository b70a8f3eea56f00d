"""Decides when an Engine removes the images, networks and anonymous volumes that no replica needs."""

from __future__ import annotations

from ...messages import NodeAnswer
from ...runtimes.interface import ObservedReplica
from ...units import ns_from_s
from ..engine_part import EngineCore
from ..images.engine_images import EngineImages
from ..volumes.storage import EngineStorage

PRUNE_S = 600.0
PRUNE_AGAIN_S = 30.0
"""The delay if there was no leader to say which slots exist."""
PRUNE_SOON_S = 3.0
"""The delay after the removal of a replica until unused networks are removed."""


class Cleanup:
    """Part of an Engine."""

    def __init__(self, engine: EngineCore, images: EngineImages, storage: EngineStorage) -> None:
        self._engine = engine
        self._images = images
        self._storage = storage
        self._due_ns = ns_from_s(PRUNE_S)
        self._stopped: dict[str, bool] = {}
        """The replicas that have got the stop signal, and whether they belong to a stack."""

    def receive(self, message: object) -> bool:
        """Handle a node's answer about the slots of a service. Returns False for all other messages."""
        if not isinstance(message, NodeAnswer):
            return False
        if message.error is not None:
            self._run_within(PRUNE_AGAIN_S)
        self._storage.remove_unused(message)
        return True

    def replica_removed(self, replica: ObservedReplica) -> None:
        """Schedule a cleanup. The networks of a stack that was stopped go at once, because Docker Compose cannot start
        the project while they exist."""
        was_stopped = self._stopped.pop(replica.id, False)
        is_last = was_stopped and all(wanted.stack != replica.stack for wanted in self._engine.table.wanted.values())
        self._run_within(0.0 if is_last else PRUNE_SOON_S)

    def replica_stopped(self, replica: ObservedReplica) -> None:
        self._stopped[replica.id] = bool(replica.stack)

    def run_if_due(self, *, is_busy: bool) -> None:
        """is_busy: replicas are being created or removed."""
        context, table = self._engine.context, self._engine.table
        self._images.mark_used()
        is_complete = bool(table.here) and not table.incomplete_clusters()
        if context.now_ns() < self._due_ns or is_busy or self._images.is_busy or not is_complete:
            return
        self._due_ns = context.now_ns() + ns_from_s(PRUNE_S)
        self._images.prune()
        self._storage.find_unused(table.here, context.name, context.send)

    def _run_within(self, delay_s: float) -> None:
        self._due_ns = min(self._due_ns, self._engine.context.now_ns() + ns_from_s(delay_s))
