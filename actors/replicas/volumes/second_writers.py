"""Notices containers of other programs that begin to write to the data of a running replica."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from ...causes.kinds import SecondWriter
from ...messages import Message
from ...runtimes.interface import DataMount, DesiredReplica, EngineRefused, ReplicaKey, RuntimeVolumes, VolumeWriter
from ...runtimes.volume_writers import data_mounts
from ...state.specs.databases.files import find_database_files
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .writer_checks import is_server_on

LOOK_S = 5.0
"""The delay between a change in the engine and the next check, and between checks while there is a second writer."""
TOLERATED_S = 15.0
"""A container that ends within this time, such as one that makes a backup, is not reported."""


class _LookForWriters(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's timer for the next check for second writers."""


@dataclass(eq=False)
class SecondWriters:
    """The part of an Engine that looks for second writers. It does nothing while the engine's containers do not
    change."""

    _context: Context
    _table: ReplicaTable
    _calls: RuntimeCalls
    _send_reports: Callable[[], None]

    def __post_init__(self) -> None:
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
        guarded = self._list_guarded()
        self._is_due = False

        def done(result: CallResult[tuple[VolumeWriter, ...]]) -> None:
            if not result.problem:
                self._note_writers(self._find_intruders(guarded, result.value))

        if mounts := tuple(dict.fromkeys([mount for own in guarded.values() for mount in own])):
            self._calls.run(RuntimeVolumes.writers, mounts, lane="read", then=done)
        else:
            self._note_writers({})
        return True

    def _look_soon(self) -> None:
        if not self._is_due:
            self._is_due = True
            self._context.after(LOOK_S, _LookForWriters())

    def _list_guarded(self) -> dict[ReplicaKey, list[DataMount]]:
        """List the data of running replicas that is not declared as shared, or has the files of a database."""
        guarded = {}
        for replica in self._table.running.values():
            wanted = self._table.wanted.get(replica.key)
            if wanted is None:
                continue
            rules = wanted.allowed_writers
            if targets := [rule.target for rule in rules if rule.is_database or not rule.includes_outsiders]:
                with suppress(EngineRefused):
                    guarded[wanted.key] = [mount for mount in data_mounts(wanted) if mount.target in targets]
        return guarded

    def _find_intruders(
        self, guarded: dict[ReplicaKey, list[DataMount]], writers: tuple[VolumeWriter, ...]
    ) -> dict[ReplicaKey, list[SecondWriter]]:
        """Find the containers of other programs that must not write to the data of each replica."""
        commands = {writer.key: writer.command for writer in writers}
        foreign = [(writer, mount) for writer in writers if writer.key is None for mount in writer.mounts]
        intruders: dict[ReplicaKey, list[SecondWriter]] = {}
        for key, mounts in guarded.items():
            wanted = self._table.wanted.get(key)
            for writer, mount in foreign:
                if wanted and mount in mounts and not self._may_write(writer, mount, wanted, commands.get(key, ())):
                    intruders.setdefault(key, []).append(SecondWriter(writer=writer.name, volume=mount.source))
        return intruders

    def _may_write(
        self, writer: VolumeWriter, mount: DataMount, wanted: DesiredReplica, command: tuple[str, ...]
    ) -> bool:
        """Check whether a container of another program may write to this data. Even if the data is shared with other
        programs, a second server must not use a database's files."""
        if not any(rule.includes_outsiders for rule in wanted.allowed_writers if rule.target == mount.target):
            return False
        files = find_database_files(wanted.spec, wanted.stack, command)
        return files is None or not files.location or not is_server_on(files, writer, self._table)

    def _note_writers(self, intruders: dict[ReplicaKey, list[SecondWriter]]) -> None:
        now_ns = self._context.now_ns()
        names = [fact.writer for facts in intruders.values() for fact in facts]
        self._since_ns = {name: self._since_ns.get(name, now_ns) for name in names}
        oldest_ns = now_ns - ns_from_s(TOLERATED_S)
        for key, tracked in self._table.tracked.items():
            lasting = [fact for fact in intruders.get(key, ()) if self._since_ns[fact.writer] <= oldest_ns]
            tracked.second_writer = lasting[0] if lasting else None
        self._send_reports()
        if names:
            self._look_soon()
