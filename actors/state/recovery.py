"""Adapts a copied state so that a single process can continue with it, and found a cluster on new hosts."""

from collections.abc import Callable, Collection, Sequence

import msgspec

from .machine import ClusterState
from .nodes.hosts import Hosts
from .rules import Rules
from .services.dependencies import wait_for_dependencies
from .services.stopping import stop_replicas
from .specs.backups import VolumeBackup
from .specs.service import ServiceSpec
from .specs.volumes import LOST, Volume, is_anonymous
from .standbys import major_upgrades, standbys
from .tables.volume_backups import BackupRecord
from .tables.volume_moves import MovingVolumes
from .tables.volume_places import tasks_with
from .values.changes import Change
from .values.cluster_backups import ClusterBackups
from .values.commands import AddNode, Command, RemoveCluster, RemoveNode
from .values.dns import DnsState
from .values.notifications import Notifying
from .values.records import NodeRecord
from .values.volume_backups import SshKey
from .volumes.missing_data import find_waiting


def keep_one_host(
    state: ClusterState, clusters: Collection[str], replicas: Sequence[AddNode] = (), *, awaits_data: bool = False
) -> tuple[NodeRecord, ...]:
    """Forget all hosts, so that they lose their access, and return the nodes that remain: the nodes on the same host as
    the first node. All other nodes are created anew by the hosts that join later.

    For a nested cluster, `replicas` are the replicas of its service that become its nodes, and may be new. Of the
    further clusters, only `clusters` are kept. With `awaits_data`, no named volume or directory starts empty, even if
    it has no backups.
    """
    nodes, volumes = state._tables.nodes, state._tables.volumes
    for upgrade in state.upgrade_table().active():
        # Its volume stays, because the upgrade may have been completed after this state was saved.
        reason = f"the cluster was restored; if the upgrade had finished, the newest data is in {upgrade.target.volume}"
        change = Change(state.applied_index, 0, "", False, state.rules)
        major_upgrades.abandon_upgrade(state._tables, change, upgrade, reason)
    first = nodes.present()[0].host_id
    kept = [spec.name for spec in replicas] or [node.name for node in nodes.present() if node.host_id == first]
    changes: list[Command] = [spec for spec in replicas if state.node(spec.name) is None]
    changes += [RemoveNode(name=record.name) for record in nodes.present() if record.name not in kept]
    changes += [RemoveCluster(id=id) for id in state._clusters if id not in clusters]
    for command in changes:
        state.apply(state.applied_index + 1, 0, command)
    for record in nodes.present():
        # Reports of the former agents do not concern the next ones.
        state._tables.set_node(msgspec.structs.replace(record, host_id="", incarnation=0))
    # Their data is not in the backup. As for a new service, it will be where the first replica starts, unless there are
    # backups of it, which have to be restored first.
    awaited = {backed_up.volume for backed_up in state.volumes.backed_up()} & volumes.places.keys()
    if awaits_data:
        used = [name for name in volumes.places if not is_anonymous(name) and state.volumes.services_with(name)]
        awaited = {*used, *[backed_up.volume for backed_up in state.volumes.backed_up()]}
    # What moves have left here may be incomplete, old, or by now the newest data. A user decides whether to continue
    # with it.
    left = {name: None for engine, name in volumes.moving.leftovers if engine == first}
    volumes.moving = MovingVolumes(
        leftovers=tuple(
            [
                msgspec.structs.replace(leftover, engine="", is_kept=True)
                for leftover in volumes.moving.leftovers.values()
                if leftover.engine == first
            ]
        )
    )
    lost = sorted(awaited | left.keys())
    volumes.places = {name: Volume(name=name, engines=(LOST,), is_used=True, is_chosen=True) for name in lost}
    state._tables.give_up(tasks_with(state._tables, *lost).desired())
    state._tables.backups = {name: _to_be_listed(record, state.rules) for name, record in state._tables.backups.items()}
    volumes.pools.clear()
    volumes.found.clear()
    volumes.directories.clear()
    volumes.without_data = find_waiting(state._tables)
    state.hosts = Hosts()
    state._tables.dns = state._tables.dns.without_hosts()
    for id, cluster in state._clusters.items():
        here = tuple([msgspec.structs.replace(node, host_id="") for node in cluster.nodes])
        state._clusters[id] = msgspec.structs.replace(cluster, nodes=here)
    return nodes.present()


