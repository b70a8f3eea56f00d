"""The state of all tasks: they are started, stopped, reported and lost, and all counts are updated immediately.

A task uses the resources of its node from its assignment until it is no longer needed or has ended. A waiting replica
is not a task, but a slot that the next plan fills.
"""

from collections.abc import Callable, Iterable
from typing import Any

import msgspec

from ..rules import Rules
from ..specs.networking import StackNetworking
from ..specs.replacements import CAUTIOUS
from ..specs.service import Simulated
from ..values.certificates import CertificateRecord
from ..values.changes import Change
from ..values.cluster_backups import ClusterBackups
from ..values.dns import DnsState
from ..values.needs import NeedsTable, needs_of
from ..values.notifications import Notifying
from ..values.number_runs import Ints, Mask
from ..values.owners import OwnerRecord
from ..values.records import NodeRecord, Outcome, StoredNotice, TokenRecord
from ..values.registry_logins import RegistryLogin
from ..values.removals import PreviousDeployment, RemovedService
from ..values.settings import Settings
from ..values.task_states import TaskState
from ..values.volume_backups import SshKey
from ..values.volume_sharing import DeclaredVolume
from . import restarted_nodes, restarts, version_that_ran, volume_places
from .databases import DatabaseTable, UpgradeTable
from .history import HistoryTable
from .known_stacks import adopt_takeovers
from .nodes import NodeTable
from .older_rules.holds import jobs_under_way, takes_turns
from .rebalance import Rebalance
from .releases import ReleaseTable
from .reserved_room import Returning
from .services import Service, ServiceTable
from .successors import nodes_of_next
from .tasks import Task, Tasks, TaskTable
from .versions import is_unproven
from .volume_backups import BackupRecord
from .volumes import VolumeTable


