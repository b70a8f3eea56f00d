"""Questions about volumes and their backups."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from ..copies.survey import Survey, survey_pool
from ..rules import Rules
from ..services.removals import KEPT_MS
from ..specs.backups import RedisServer
from ..specs.databases.backups import find_redis_to_save
from ..specs.databases.files import is_database_server
from ..specs.directories import is_directory, normalized
from ..specs.preparation import select_required
from ..specs.service import wanted_runtime
from ..specs.volumes import SLOT, is_among, is_anonymous, of_slot, slot_with
from ..tables.cluster_tables import ClusterTables
from ..tables.tasks import NO_TASKS
from ..tables.volume_backups import BackupRecord
from ..tables.volume_places import anonymous_places, list_slots_with_data, tasks_with
from ..values.commands import ExtendRemovals
from ..values.copies import Pool
from ..values.volume_backups import AnonymousPath, ReplicaMount, SshKey
from ..volumes.anonymous_data import list_anonymous_paths
from ..volumes.backed_up import BackedUp, backed_up
from ..volumes.backup_users import list_replica_mounts, map_enclosed_services, needs_pause
from ..volumes.directories import unplaced_directories
from ..volumes.drains import drained
from ..volumes.known_data import has_vanished
from ..volumes.problems import DataProblem, data_problem
from ..volumes.restores import target_after_loss
from .standbys import placed_database


class VolumeQueries:
    """Available as `state.volumes`."""

    def __init__(self, tables: ClusterTables) -> None:
        self._tables = tables

    def backed_up(self) -> tuple[BackedUp, ...]:
        """The volumes with backups, and their settings."""
        return backed_up(self._tables.services)

    def backups(self) -> Mapping[str, BackupRecord]:
        """What is known about backups, by volume."""
        return self._tables.backups

    def anonymous_paths(self, volume: str) -> tuple[AnonymousPath, ...]:
        """List the anonymous volumes of the services that use a volume."""
        return list_anonymous_paths(self._tables, volume)

    def replica_mounts(self, volume: str) -> tuple[ReplicaMount, ...]:
        """List the mounts of a volume, whose backups include the anonymous volumes below them."""
        return tuple(list_replica_mounts(self._tables, volume))

    def enclosed_services(self) -> dict[str, list[str]]:
        """The services whose anonymous volumes are all part of backups, with the volumes that these belong to."""
        return map_enclosed_services(self._tables)

    def needs_pause(self, backed_up: BackedUp) -> bool:
        """Check whether the writers of a volume are paused for its backups."""
        return needs_pause(self._tables, backed_up)

    def redis_servers(self, backed_up: BackedUp) -> tuple[RedisServer, ...]:
        """List the services that have to save before a volume is backed up."""
        servers = [
            find_redis_to_save(service.name, service.spec, service.stack, backed_up.volume)
            for service in self._tables.services
            if service.spec.volumes
        ]
        return tuple(filter(None, servers))

    def project_name(self, backed_up: BackedUp) -> str:
        """Name a directory by its stack and its path in the project. Empty if it is not in one."""
        path, stack = backed_up.settings.project_path, self._tables.services.known(backed_up.service).stack
        return f"{stack}/{path}" if stack and path else ""

    def backup_key(self) -> SshKey | None:
        """The key for SFTP, with its secret."""
        return self._tables.backup_key

    def staying_on(self, node: str) -> dict[str, int]:
        """The number of replicas that stay on a draining node, by service, with their data or with Docker's network."""
        found: dict[str, int] = {}
        number = self._tables.nodes.number(node)
        for task in NO_TASKS if number is None else self._tables.tasks.of_node(number).desired():
            service = self._tables.services.all[task.service]
            volumes = of_slot(service.volumes, task.slot)
            placement = service.spec.placement
            is_kept = placement.nodes_of_docker and self._tables.nodes.keeping(placement)[task.node]
            if is_kept or (volumes and self._tables.volumes.staying(volumes)[task.node]):
                found[service.name] = found.get(service.name, 0) + 1
        return found

    def services_with(self, volume: str) -> tuple[str, ...]:
        """The services whose replicas mount a volume."""
        return tuple([service.name for service in self._tables.services if is_among(volume, service.volumes)])

    def users(self, volumes: Sequence[str]) -> dict[str, list[str]]:
        """`services_with` for many volumes at once."""
        found: dict[str, list[str]] = {name: [] for name in volumes}
        for service in self._tables.services:
            own = service.volumes
            starts = tuple([name.partition(SLOT)[0] for name in own if SLOT in name])
            of_slots = [name for name in volumes if name.startswith(starts) and is_among(name, own)] if starts else []
            for name in dict.fromkeys([*own, *of_slots]):
                if name in found:
                    found[name].append(service.name)
        return found

    def data_number(self, service: str) -> int | None:
        """Return the number in the names of a service's anonymous volumes. None if they are no longer kept."""
        current = self._tables.services.find(service) or self._tables.removed.get(service)
        return None if current is None else current.data_number

    def slots_with_data(self, service: str) -> list[int]:
        return list_slots_with_data(self._tables, service)

    def kept_for_ms(self, volume: str, now_ms: int) -> int | None:
        """Return how much longer the anonymous volume of a removed replica is kept. None for all other volumes."""
        tables, place = self._tables, self._tables.volumes.places.get(volume)
        removed = tables.removed.get(slot_with(volume)[0]) if is_anonymous(volume) else None
        if place is None or removed is None:
            return None
        service = tables.services.find(removed.definition.name)
        if service is not None and (service.spec.is_global or not place.is_spare):
            return None
        return KEPT_MS if removed.until_ms is None else max(0, removed.until_ms - now_ms)

    def has_lasting_volumes(self, removed_service: str) -> bool:
        """Check whether a removed service is a database whose anonymous volumes stay until a user deletes them."""
        tables = self._tables
        if tables.rules < Rules.REMOVALS_CAN_BE_EXTENDED or tables.services.find(removed_service) is not None:
            return False
        if not is_database_server(tables.removed[removed_service].definition.spec):
            return False
        volumes = anonymous_places(tables, removed_service).values()
        return any(volume.is_used and tables.nodes.with_engine(*volume.engines) for volume in volumes)

    def plan_extension(self, now_ms: int) -> ExtendRemovals | None:
        """Return the command that extends the records with lasting volumes, a while before they would expire."""
        soon_ms = now_ms + KEPT_MS // 100
        names = []
        for name, removed in self._tables.removed.items():
            if removed.until_ms is None or removed.until_ms > soon_ms:
                break
            if self.has_lasting_volumes(name):
                names.append(name)
        return ExtendRemovals(services=tuple(names)) if names else None

    def has_vanished(self, volume: str, cluster: str) -> bool:
        """Check whether a volume had data, and no longer exists. Only cluster 0 learns all names from engines."""
        return has_vanished(self._tables, volume, is_listed=cluster == "0")

    def runtime_with(self, volume: str) -> str:
        """The runtime of the replicas that mount a volume. Empty if no service does."""
        services = self._tables.services
        return next((wanted_runtime(service.spec) for service in services if is_among(volume, service.volumes)), "")

    def must_exist(self, volume: str) -> bool:
        """Check whether a volume is a directory that must not be created, because a service requires it."""
        if not is_directory(volume):
            return False
        mounts = [mount for service in self._tables.services for mount in select_required(service.spec.volumes)]
        return is_among(volume, tuple([normalized(mount.source) for mount in mounts]))

    def drained(self) -> Iterator[tuple[str, str] | None]:
        """Yield each volume that has to leave a draining node together with its destination, or None for a volume that
        cannot leave now. The iteration may continue after other commands have been applied."""
        return drained(self._tables)

    def survey_pool(self, pool: Pool, workers: Collection[str]) -> Survey:
        """Find out what is possible for a pool, without the hosts that are `workers`."""
        return survey_pool(self._tables, pool, workers)

    def unplaced_directories(self) -> tuple[str, ...]:
        """The directories of hosts that services mount, and for which the log has no place."""
        return unplaced_directories(self._tables)

    def is_in_use(self, volume: str) -> bool:
        """Whether a replica with this volume may still be running."""
        return bool(tasks_with(self._tables, volume))

    def silent_user(self, volume: str) -> str:
        """A node that does not respond, and may still run a replica with this volume. Empty if there is none."""
        nodes = self._tables.nodes
        return next((nodes.records[task.node].name for task in tasks_with(self._tables, volume).on(~nodes.ready)), "")

    def can_restore(self, volume: str) -> bool:
        """Whether no replica that uses the volume still runs, as far as nodes respond."""
        return not tasks_with(self._tables, volume).on(self._tables.nodes.ready)

    def target_after_loss(self, volume: str) -> str:
        """The node on which a lost volume should be restored. Empty if there is none."""
        return target_after_loss(self._tables, volume)

    def data_problem(self, service: str) -> DataProblem | None:
        """What is wrong with the volumes of a service. The members of a database with standbys have other problems."""
        found = self._tables.services.find(service)
        if found is None or placed_database(self._tables.volumes, service) is not None:
            return None
        return data_problem(found, self._tables)
