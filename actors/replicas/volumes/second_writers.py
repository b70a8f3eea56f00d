"""Notices containers of other programs that begin to write to the data of a running replica."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from ...causes.kinds import SecondWriter
from ...messages import Message
from ...runtimes.interface import DataMount, EngineRefused, ReplicaKey, RuntimeVolumes, VolumeWriter
from ...runtimes.volume_writers import data_mounts
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

LOOK_S = 5.0
"""The time from a change in the engine to the next look, and between looks while there is a second writer."""
TOLERATED_S = 15.0
"""A container that ends within this time, such as one that makes a backup, is not reported."""


class _LookForWriters(Message, frozen=True, kw_only=True, gc=False):
    """To the Engine itself."""


class SecondWriters:
    """The part of an Engine that looks for second writers. It does nothing while the engine's containers do not
    change."""

    def __init__(
        self,
        context: Context,
        table: ReplicaTable,
        calls: RuntimeCalls,
        report: Callable[[], None],
    ) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._send_reports = report
        self._changes = 0
        self._is_due = False
        self._since_ns: dict[str, int] = {}
        """When each container was first seen writing, by name."""

    def listed(self, listing: Listing) -> None:
        """Look soon if the engine may have new containers."""
        if listing.foreign_changes != self._changes and self._table.running:
            self._changes = listing.foreign_changes
            self._look_soon()

    def receive(self, message: object) -> bool:
        """Handle its own timer. Returns False for all other messages."""
        if not isinstance(message, _LookForWriters):
            return False
        exclusive = self._list_exclusive()
        self._is_due = False

        def done(result: CallResult[tuple[VolumeWriter, ...]]) -> None:
            if not result.problem:
                self._note_writers(exclusive, [writer for writer in result.value if writer.key is None])

        if mounts := tuple(dict.fromkeys([mount for own in exclusive.values() for mount in own])):
            self._calls.run(RuntimeVolumes.writers, mounts, lane="read", then=done)
        else:
            self._note_writers({}, [])
        return True

    def _look_soon(self) -> None:
        if not self._is_due:
            self._is_due = True
            self._context.after(LOOK_S, _LookForWriters())

    def _list_exclusive(self) -> dict[ReplicaKey, list[DataMount]]:
        """List the data of running replicas that is not declared as shared."""
        exclusive = {}
        for replica in self._table.running.values():
            wanted = self._table.wanted.get(replica.key)
            if wanted is None:
                continue
            if targets := [allowed.target for allowed in wanted.allowed_writers if not allowed.includes_outsiders]:
                with suppress(EngineRefused):
                    exclusive[wanted.key] = [mount for mount in data_mounts(wanted) if mount.target in targets]
        return exclusive

    def _note_writers(self, exclusive: dict[ReplicaKey, list[DataMount]], writers: list[VolumeWriter]) -> None:
        now_ns = self._context.now_ns()
        self._since_ns = {writer.name: self._since_ns.get(writer.name, now_ns) for writer in writers}
        lasting = [writer for writer in writers if now_ns - self._since_ns[writer.name] >= ns_from_s(TOLERATED_S)]
        for key, tracked in self._table.tracked.items():
            facts = [
                SecondWriter(writer=writer.name, volume=mount.source)
                for writer in lasting
                for mount in writer.mounts
                if mount in exclusive.get(key, ())
            ]
            tracked.second_writer = facts[0] if facts else None
        self._send_reports()
        if writers:
            self._look_soon()