class ClusterTables:
    """The tables of a cluster, which are changed together to stay consistent (`invariants.py`).

    A command ends with `update_counts`, which counts misplaced replicas and the nodes of global services again if they
    may have changed.
    """

    def __init__(
        self,
        nodes: NodeTable,
        services: ServiceTable,
        tasks: TaskTable,
        needs: NeedsTable | None = None,
        clock_ms: int = 0,
    ) -> None:
        self.nodes = nodes
        self.databases = DatabaseTable()
        self.upgrades = UpgradeTable()
        self.volumes = VolumeTable(nodes, self.databases)
        self.services = services
        self.tasks = tasks
        self.needs = needs or NeedsTable()
        self.clock_ms = clock_ms
        """The cluster clock, as last set by a leader."""
        self.rebalance: Rebalance | None = None
        """The last rebalance, in progress or complete (`state/tasks/rebalancing.py`)."""
        self.settings = Settings()
        self.rules = 0
        """The version of the rules by which commands are applied (`commands.RULES`)."""
        self.preempted: dict[int, str] = {}
        """For each waiting service, by number: the name of the service that displaced its replicas."""
        self.networking: dict[str, StackNetworking] = {}
        """By stack."""
        self.documents: dict[str, tuple[str, dict[str, str]]] = {}
        """The Compose files of stacks that were deployed as text, and the values of their variables."""
        self.removed: dict[str, RemovedService] = {}
        """By name, oldest first (`state/services/removals.py`)."""
        self.previous_deployments: dict[str, PreviousDeployment] = {}
        """The previous deployment of each stack. Only used until `releases` are recorded (`state/older_rollbacks/`)."""
        self.releases = ReleaseTable()
        self.notices: dict[int, tuple[StoredNotice, ...]] = {}
        """The notices about the replicas on each node, by node number (`state/tables/notices.py`)."""
        self.backups: dict[str, BackupRecord] = {}
        """By volume."""
        self.backup_key: SshKey | None = None
        """Created by the first engine that needs it."""
        self.cluster_backups: ClusterBackups | None = None
        self.is_trial = False
        """Whether this is a restored copy beside its original, which must not write to any repository."""
        self.tokens: tuple[TokenRecord, ...] = ()
        """In the order of their names."""
        self.certificates: tuple[CertificateRecord, ...] = ()
        """In the order of their names."""
        self.dns = DnsState()
        self.logins: tuple[RegistryLogin, ...] = ()
        """In the order of their registries."""
        self.former_stacks: tuple[str, ...] = ()
        """The stacks that were removed while they had volumes (`state/access/older_ownership.py`)."""
        self.owners: dict[tuple[str, str], OwnerRecord] = {}
        """The owners of volumes and networks, by kind and name (`state/access/owners.py`)."""
        self.notifying = Notifying()
        self.history: HistoryTable | None = None
        """The history of events. Only servers keep one."""
        self.running: dict[int, int] = {}
        """The number of placed tasks that are running, by service number. It is cached so that listing services does
        not count them again."""
        self._to_recount: dict[int, None] = {}

    def follow_rules(self, rules: int) -> None:
        """Apply all later commands by these rules, unless newer ones are in effect."""
        before, self.rules = self.rules, max(self.rules, rules)
        if before < Rules.VOLUMES_ARE_RECORDED <= self.rules:
            volume_places.adopt(self)
        if before < Rules.STACKS_STORE_NETWORKING <= self.rules:
            adopt_takeovers(self)
        self.volumes.lists_volumes = self.rules >= Rules.VOLUMES_ARE_LISTED
        if before < Rules.DIRECTORIES_ARE_DATA <= self.rules:
            volume_places.adopt_directories(self)
        if before < Rules.LOST_REPLICAS_RETURN <= self.rules:
            version_that_ran.adopt_starts(self)

    def add_service(self, name: str) -> Service:
        """A new service, which follows the rules in effect, and inherits the data of a removed one with its name."""
        service = self.services.add(name)
        service.with_directories = self.rules >= Rules.DIRECTORIES_ARE_DATA
        if self.rules >= Rules.REPLACEMENTS_ARE_RECORDED:
            service.recorded_replacement = CAUTIOUS
        if self.rules >= Rules.VERSIONS_ARE_ADMITTED:
            service.admitted = 0
        removed = self.removed.get(name)
        if removed is not None:
            service.inherited_number, service.has_volumes = removed.data_number, removed.definition.has_volumes
            service.declared_volumes = tuple([DeclaredVolume(name=volume) for volume in removed.shared_volumes])
            service.hostnames = removed.definition.hostnames
            service.brought_images = removed.brought_images
            volume_places.forget_lost_slots(self, name)
        return service

    # nodes

    def set_node(self, record: NodeRecord) -> int:
        """Store a node whose reachability, availability or labels have changed. Its replicas are counted again as
        placed or lost, and may now be misplaced."""
        replicas, before = self.tasks.of_node(record.number).desired(), self.nodes.records[record.number]
        self.count(replicas, -1)
        self.nodes.set(record)
        self.count(replicas, +1)
        to_recount = replicas.service_numbers()
        if record == msgspec.structs.replace(before, status=record.status) and record.availability == "active":
            # Whether a node responds does not affect where replicas are allowed. Only misplaced ones have to be
            # counted again.
            to_recount = [number for number in to_recount if not self._suits(number, record.number)]
        self.mark_for_recount(to_recount)
        self.mark_for_recount(self.services.everywhere())
        return len(replicas)

    def _suits(self, service: int, node: int) -> bool:
        """Whether the labels, platform and GPUs of the node allow replicas of this service."""
        found = self.services.all[service]
        return bool(self.nodes.suitable(found.spec)[node] and self.nodes.has_model(found.needs)[node])

    def with_grace_period(self) -> Mask:
        """The nodes whose replicas are not replaced as soon as they are silent (`leader/nodes/status.py`)."""
        nodes = self.nodes
        if self.settings.replace_after_s:
            return nodes.is_present
        return nodes.is_real if nodes.has_real and nodes.spans_hosts else nodes.only([])

    def add_node(self, record: NodeRecord, index: int) -> None:
        self.nodes.add(record, index)
        self.mark_for_recount(self.services.everywhere())

    def remove_node(self, change: Change, number: int) -> int:
        """Remove a node with everything on it, and return the number of its replicas."""
        tasks = self.tasks.of_node(number)
        replicas = len(tasks.desired())
        self.forget_tasks(change, tasks)
        self.nodes.remove(number)
        self.volumes.on_node_removed(number)
        self.notices.pop(number, None)
        self.mark_for_recount(self.services.everywhere())
        return replicas

    def nodes_restarted(self, numbers: list[int]) -> None:
        """Handle the restart of nodes. Everything that they were asked to stop has stopped, except for replicas that
        outlive the program."""
        self._drop_unless_outliving(self.tasks.leaving().on(self.nodes.only(numbers)))
        restarted_nodes.try_again(self, numbers)

    # services

    def replicas_of(self, service: Service) -> Tasks:
        """The tasks of a service that should run, by ID. Includes lost ones, whose nodes are down."""
        return self.tasks.of_service(service.number).desired()

    def held(self, service: Service) -> Ints:
        """int64[nodes]: the replicas of a service that should run. For a global service, this includes ended replicas
        that will restart later, or never."""
        found = self.replicas_of(service).per_node(self.nodes.size)
        if service.spec.is_global:
            found[restarts.slots_of(service.restarts, *restarts.IDLE) - 1] += 1
        return found

    def returning(self) -> Returning:
        """The room that replicas keep while they wait for their restart."""

        def held(service: Service) -> Ints:
            return self.replicas_of(service).per_node(self.nodes.size)

        services = self.services
        if services.returning is None or services.returning.placement_version != self.nodes.placement_version:
            services.returning = Returning(services, self.nodes, held)
        return services.returning

    def remove_service(self, change: Change, service: Service) -> int:
        """Remove a service, and return the number of its replicas."""
        stopped = self.stop_all(change, service)
        volume_places.forget_slots(self, service)
        self.services.remove(service)
        return stopped

    def staying(self, service: Service) -> Mask:
        """bool[nodes]: draining nodes that still start replicas of a service, because no other node could."""
        return self.volumes.staying(service.volumes) | self.nodes.keeping(service.spec.placement)

    def stop_all(self, change: Change, service: Service) -> int:
        """Stop all tasks of a service, and return their number."""
        replicas = self.replicas_of(service)
        self.release(change, replicas, "tasks-stopped")
        return len(replicas)

    def template_number_to_start(self, service: Service) -> int | None:
        """Return the template for additional tasks, or None if they have to wait. While an update is held or paused,
        this is the version that ran. Tasks also wait if that version has different volumes from those by which they
        would be placed."""
        if service.awaits_backup and not version_that_ran.has_older_to_start(self, service):
            return None
        is_waiting = service.awaits_admission
        if is_waiting and service.spec.is_cron:
            return service.template if service.admitted else None
        if version_that_ran.is_decided_here(self, service):
            version = version_that_ran.choose_version(self, service)
        elif service.update is None or not service.follows_older_order:
            return None if is_waiting else service.template
        else:
            version = self._choose_template_by_older_rules(service)
        if version == service.template:
            return version
        if version is not None and service.changes_standbys_since(version):
            return None if is_waiting else service.template  # Members and other replicas never run side by side.
        if version is None or self.rules < Rules.VOLUMES_ARE_RECORDED:
            return version
        placed = version_that_ran.as_placed(self, service)
        return version if volume_places.volumes_at(service, version) == placed.volumes else None

    def _choose_template_by_older_rules(self, service: Service) -> int | None:
        """Choose the template for jobs and for updates that proceed, before `Rules.VERSIONS_ARE_ADMITTED`."""
        # Replicas are placed by the needs of the current version, so these must be the same.
        previous = service.previous if self.rules >= Rules.PAUSED_UPDATES_STOP and service.has_paused_update else None
        if service.spec.is_job and self.rules >= Rules.MIGRATIONS_ARE_NOT_SKIPPED:
            previous = None  # A run of the old version would let the waiting services start.
        if previous is not None and not is_unproven(service, previous[0]) and needs_of(previous[1]) == service.needs:
            return previous[0]
        if not self.rules or not jobs_under_way(service, self.services) or takes_turns(service, self.services):
            return service.template
        return max(self.replicas_of(service).not_of_version(service.template).version_numbers(), default=None)

    def forget_templates(self, service: Service) -> None:
        """Remove templates that no task uses any more."""
        if service.templates:
            service.forget_templates(self.tasks.of_service(service.number).version_numbers())

    def tell_load(self, change: Change, service: Service, before: Simulated) -> None:
        """Notify the nodes of running replicas whose simulated load has changed."""
        now = service.spec.simulate
        if (now.usage, now.demand) != (before.usage, before.demand):
            change.touch(self.replicas_of(service).node_numbers())

    def mark_for_recount(self, numbers: Iterable[int]) -> None:
        """Mark services for a recount, because their replicas may be misplaced, or global ones may now belong on other
        nodes."""
        self._to_recount.update(dict.fromkeys(numbers))

    def update_counts(self) -> None:
        """Update the counts that may have changed, at the end of each command."""
        # Each part only runs if necessary, because most commands change none of this.
        if self._to_recount:
            self._recount_services()
        if self.preempted:
            self._forget_preempted()
        if self.services.has_removed():
            for number in self.services.removed_numbers():
                if not self.tasks.of_service(number):
                    self.services.forget(number)

    def _recount_services(self) -> None:
        to_recount, self._to_recount = self._to_recount, {}
        for number in sorted(to_recount):
            service = self.services.all.get(number)
            if service is not None and not service.is_removed:
                if service.spec.is_global and service.restarts:
                    there = self.nodes.global_slots(self.nodes.open & self.nodes.suitable(service.spec))
                    service.set_restarts(restarts.only(service.restarts, there, self._done_elsewhere(service)))
                service.replicas, service.misplaced = self.belonging(service)
                self.services.settle(service)

    def _forget_preempted(self) -> None:
        for number in sorted(self.preempted):
            service = self.services.all.get(number)
            if service is None or service.is_removed or not service.pending:
                del self.preempted[number]

    def belonging(self, service: Service) -> tuple[int, int]:
        """Count the replicas that should run, and the replicas that have to leave their nodes."""
        if service.is_stopped:
            return 0, 0
        nodes, spec = self.nodes, service.spec
        names_models = bool(service.spec.reservations.gpu_models)
        has_rules = bool(spec.placement.all_constraints or spec.placement.platforms)
        is_bound = names_models or has_rules or nodes.minds_runtime(spec) or spec.engine_options.shares_gpus
        if not spec.is_global and not nodes.has_draining and not is_bound:
            return service.replicas, 0
        allowed, replicas = nodes.suitable(spec), self.replicas_of(service)
        misplaced = replicas.on(nodes.ready & (nodes.draining | ~allowed))
        if names_models:
            # An older template may list other models. The update replaces its replicas.
            misplaced |= replicas.of_version(service.template).on(nodes.ready & ~nodes.has_model(service.needs))
        if not spec.is_global:
            return service.replicas, len(misplaced)
        if service.update is None or service.update.completed_ms is not None:
            # A node that was unavailable during the update still has its earlier replicas.
            misplaced |= replicas.not_of_version(service.template).on(nodes.ready & ~nodes.paused)
        # A paused node keeps its replicas and gets no new ones.
        kept = len(replicas.on(nodes.paused & allowed))
        return nodes.count(nodes.open & allowed) + kept + len(self._done_elsewhere(service)), len(misplaced)

    def _done_elsewhere(self, service: Service) -> Ints | list[int]:
        """Return the completed slots of a global job on nodes where it could not start now. They still count, because
        the job only runs once."""
        if not service.spec.is_job:
            return []
        nodes = self.nodes
        elsewhere = nodes.global_slots(nodes.is_present & ~(nodes.open & nodes.suitable(service.spec)))
        return restarts.slots_of(service.restarts, restarts.COMPLETED, among=elsewhere)

    # tasks

    def desired_task(self, id: int) -> Task | None:
        """A task that should run. None if it should not, or no longer exists."""
        return next(iter(self.tasks.with_id(id).desired()), None)

    def count(self, replicas: Tasks, sign: int) -> None:
        """Add tasks that should run to the counts of nodes and services, or remove them."""
        if not replicas:
            return
        nodes, volumes = self.nodes, self.volumes
        for kind, counts in replicas.per_needs_and_node(nodes.size):
            nodes.take(self.needs.all[kind], sign * counts)
        on_ready = replicas.on(nodes.ready)
        self.count_running(on_ready.running(), sign)
        placed = on_ready.per_service()
        total = placed if len(on_ready) == len(replicas) else replicas.per_service()
        # A replica may start on a draining node with its data.
        may_stay = nodes.has_draining and bool(volumes.places or volumes.found or volumes.directories)
        for number, many in total.items():
            service = self.services.all[number]
            service.placed += sign * placed.get(number, 0)
            service.lost += sign * (many - placed.get(number, 0))
            self.services.settle(service)
            if service.misplaced or service.spec.is_global or may_stay:
                self._to_recount[number] = None

    def count_running(self, replicas: Tasks, sign: int) -> None:
        """Add replicas on ready nodes to `running`, or remove them."""
        for number, many in replicas.per_service().items():
            self.running[number] = self.running.get(number, 0) + sign * many
            if not self.running[number]:
                del self.running[number]

    def recount(self) -> None:
        """Recalculate all counts from the tasks, after these were loaded."""
        self.nodes.forget_taken()
        self.running = {}
        for service in self.services.all.values():
            service.placed = service.lost = 0
            self.services.settle(service)
        self.count(self.tasks.all().desired(), +1)
        self.mark_for_recount(self.services.all)
        self.update_counts()

    def shares(self, services: list[Service]) -> dict[str, int]:
        """The replicas of these services together, by the name of each ready node, in the order of joining."""
        nodes = self.nodes
        counts = [self.replicas_of(service).per_node(nodes.size) for service in services if service.placed]
        return nodes.by_name(sum(counts[1:], counts[0]) * nodes.ready) if counts else {}

    def lose(self, change: Change, replicas: Tasks) -> None:
        """Give up replicas whose nodes are down."""
        self.release(change, replicas, "tasks-lost")

    def stop_or_lose(self, change: Change, replicas: Tasks) -> None:
        """End these replicas: stop them on ready nodes, and give them up on nodes that are down."""
        running, lost = replicas.on(self.nodes.ready), replicas.on(~self.nodes.ready)
        self.release(change, running, "tasks-stopped")
        self.lose(change, lost)

    def release(self, change: Change, replicas: Tasks, kind: str, **more: str) -> None:
        """Give up tasks that are no longer needed, and emit an event of this kind for them."""
        if replicas:
            self.tell_tasks(change, replicas, kind, **more)
            self.give_up(replicas)

    def give_up(self, replicas: Tasks) -> None:
        """Mark tasks as no longer needed. Their slots are available immediately, and tasks that no agent has seen are
        forgotten."""
        self.count(replicas, -1)
        self.tasks.shut_down(replicas, self.clock_ms)
        self._drop_unless_outliving(replicas.before(TaskState.ACCEPTED))

    def _drop_unless_outliving(self, tasks: Tasks) -> None:
        """Drop the tasks that certainly do not run. Some may run without any report: the first nodes of a nested
        cluster depend on each other before any was reported, and containers and processes outlive the program."""
        self.tasks.drop(tasks.on(~self.nodes.is_real) - self.nested(tasks))

    def forget_tasks(self, change: Change, tasks: Tasks) -> None:
        """Remove tasks that have ended, or whose node is being removed."""
        if not tasks:
            return
        replicas = tasks.desired()
        self.count(replicas, -1)
        change.touch(replicas.node_numbers())
        change.touch(self.nested(tasks).node_numbers())
        change.touch(nodes_of_next(self, tasks))
        self.tasks.drop(tasks)

    def nested(self, tasks: Tasks) -> Tasks:
        """Select the tasks that are nodes of nested clusters. They remain until their agent reports their end, whether
        or not they are needed."""
        return tasks.of_services(self.services.nested())

    def tell_tasks(self, change: Change, tasks: Tasks, kind: str, **more: str) -> None:
        """Emit one event for each service, with the runs of its tasks."""
        change.touch(tasks.node_numbers())
        for number, many, runs in tasks.runs_by_service():
            name = self.services.all[number].name
            change.emit_runs(kind, runs, service=name, replicas=many, **more)


Handlers = dict[type, Callable[[ClusterTables, Change, Any], Outcome]]
"""Maps each kind of command to the function that applies it. A module with several such functions lists them as
`HANDLERS`."""
