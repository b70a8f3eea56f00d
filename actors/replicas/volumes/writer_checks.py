"""No replica starts on a volume or directory to which somebody unexpected still writes.

The leader says who is expected (`state/services/volume_sharing.py`). Who actually writes is read from the engine
just before each start, so containers of Docker Compose and `docker run` count, too.
"""

from collections.abc import Callable, Iterable
from functools import partial
from shlex import quote

from msgspec.structs import replace

from ...causes.kinds import (
    Cause,
    OtherWriter,
    Quote,
    SecondDatabase,
    WaitsForWriter,
    WaitsForWriterList,
    WriterIsEnding,
)
from ...messages import ChannelTarget
from ...runtimes.interface import (
    DataMount,
    DesiredReplica,
    EngineRefused,
    ObservedReplica,
    ReplicaKey,
    RuntimeImages,
    RuntimeVolumes,
    VolumeWriter,
)
from ...runtimes.volume_writers import as_writer, data_mounts, select_writers
from ...state.specs.databases.files import DatabaseFiles, depends_on_image_command, find_database_files
from ...state.specs.service import ServiceSpec, is_temporary
from ...state.specs.volumes import SLOT, allows_outsiders, written_mounts
from ...state.values.volume_sharing import AllowedWriters
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

Verdict = Callable[[Cause | None], None]
"""Receives the obstacle that a check has found, or None."""


class WriterChecks:
    """The part of an Engine that checks for other writers before each start."""

    def __init__(
        self, table: ReplicaTable, calls: RuntimeCalls, on_this_machine: Callable[[DesiredReplica], DesiredReplica]
    ) -> None:
        self._table = table
        self._calls = calls
        self._on_this_machine = on_this_machine
        self._starting: dict[ReplicaKey, VolumeWriter] = {}
        """Replicas that have passed their check, and that the engine may not list yet."""
        self._unlisted: dict[int, list[VolumeWriter]] = {}
        """For each check in progress, the replicas that have been starting at any time since it began."""
        self._last_check = 0

    def check_writers(self, wanted: DesiredReplica, kept: ObservedReplica | None, then: Verdict) -> None:
        """Call `then` with the reason why a replica has to wait for another writer, or with None. After None, the
        caller must call `finish_start` once it has attempted the start. `kept` is the container that the replica would
        get, which `docker start` may have started already."""
        own = (wanted.key,) if kept is None else (wanted.key, kept.key)
        try:
            mounts = data_mounts(wanted) if wanted.allowed_writers else ()
        except EngineRefused:
            mounts = ()  # The engine will refuse the replica, and say why.
        if not mounts:
            then(None)
            return

        def decide(image_command: tuple[str, ...], writers: list[VolumeWriter]) -> None:
            reason = self._reason_to_wait(wanted, image_command, [other for other in writers if other.key not in own])
            if not reason:
                writer = self._starting[wanted.key] = replace(as_writer(wanted), command=image_command)
                for others in self._unlisted.values():
                    others.append(writer)
            then(reason)

        def list_writers(image_command: tuple[str, ...]) -> None:
            self._list_writers(mounts, partial(decide, image_command), failed=then)

        if any(allowed.is_database for allowed in wanted.allowed_writers):
            self._read_image_command(wanted, wanted.spec, list_writers, failed=then)
        else:
            list_writers(())

    def check_command(self, wanted: DesiredReplica, target: ChannelTarget, then: Verdict) -> None:
        """Check that a user's command in a replica would not start a second server on a database's files, and call
        `then` with the obstacle, or with None. The replica of `run` only sleeps, so the check before its start cannot
        detect this."""
        if target.port or not wanted.spec.volumes:
            then(None)
            return
        spec = _with_command(wanted.spec, target)

        def find_files(image_command: tuple[str, ...]) -> None:
            files = find_database_files(spec, wanted.stack, image_command)
            if files is None or not files.is_server:
                then(None)
            elif files.is_in_network and is_temporary(wanted.spec):
                then(Quote(f"a database server on another host may have the files in {files.mount.source} open"))
            else:
                mounts = tuple([mount for mount in data_mounts(wanted) if mount.target == files.mount.target])
                self._list_writers(mounts, partial(decide, files), failed=then)

        def decide(files: DatabaseFiles, writers: list[VolumeWriter]) -> None:
            for writer in writers:
                # Within one container, the database's own lock works.
                if writer.key != wanted.key and is_server_on(files, writer, self._table):
                    then(self._describe_server(writer, writer.mounts[0].source))
                    return
            if is_temporary(wanted.spec) and wanted.key in self._table.wanted:
                self._table.tracked[wanted.key].runs_database = True
            then(None)

        self._read_image_command(wanted, spec, find_files, failed=then)

    def _read_image_command(
        self, wanted: DesiredReplica, spec: ServiceSpec, then: Callable[[tuple[str, ...]], None], failed: Verdict
    ) -> None:
        """Call `then` with the default command of a replica's image. The command is only read if nothing else shows
        whether the replica is a database, and is empty otherwise."""

        def done(result: CallResult[tuple[str, ...]]) -> None:
            if result.problem == "away":
                failed(WaitsForWriterList(result.reason))
            else:
                then(result.value or ())  # Without its image, nothing starts anyway.

        if depends_on_image_command(spec):
            image = self._on_this_machine(wanted).image or spec.image
            self._calls.run(RuntimeImages.read_command, image, lane="call", then=done)
        else:
            then(())

    def _list_writers(
        self, mounts: tuple[DataMount, ...], then: Callable[[list[VolumeWriter]], None], failed: Verdict
    ) -> None:
        """Call `then` with the writers of this data, including replicas that are starting."""
        self._last_check += 1
        check = self._last_check

        def done(result: CallResult[tuple[VolumeWriter, ...]]) -> None:
            unlisted = select_writers(mounts, self._unlisted.pop(check))
            if result.problem:
                failed(WaitsForWriterList(result.reason))
            else:
                then([*result.value, *unlisted])

        self._unlisted[check] = list(self._starting.values())
        self._calls.run(RuntimeVolumes.writers, mounts, lane="call", then=done)

    def finish_start(self, key: ReplicaKey) -> None:
        """Note that the engine's attempt to start a replica has ended, successfully or not."""
        self._starting.pop(key, None)

    def _reason_to_wait(
        self, wanted: DesiredReplica, image_command: tuple[str, ...], writers: Iterable[VolumeWriter]
    ) -> Cause | None:
        """Name the first unexpected writer, and what to do about it."""
        by_target = {allowed.target: allowed for allowed in wanted.allowed_writers}
        for writer in writers:
            for mount in writer.mounts:
                allowed = by_target.get(mount.target)
                if allowed is None:
                    continue
                if not self._is_expected(writer, wanted, mount, allowed):
                    return self._describe_writer(writer, wanted, mount.source)
                if allowed.is_database and self._serves_same_files(writer, wanted, image_command):
                    if self._is_leaving(writer, wanted):
                        return WriterIsEnding(writer=writer.name, volume=mount.source)
                    return self._describe_server(writer, mount.source)
        return None

    def _serves_same_files(self, writer: VolumeWriter, wanted: DesiredReplica, image_command: tuple[str, ...]) -> bool:
        """Check whether a writer is a server on the files of a database replica, whoever has started it."""
        if _is_of_same_stack(writer, wanted) and writer.service == wanted.service:
            return True
        files = find_database_files(wanted.spec, wanted.stack, image_command)
        if files is None or not files.is_server:
            return False
        other = None if writer.key is None else self._table.wanted.get(writer.key)
        if other is None:
            return bool(files.location) and is_server_on(files, writer, self._table)
        if self._table.tracked[other.key].runs_database:
            return True
        return files.is_served_by(find_database_files(other.spec, other.stack, writer.command))

    def _describe_server(self, writer: VolumeWriter, volume: str) -> SecondDatabase:
        if writer.key in self._table.wanted:
            return SecondDatabase(service=writer.service, volume=volume)
        return SecondDatabase(service=writer.name, volume=volume, is_foreign=True)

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


