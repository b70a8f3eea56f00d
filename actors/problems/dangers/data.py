"""Compares where a service has its data: what is left behind, replaced or deleted, and what loses its protection."""

from collections.abc import Iterator, Mapping

from ...responses import Danger
from ...state.specs.containers import Mount
from ...state.specs.databases.backups import has_append_only_file
from ...state.specs.databases.files import is_database_server
from ...state.specs.service_data import describe_data
from ...state.specs.ties import tie_of
from ...state.specs.volumes import (
    anonymous,
    has_anonymous_volumes,
    has_no_name,
    is_on_one_engine,
    name_of,
    staying_mounts,
    written_mounts,
)
from ..words import counted, some
from .sides import Former, Sides


class DataComparison:
    """Compares the data of one service with what its `successor` gets, if it has one."""

    def __init__(self, sides: Sides, old: Former, successor: str) -> None:
        self._sides, self._old, self._successor = sides, old, successor

    def list_dangers(self) -> Iterator[Danger]:
        sides, old = self._sides, self._old
        if old.spec.volumes or old.has_volumes:
            for danger in self._compare_places():
                is_loss = danger["kind"] in ("starts-empty", "other-data") or danger.get("is_deleted")
                if not (is_loss and self._undoes_unused_volumes()):
                    yield danger
            yield from self._compare_redis_files()
        if self._successor == old.name and old.name in sides.before:
            yield from self._compare_replicas()
            yield from self._compare_copies()
            yield from self._compare_ties()

    def _undoes_unused_volumes(self) -> bool:
        """Check whether a rollback only gives up volumes with which the service has never started."""
        if not self._sides.proposal.is_rollback:
            return False
        started = self._sides.past.list_started(self._old.name)
        if not started:
            return True
        return (
            self._successor == self._old.name and started[-1].spec.volumes == self._sides.after[self._old.name].volumes
        )

    def _compare_places(self) -> Iterator[Danger]:
        sides, old, successor = self._sides, self._old, self._successor
        mounts = {mount.target.rstrip("/"): mount for mount in sides.after[successor].volumes} if successor else {}
        # A database whose data is outside its volume takes it along, because its members copy each other.
        database = sides.state.database_table().get(old.name)
        corrected = mounts.get(database.data_mount) if database is not None and successor == old.name else None
        for mount in written_mounts(old.spec):
            yield from self._compare_mount(mount, corrected or mounts.get(mount.target.rstrip("/")))
        if old.spec.is_job or corrected is not None:
            return
        if old.name not in sides.before and not sides.state.volumes.slots_with_data(old.name):
            return  # Its anonymous volumes have been deleted since the service was removed.
        if successor == old.name:
            yield from self._compare_anonymous_volumes(mounts)
        else:
            yield from self._list_removed_anonymous_volumes()

    def _compare_mount(self, mount: Mount, new: Mount | None) -> Iterator[Danger]:
        sides, old = self._sides, self._old
        volume, place = name_of(mount, sides.stack), self._describe_mount(mount)
        if old.name not in sides.before and not sides.has_data(volume):
            return  # It has been deleted since the service was removed.
        had_backups = any(backup.volume == mount.source for backup in old.spec.backups)
        # Whoever removes a service knows that its volumes are no longer used, and they are kept.
        if volume not in sides.mounted_after and sides.proposal.action != "removal":
            user = "the stack" if sides.stack else old.name
            yield old.danger("data-left", f"The data in {place} is left behind: {user} no longer uses it.")
        elif had_backups and mount.source not in sides.backed_up_after:
            yield old.danger("backups-removed", f"The backups of {place} stop.")
        if not self._successor:
            return
        if new is None or name_of(new, sides.stack) != volume:
            yield self._describe_start(mount.target, place, new)
        elif new.subpath != mount.subpath:
            parts = f"/{new.subpath} replaces /{mount.subpath} of {place}"
            yield old.danger("other-data", f"{self._successor} continues with other data at {mount.target}: {parts}.")

    def _list_removed_anonymous_volumes(self) -> Iterator[Danger]:
        old, successor = self._old, self._successor
        places = describe_data(old.spec, self._sides.owner_of(old), old.volume_paths).places
        unnamed = [place for place in places if not place.source]
        if not unnamed:
            return
        paths = [place.target for place in unnamed if place.target]
        where = f" ({some(paths, 'path')})" if len(paths) == len(unnamed) else ""
        data = f"The data in the anonymous volumes of {old.name}{where}"
        if is_database_server(old.spec):
            yield old.danger("data-left", f"{data} is left behind.")
        else:
            yield old.danger("data-left", f"{data} is deleted after seven days.") | {"is_deleted": True}
        if successor and not self._sides.has_data(anonymous(successor)):
            yield old.danger("starts-empty", f"{successor} starts empty, without the anonymous volumes of {old.name}.")

    def _compare_anonymous_volumes(self, mounts: Mapping[str, Mount]) -> Iterator[Danger]:
        old = self._old
        for mount in filter(has_no_name, old.spec.volumes):
            new = mounts.get(mount.target.rstrip("/"))
            if new is None or not has_no_name(new):
                yield self._describe_start(mount.target, "its anonymous volume", new)
        if not old.has_volumes:
            return
        known = {mount.target.rstrip("/") for mount in old.spec.volumes}
        for new in written_mounts(self._sides.after[old.name]):
            target = new.target.rstrip("/")
            if target in known:
                continue
            if target in old.volume_paths:
                yield self._describe_start(target, "its anonymous volume", new)
            elif not old.volume_paths:  # No host has reported them yet.
                hides = f"if its image declares a volume there, {self._describe_mount(new)} hides that data"
                yield old.danger("starts-empty", f"{old.name} may start empty at {new.target}: {hides}.")

    def _describe_start(self, target: str, place: str, new: Mount | None) -> Danger:
        """Say what the successor finds at the `target` where this `place` was mounted."""
        old, service = self._old, self._successor
        if new is None or not new.source:
            return old.danger(
                "starts-empty", f"{service} starts empty at {target}: {place} is no longer mounted there."
            )
        replaces = f"{self._describe_mount(new)} replaces {place}"
        if new.external or self._sides.has_data(name_of(new, self._sides.stack)):
            return old.danger("other-data", f"{service} continues with other data at {target}: {replaces}.")
        starts = "starts" if new.type == "volume" and is_on_one_engine(new) else "may start"
        return old.danger("starts-empty", f"{service} {starts} empty at {target}: {replaces}.")

    def _compare_redis_files(self) -> Iterator[Danger]:
        """Report a Redis server that switches to an append-only file, because it does not convert its snapshot."""
        sides, old, successor = self._sides, self._old, self._successor
        if not successor or not has_append_only_file(sides.after[successor]):
            return
        started = sides.past.list_started(old.name)
        if started and not has_append_only_file(started[-1].spec):
            reason = "with `--appendonly yes`, Redis ignores its snapshot"
            remedy = "To keep its keys, first run `CONFIG SET appendonly yes` in the running server."
            yield old.danger("starts-empty", f"{successor} may start empty: {reason}. {remedy}")

    def _compare_replicas(self) -> Iterator[Danger]:
        """Report the data that scaling down deletes. Anonymous volumes belong to a slot, and are deleted with it."""
        sides, old = self._sides, self._old
        replicas = sides.after[old.name].replicas
        lost = old.spec.replicas - replicas
        if lost <= 0 or old.spec.is_job or old.spec.is_global:
            return
        if not replicas:
            return  # The service only counts as stopped, and keeps its volumes.
        if has_anonymous_volumes(old.spec, sides.owner_of(old)) and sides.past.list_started(old.name):
            volumes = "its anonymous volumes" if lost == 1 else "their anonymous volumes"
            deletion = f"the data in {volumes} is deleted after seven days"
            sentence = f"{old.name} loses {counted(lost, 'replica')}, and {deletion}."
            yield old.danger("data-deleted", sentence) | {"is_deleted": True}

    def _compare_copies(self) -> Iterator[Danger]:
        """Report volumes that enter or leave the stack's pool. Their replicas are stopped while that happens."""
        sides, old = self._sides, self._old
        spec, pool = sides.after[old.name], sides.state.volume_table().pools.get(sides.stack)
        if pool is None and spec.copies == 1:
            return
        inside = () if pool is None else pool.volumes
        volumes = [name_of(mount, sides.stack) for mount in staying_mounts(spec.volumes)]
        entering = [volume for volume in volumes if volume not in inside and sides.has_data(volume)]
        if spec.copies > 1 and entering:
            moves = f"the data of {some(entering, 'volume')} is moved into the stack's pool, which is on one host"
            yield old.danger("replicas-stop", f"{old.name} stops while {moves}.")
        leaving = [volume for volume in volumes if volume in inside]
        if leaving and (spec.standbys or all(other.copies == 1 for other in sides.after.values())):
            stops = f"{old.name} stops while that data is moved out of the stack's pool"
            yield old.danger("copies-removed", f"The copies of {some(leaving, 'volume')} are deleted, and {stops}.")

    def _compare_ties(self) -> Iterator[Danger]:
        sides, old = self._sides, self._old
        before = tie_of(old.spec)
        if not before:
            return
        after = tie_of(sides.state.predict_spec(old.name, sides.after[old.name], keeps_replicas=False))
        if set(before).isdisjoint(after):
            where = f"it moves to {some(after, 'node')}" if after else "it can move to another host"
            lost = "without the files and permissions that it has there"
            yield old.danger("tie-removed", f"{old.name} is no longer tied to {some(before, 'node')}: {where}, {lost}.")

    def _describe_mount(self, mount: Mount) -> str:
        return f"the {'directory' if mount.type == 'bind' else 'volume'} {name_of(mount, self._sides.stack)}"
