"""No replica starts on a volume or directory to which somebody unexpected still writes.

The leader says who is expected (`state/services/volume_sharing.py`). Who actually writes is read from the engine
just before each start, so containers of Docker Compose and `docker run` count, too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from shlex import quote

from ...causes.kinds import (
    Cause,
    OtherWriter,
    SecondDatabase,
    WaitsForWriter,
    WaitsForWriterList,
    WriterIsEnding,
)
from ...runtimes.interface import (
    DataMount,
    DesiredReplica,
    EngineRefused,
    ObservedReplica,
    ReplicaKey,
    RuntimeVolumes,
    VolumeWriter,
)
from ...runtimes.volume_writers import as_writer, data_mounts, select_writers
from ...state.specs.database_files import find_database_files
from ...state.specs.volumes import allows_outsiders, written_mounts
from ...state.values.volume_sharing import AllowedWriters
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls


class WriterChecks:
    """The part of an Engine that checks for other writers before each start."""

    def __init__(self, table: ReplicaTable, calls: RuntimeCalls) -> None:
        self._table = table
        self._calls = calls
        self._starting: dict[ReplicaKey, VolumeWriter] = {}
        """Replicas that have passed their check, and that the engine may not list yet."""
        self._unlisted: dict[ReplicaKey, list[VolumeWriter]] = {}
        """For each check in progress, the replicas that have been starting at any time since it began."""

    def check_writers(
        self, wanted: DesiredReplica, kept: ObservedReplica | None, then: Callable[[Cause | None], None]
    ) -> None:
        """Pass on the reason to wait. If there is none, call `finish_start` after the attempt to start. `kept` is the
        container that the replica would get, which `docker start` may have started already."""
        own = (wanted.key,) if kept is None else (wanted.key, kept.key)
        try:
            mounts = data_mounts(wanted) if wanted.allowed_writers else ()
        except EngineRefused:
            mounts = ()  # The engine will refuse the replica, and say why.
        if not mounts:
            then(None)
            return

        def decide(result: CallResult[tuple[VolumeWriter, ...]]) -> None:
            unlisted = select_writers(mounts, self._unlisted.pop(wanted.key))
            if result.problem:
                reason: Cause | None = WaitsForWriterList(result.reason)
            else:
                writers = [writer for writer in (*result.value, *unlisted) if writer.key not in own]
                reason = self._reason_to_wait(wanted, writers)
            if not reason:
                writer = self._starting[wanted.key] = as_writer(wanted)
                for others in self._unlisted.values():
                    others.append(writer)
            then(reason)

        self._unlisted[wanted.key] = list(self._starting.values())
        self._calls.run(RuntimeVolumes.writers, mounts, lane="call", then=decide)

    def finish_start(self, key: ReplicaKey) -> None:
        """Note that the engine has started a replica, or has failed to."""
        self._starting.pop(key, None)

    def _reason_to_wait(self, wanted: DesiredReplica, writers: Iterable[VolumeWriter]) -> Cause | None:
        """Name the first unexpected writer, and what to do about it."""
        by_target = {allowed.target: allowed for allowed in wanted.allowed_writers}
        for writer in writers:
            for mount in writer.mounts:
                allowed = by_target.get(mount.target)
                if allowed is None:
                    continue
                if not self._is_expected(writer, wanted, mount, allowed):
                    return self._describe_writer(writer, wanted, mount.source)
                if allowed.is_database and self._serves_same_files(writer, wanted):
                    if self._is_leaving(writer, wanted):
                        return WriterIsEnding(writer=writer.name, volume=mount.source)
                    return SecondDatabase(service=writer.service, volume=mount.source)
        return None

    def _serves_same_files(self, writer: VolumeWriter, wanted: DesiredReplica) -> bool:
        """Check whether a writer is a server on the files of a database replica, in whatever stack."""
        if writer.key is None:
            return False
        if _is_of_same_stack(writer, wanted) and writer.service == wanted.service:
            return True
        other = self._table.wanted.get(writer.key)
        files = find_database_files(wanted.spec, wanted.stack)
        if other is None or files is None:
            return False
        return files.is_served_by(find_database_files(other.spec, other.stack))

    def _is_expected(
        self, writer: VolumeWriter, wanted: DesiredReplica, mount: DataMount, allowed: AllowedWriters
    ) -> bool:
        if _is_of_same_stack(writer, wanted):
            # The order within a service is up to `engine/predecessors.py`.
            return writer.service == wanted.service or writer.service in allowed.services
        if self._is_leaving(writer, wanted):
            return False
        other = None if writer.key is None else self._table.wanted.get(writer.key)
        return allowed.includes_outsiders or (other is not None and _offers_to_share(other, mount))

    def _is_leaving(self, writer: VolumeWriter, wanted: DesiredReplica) -> bool:
        """Check whether this Engine is stopping the writer."""
        key = writer.key
        table = self._table
        if key is None or key.home != wanted.key.home or key in table.wanted:
            return False
        if key.cluster in table.removed_clusters:
            return True
        return key.cluster in table.here and key.cluster not in table.incomplete_clusters()

    def _describe_writer(self, writer: VolumeWriter, wanted: DesiredReplica, volume: str) -> Cause:
        if self._is_leaving(writer, wanted):
            return WriterIsEnding(writer=writer.name, volume=volume)
        if _is_of_same_stack(writer, wanted):
            return WaitsForWriter(writer=writer.name, volume=volume, service=writer.service)
        if writer.key is None:
            stop = f"stop it with `docker stop {quote(writer.name)}` on the host of {wanted.node}"
        elif (writer.key.home, writer.key.cluster) == (wanted.key.home, wanted.key.cluster):
            stop = f"remove its service with `raftyard service remove {quote(writer.service)}`"
        elif writer.key.home == wanted.key.home and writer.key.cluster not in self._table.here:
            stop = "its cluster no longer runs, so remove it with `raftyard cluster prune`"
        else:
            stop = f"remove {writer.service} from the other Raftyard cluster on the host of {wanted.node}"
        return OtherWriter(runtime=wanted.kind, writer=writer.name, volume=volume, remedy=stop)


def _is_of_same_stack(writer: VolumeWriter, wanted: DesiredReplica) -> bool:
    """Check whether a writer is in the replica's stack. Services without a stack count as one stack, because each of
    them names its volumes exactly."""
    key = writer.key
    return key is not None and (key.home, key.cluster, writer.stack) == (
        wanted.key.home,
        wanted.key.cluster,
        wanted.stack,
    )


def _offers_to_share(other: DesiredReplica, mount: DataMount) -> bool:
    """Check whether the other replica declares this data as external or shared."""
    pairs = zip(written_mounts(other.spec), data_mounts(other), strict=True)
    offered = tuple([data for declared, data in pairs if allows_outsiders(declared)])
    return bool(select_writers((mount,), [VolumeWriter(name=other.service, mounts=offered)]))