def is_server_on(files: DatabaseFiles, writer: VolumeWriter, table: ReplicaTable) -> bool:
    """Check whether a writer to the mount with these files is a database server on them."""
    replica = None if writer.key is None else table.wanted.get(writer.key)
    if replica is None:
        return files.is_served_by_container(writer.image, writer.command, writer.env)
    if table.tracked[replica.key].runs_database:
        return True
    spec = replica.spec
    command = writer.command or (*(spec.entrypoint or ()), *spec.command)
    return files.is_served_by_container(spec.image, command, spec.env)


def _with_command(spec: ServiceSpec, target: ChannelTarget) -> ServiceSpec:
    """Describe a user's command as a service. The placeholder for the slot is replaced in volume names, because within
    a replica, even the volume of a single slot can be used by others."""
    volumes = tuple([replace(mount, source=mount.source.replace(SLOT, "SLOT")) for mount in spec.volumes])
    env = {**spec.env, **target.env}
    return replace(spec, entrypoint=None, command=target.command, env=env, volumes=volumes, standbys=0)


def _is_of_same_stack(writer: VolumeWriter, wanted: DesiredReplica) -> bool:
    """Check whether a writer is in the replica's stack. Services without a stack count as one stack, because each of
    them names its volumes exactly."""
    key = writer.key
    if key is None:
        return False
    return (key.home, key.cluster, writer.stack) == (wanted.key.home, wanted.key.cluster, wanted.stack)


def _offers_to_share(other: DesiredReplica, mount: DataMount) -> bool:
    """Check whether the other replica declares this data as external or shared."""
    pairs = zip(written_mounts(other.spec), data_mounts(other), strict=True)
    offered = tuple([data for declared, data in pairs if allows_outsiders(declared)])
    return bool(select_writers((mount,), [VolumeWriter(name=other.service, mounts=offered)]))