def prepare_new_machine(state: ClusterState, now_ms: int, *, is_trial: bool) -> None:
    """Make the remaining nodes restore all volumes, and start all services in the order of their dependencies."""
    tables, change = state._tables, Change(state.applied_index, now_ms, "", False, state.rules)
    for node in tables.nodes.present():
        usable = msgspec.structs.replace(node, status="ready", availability="active", health="healthy", displaced=())
        tables.set_node(msgspec.structs.replace(usable, is_restarting=False, drain_ms=None, engine=""))
    needed = {name for service in tables.services for name in service.spec.depends_on}
    for service in tables.services.all.values():
        if service.spec.cluster is None:
            tables.forget_tasks(change, tables.tasks.of_service(service.number))
            wait_for_dependencies(tables.services, service)
            # A migration runs again, because the backup of its database may be older than its last run.
            if service.name in needed or not (service.spec.is_job or service.completed):
                service.set_restarts(b"")
            if is_trial and service.spec.is_cron:
                # The run that was in progress during the backup is not repeated.
                service.set_restarts(b"")
                service.set_replicas(0)
                tables.services.settle(service)
            elif is_trial and state.runtime_of(service.record()) == "process":
                # No firewall confines a process, so the user has to start it.
                stop_replicas(tables, change, service)
    tables.notices.clear()
    tables.databases.clear()
    standbys.review(tables, change)
    for volume in state.volumes.backed_up():
        snapshots = tables.backups[volume.volume].snapshots if volume.volume in tables.backups else None
        tables.backups[volume.volume] = BackupRecord(
            volume=volume.volume,
            to=volume.settings.to,
            snapshots=snapshots,
            handled_ms=now_ms,
            checked_ms=now_ms,  # The restore reads all data.
            must_list=True,
            awaits_restore=True,
        )
    if is_trial:
        tables.is_trial, tables.cluster_backups, tables.notifying, tables.dns = True, None, Notifying(), DnsState()


def share_labels(state: ClusterState) -> None:
    """Give the first node the labels that only others have, because it takes over their replicas."""
    nodes = state._tables.nodes.present()
    labels = {name: value for node in reversed(nodes) for name, value in node.labels}
    state._tables.set_node(msgspec.structs.replace(nodes[0], labels=tuple(sorted(labels.items()))))


def continue_backups(state: ClusterState, backups: ClusterBackups, key: SshKey | None) -> None:
    """Add the record of the backup that the state was restored from, which the state itself cannot contain, and the
    backup key if it has none."""
    state._tables.cluster_backups, state._tables.backup_key = backups, state._tables.backup_key or key


def move_repository(state: ClusterState, former: str, current: VolumeBackup) -> None:
    """Point the backups that use the `former` repository to its current address and credentials."""
    access = {"to": current.to, "password": current.password, "env": current.env}

    def move_backups(spec: ServiceSpec) -> ServiceSpec:
        backups = [
            msgspec.structs.replace(backup, **access) if backup.is_in(former) else backup for backup in spec.backups
        ]
        return msgspec.structs.replace(spec, backups=tuple(backups))

    rewrite_specs(state, move_backups)


def rewrite_specs(state: ClusterState, rewrite: Callable[[ServiceSpec], ServiceSpec]) -> None:
    """Apply `rewrite` to the specs of all services in a restored cluster. This includes releases and removed services,
    so that no rollback undoes the change."""
    for service in state._tables.services:
        service.spec = rewrite(service.spec)
    state._tables.releases.rewrite_specs(rewrite)
    for name, removed in state._tables.removed.items():
        definition = msgspec.structs.replace(removed.definition, spec=rewrite(removed.definition.spec))
        state._tables.removed[name] = msgspec.structs.replace(removed, definition=definition)


def _to_be_listed(record: BackupRecord, rules: int) -> BackupRecord:
    """Mark a backup record so that its repository is listed again, because that may have newer backups. A repository
    that had backups must not be mistaken for a new one."""
    record = msgspec.structs.replace(record.with_other_data(), job=None, ended_ms=0)
    if rules < Rules.VOLUMES_WAIT_FOR_BACKUPS:
        return msgspec.structs.replace(record, snapshots=None)
    return msgspec.structs.replace(record, must_list=True, problem="")
