"""Questions about services and stacks."""

import math
from collections.abc import Sequence
from itertools import islice

import msgspec

from ...causes.delays import Delay, Noticed
from ...causes.kinds import Cause
from ..admission import gate, needs, runs, starts
from ..admission.halts import Halt
from ..admission.waits import Met, describe_waits
from ..services import like_compose, nested
from ..services.retries import waits_for_newer_image
from ..services.running_jobs import select_outdated_runs
from ..services.starts import evidence, first_starts
from ..services.updates import order_of, policy_of
from ..specs.networking import KnownStack, StackNetworking
from ..specs.older_updates.shared_databases import stop_database_first
from ..specs.replacements import Replacement
from ..specs.service import Reservations, ServiceSpec, UpdatePolicy, is_temporary, wanted_runtime
from ..tables import exit_history
from ..tables.cluster_tables import ClusterTables
from ..tables.exit_history import Exit, Past
from ..tables.kept_settings import complete_spec
from ..tables.known_stacks import recall_stack
from ..tables.notices import notice_of
from ..tables.services import Service, ServiceTable, version_of_stack
from ..tables.tasks import NO_TASKS
from ..tables.version_that_ran import as_placed, count_returning
from ..tasks import assignments
from ..values.commands import Listener
from ..values.needs import Needs, needs_of
from ..values.number_runs import Ints
from ..values.records import (
    CronService,
    NestedRecord,
    Pending,
    ServiceRecord,
    StackRecord,
    Template,
)
from .standbys import obstacles, placed_database
from .waiting_reasons import find_delay, why_held_back


class ServiceQueries:
    """A base class of `Queries`."""

    _tables: ClusterTables

    def services(self) -> tuple[ServiceRecord, ...]:
        """All services, in the order of their creation. A service with 0 replicas is included, but a removed one is
        not."""
        return tuple(service.record() for service in self._tables.services)

    def service_table(self) -> ServiceTable:
        """The services with what is remembered about them. Must not be changed otherwise."""
        return self._tables.services

    def service(self, name: str) -> ServiceRecord | None:
        service = self._tables.services.find(name)
        return None if service is None else service.record()

    def service_numbered(self, number: int) -> ServiceRecord:
        """A service with tasks, including a removed one whose last tasks have not ended. Raises KeyError."""
        return self._tables.services.all[number].record()

    def last_service(self) -> int:
        """The number of the newest service, whether or not it still exists. -1 without any."""
        return self._tables.services.next_number - 1

    def stacks(self) -> tuple[StackRecord, ...]:
        """All stacks, in the order in which their first services were created."""
        found: dict[str, list[Service]] = {}
        for service in self._tables.services:
            if service.stack:
                found.setdefault(service.stack, []).append(service)
        return tuple([_stack(name, services) for name, services in found.items()])

    def stack(self, name: str) -> StackRecord | None:
        found = self._tables.services.of_stack(name)
        return _stack(name, found) if found else None

    def recall_stack(self, stack: str) -> KnownStack:
        """Return what is known about a stack that determines the ports and networks of its next deployment."""
        return recall_stack(self._tables, stack)

    def networking_table(self) -> dict[str, StackNetworking]:
        """The stacks whose ports Docker publishes by default."""
        return self._tables.networking

    def predict_spec(self, name: str, spec: ServiceSpec, *, keeps_replicas: bool) -> ServiceSpec:
        """Return a spec with the settings that a single service would keep."""
        return complete_spec(self._tables, name, spec, keeps_replicas=keeps_replicas)

    def document_of(self, stack: str) -> tuple[str, dict[str, str]]:
        """The Compose file of a stack, and its variables. Empty if it is unknown."""
        return self._tables.documents.get(stack, ("", {}))

    def unsettled(self) -> tuple[ServiceRecord, ...]:
        """Services whose replicas on ready nodes differ from the desired state, in the order of creation."""
        return tuple(service.record() for service in self._tables.services.unsettled())

    def unsettled_numbers(self) -> list[int]:
        """The numbers of the unsettled services: the highest priority first, and then by age."""
        services = self._tables.services
        return sorted(services.unsettled_numbers(), key=lambda number: -services.all[number].spec.priority)

    def is_unsettled(self, number: int) -> bool:
        """Whether the service with this number is unsettled (see `unsettled`)."""
        service = self._tables.services.all.get(number)
        return service is not None and not service.is_removed and not service.is_settled

    def load_distribution(self, service: str) -> dict[str, int]:
        """The replicas of a service that should run, by node name, on ready nodes, in the order in which these
        joined."""
        found = self._tables.services.find(service)
        return {} if found is None else self._tables.shares([found])

    def held_by_node(self, service: str) -> Ints:
        """int64[nodes]: the number of replicas of a service on each node."""
        found = self._tables.services.find(service)
        return NO_TASKS.per_node(self._tables.nodes.size) if found is None else self._tables.held(found)

    def replica_counts(self) -> dict[str, tuple[dict[str, int], int]]:
        """`load_distribution` and `running_count` of all services that have replicas on ready nodes, in one step."""
        tables, nodes = self._tables, self._tables.nodes
        placed = tables.tasks.all().desired().on(nodes.ready)
        found: dict[int, dict[str, int]] = {}
        for service, node, count in placed.per_service_and_node(nodes.size):
            found.setdefault(service, {})[nodes.records[node].name] = count
        services = tables.services.all
        return {services[number].name: (shares, tables.running.get(number, 0)) for number, shares in found.items()}

    def running_count(self, service: str) -> int:
        """How many of a service's replicas are running, as far as their nodes have reported it."""
        found = self._tables.services.find(service)
        return 0 if found is None else self._tables.running.get(found.number, 0)

    def restarts(self, service: str) -> bytes:
        """Slots whose tasks have ended by themselves, for the functions of `state/tables/restarts.py`."""
        found = self._tables.services.find(service)
        return b"" if found is None else found.restarts

    def history(self, service: str, limit: int = 100) -> tuple[Past, ...]:
        """Tasks that have ended by themselves, newest first."""
        found = self._tables.services.find(service)
        return exit_history.newest(b"" if found is None else found.history, limit)

    def repeated_ends(self, service: str, times: int) -> tuple[Past, ...]:
        """The tasks of the current template that have ended, oldest first. Only slots with at least `times` of them
        count."""
        found = self._tables.services.find(service)
        return () if found is None else exit_history.repeated(found.history, found.template, times)

    def exits(self, service: str) -> dict[int, Exit]:
        """By slot: how the last task ended, as far as this was reported."""
        found = self._tables.services.find(service)
        return {} if found is None else {exit.slot: exit for exit in found.exits}

    def runtime_of(self, record: ServiceRecord) -> str:
        """What the next replicas of a service are: `simulated`, `container` or `process`."""
        is_simulated = record.is_from_simulation or not (self._tables.nodes.has_real or record.spec.runtime)
        return "simulated" if is_simulated else wanted_runtime(record.spec)

    def active_update(self, service: str) -> UpdatePolicy | None:
        """The policy of the service's update or rollback. None unless one is in progress."""
        found = self._tables.services.find(service)
        if found is None or found.update is None or not found.update.is_active:
            return None
        return policy_of(found)

    def replacement_of(self, service: Service) -> Replacement:
        """How the leader replaces the replicas of a service."""
        return service.recorded_replacement or stop_database_first(service.replacement, service.spec)

    def starts_first(self, service: str) -> bool:
        """Whether new replicas start before old ones stop. This refers to the update or rollback in progress, or else
        to the service's usual order."""
        found = self._tables.services.find(service)
        if found is None:
            return False
        update = found.update if found.has_active_update else None
        return order_of(self.replacement_of(found), update) == "start-first"

    def canary_ms(self, record: ServiceRecord, now_ms: int) -> float | None:
        """For how much longer the first new replica of an update is monitored, while the remaining old ones keep
        running. Infinite until it runs, and None if the update does not wait for that."""
        update, spec = record.update, record.spec
        if update is None or not update.is_active:
            return None
        if update.is_rolling_back and not (record.like_compose and update.restored_version is not None):
            return None  # What ran a moment ago has nothing to prove.
        policy = spec.update if update.is_updating else spec.rollback
        if policy.failure_action == "continue":
            return None
        can_crash = self.runtime_of(record) != "simulated" or (record.like_compose and spec.simulate.run_s is not None)
        if spec.is_job or spec.standbys or not can_crash:
            return None
        service = self._tables.services.all[record.number]
        running = self._tables.replicas_of(service).on(self._tables.nodes.ready).running()
        new = running.of_version(record.template)
        left_ms = new.first_change_ms() + policy.monitor_s * 1_000 - now_ms if new else math.inf
        if not update.holds_only_end:
            left_ms = max(left_ms, update.held_until_ms - now_ms)
        return left_ms if left_ms > 0 and len(new) < len(running) else None

    def count_replaced_ending(self, record: ServiceRecord) -> int:
        """How many replicas of other versions are being stopped, on nodes that can do so."""
        nodes, leaving = self._tables.nodes, self._tables.tasks.leaving().of_services([record.number])
        ending = (leaving - leaving.standing_in()).not_of_version(record.template)
        return len(ending.on(nodes.ready & ~nodes.with_health("broken")))

    def is_watched(self) -> bool:
        """Whether any service is autoscaled, scheduled, or has replicas with measured usage. Costs nothing."""
        return self._tables.services.is_watched or self._tables.nodes.has_real

    def autoscaled(self) -> dict[str, float]:
        """Autoscaled services, in the order of creation, each with the number of seconds between decisions."""
        found = self._tables.services.autoscaled()
        return {service.name: service.spec.autoscale.every_s for service in found if service.spec.autoscale}

    def crons(self) -> list[CronService]:
        """Scheduled services, in the order of creation."""
        return [
            CronService(service.name, service.version, service.spec, service.cron.decided_ms if service.cron else None)
            for service in self._tables.services.crons()
        ]

    def has_loads(self) -> bool:
        """Whether the usage of any replica is relevant."""
        return bool(self._tables.services.loaded()) or self._tables.nodes.has_real

    def waits_for(self, service: str) -> tuple[str, ...]:
        """What the wanted version of a service waits for, in words."""
        found = self._tables.services.find(service)
        return () if found is None else describe_waits(gate.waits_for(self._tables, found))

    def waits_to_start(self, service: str) -> tuple[str, ...]:
        """What additional replicas wait for, whichever version they would have, in words."""
        found = self._tables.services.find(service)
        return () if found is None else describe_waits(starts.waits_to_start(self._tables, found))

    def has_waiting_version(self, service: str, met: Met | None = None) -> bool:
        """Whether the wanted version of a service waits for anything. `met` is as in `can_start`."""
        found = self._tables.services.find(service)
        return found is not None and any(gate.waits_for(self._tables, found, met))

    def begin_halt_search(self) -> starts.HaltSearch:
        return starts.HaltSearch(self._tables)

    def list_ignored_halts(self, service: str) -> list[Halt]:
        """List the failures that a service has not waited for, because its deployment has left them out."""
        return needs.list_ignored(self._tables, self._tables.services.known(service))

    def template_to_admit(self, service: str, met: Met) -> int:
        """The wanted template of a service, if the next plan admits it. Otherwise 0."""
        found = self._tables.services.find(service)
        if found is None or not found.awaits_admission or self.has_waiting_version(service, met):
            return 0
        return found.next_template

    def is_awaited_run(self, job: str) -> bool:
        """Whether a job is running, and a new version waits for the end of that run."""
        return runs.is_awaited_run(self._tables, self._tables.services.known(job))

    def has_outdated_runs(self, job: str) -> bool:
        """Whether the new version of a job waits for the end of an earlier one."""
        found = self._tables.services.find(job)
        return found is not None and bool(select_outdated_runs(self._tables, found))

    def is_in_way_of_step(self, service: str) -> bool:
        """Whether its replicas have to end now, so that its `pre_start` steps can run."""
        found = self._tables.services.find(service)
        return found is not None and gate.is_in_way_of_step(self._tables, found)

    def can_start(self, service: str, met: Met) -> bool:
        """Whether replicas of this service can start without waiting for other services. `met` is a cache: pass the
        same, initially empty dict to all calls about the same state."""
        tables, found = self._tables, self._tables.services.find(service)
        if found is None:
            return True
        if waits_for_newer_image(found) or any(starts.waits_to_start(tables, found, met)):
            return False
        return tables.template_number_to_start(gate.as_admitted(tables, found, met)) is not None

    def needs(self, number: int) -> Needs:
        return self._tables.needs.all[number]

    def asked_for_gpus(self, limit: int) -> tuple[tuple[Needs, int], ...]:
        """(needs, replicas) of the newest services that reserve GPUs, combined if the needs are equal. Ports are
        omitted."""
        counts: dict[tuple[object, ...], int] = {}
        specs: dict[tuple[object, ...], Reservations] = {}
        for service in islice(self._tables.services.newest_first(), limit):
            kept = service.spec.reservations
            if kept.gpus and service.replicas:
                kind = (
                    *msgspec.structs.astuple(kept)[:4],
                    kept.gpu_milli,
                    kept.gpu_models,
                    *kept.custom.items(),
                )
                specs.setdefault(kind, kept)
                counts[kind] = counts.get(kind, 0) + service.replicas
        return tuple([(needs_of(ServiceSpec(reservations=specs[kind])), many) for kind, many in counts.items()])

    def nested(self) -> tuple[NestedRecord, ...]:
        """The services that are clusters, in the order of creation."""
        return nested.records(self._tables)

    def template_to_start(self, service: str) -> Template | None:
        """What the next replicas of the service are created from, now or once its new version is admitted. None if that
        is unknown."""
        tables, found = self._tables, self._tables.services.find(service)
        if found is None:
            return None
        version = tables.template_number_to_start(gate.as_admitted(tables, found))
        if version is None and found.awaits_admission:
            version = found.next_template
        if version is None:
            return None
        if version != found.template and gate.is_in_way_of_step(tables, found):
            version = found.template  # The old replicas end, and do not return.
        return assignments.template_of_version(tables.services.all, found, version)

    def find_older_placement(self, service: str) -> ServiceSpec | None:
        """Return the spec by which additional replicas are placed, if that is not the current one."""
        found = self._tables.services.find(service)
        if found is None or found.update is None:
            return None
        found = gate.as_admitted(self._tables, found)
        placed = as_placed(self._tables, found)
        return None if placed is found else placed.located

    def count_returning(self, service: str) -> int:
        """Count the lost replicas that return with their old version, because no new one runs yet."""
        return count_returning(self._tables, self._tables.services.known(service))

    def count_stopped(self, service: str) -> int:
        """Count the replicas that wait because somebody has stopped or removed their containers."""
        found = self._tables.services.find(service)
        return 0 if found is None else like_compose.count_stopped(self._tables, found)

    def find_kept_nodes(self, service: str) -> dict[int, int]:
        """Return the numbers of the nodes that keep a container for the next replica of a slot, by slot."""
        found = self._tables.services.find(service)
        return {} if found is None else like_compose.find_kept_nodes(found)

    def is_new_hostname(self, task: int, hostname: str) -> bool:
        """Check whether this host name of a running replica has not been recorded yet."""
        return like_compose.is_new_hostname(self._tables, task, hostname)

    def is_new_listener(self, listener: Listener) -> bool:
        """Check whether the state has not recorded yet that this replica listens."""
        return evidence.is_news(self._tables, listener)

    def has_unopened_port(self, service: str) -> bool:
        """Check whether a domain routes to a port on which the current version of a service has not listened yet."""
        return evidence.has_unopened_port(self._tables, self._tables.services.known(service))

    def list_silent_databases(self, now_ms: int) -> list[str]:
        """List the new databases that have run for a while without any sign that they work."""
        tables = self._tables
        return [service.name for service in tables.services if first_starts.is_database_silent(tables, service, now_ms)]

    def is_database_starting(self, service: str, now_ms: int) -> bool:
        """Check whether a service is a new database that runs, but does not listen yet."""
        return first_starts.is_database_starting(self._tables, self._tables.services.known(service), now_ms)

    def notice_about(self, service: str) -> Noticed | None:
        """Return the first notice about a replica of the service."""
        found = self._tables.services.find(service)
        if found is None or not self._tables.notices:
            return None
        return notice_of(found, self._tables, self._tables.clock_ms)

    def pending(self, now_ms: int | None = None) -> tuple[Pending, ...]:
        """Services with waiting replicas, in the order of creation, each with the reason.

        now_ms, here and below: the time on the cluster clock, if it is later than in the log.
        """
        waiting = [self.pending_of(name, now_ms) for name in self.waiting()]
        return tuple([pending for pending in waiting if pending is not None])

    def waiting(self) -> tuple[str, ...]:
        """The names of services with waiting replicas, without the cost of determining reasons."""
        return tuple([service.name for service in self._tables.services.unsettled() if service.pending])

    def pending_of(self, service: str, now_ms: int | None = None) -> Pending | None:
        """Say which replicas of a service wait, and why. None if none waits. Each call examines all nodes."""
        found = self._tables.services.find(service)
        if found is None or not found.pending:
            return None
        reason = str(find_delay(found, self._tables, now_ms))
        return Pending(service=found.name, waiting=found.pending, replicas=found.replicas, reason=reason)

    def delay_of(self, service: str, now_ms: int | None = None) -> Delay | None:
        """Why replicas of a service are pending, or what else prevents it from running as it should."""
        found = self._tables.services.find(service)
        return None if found is None else find_delay(found, self._tables, now_ms)

    def why_waiting(self, service: str, now_ms: int | None = None) -> str:
        """Say in a sentence why replicas are pending. Empty if none is."""
        found = self._tables.services.find(service)
        return "" if found is None or not found.pending else str(find_delay(found, self._tables, now_ms))

    def why_not_running(self, service: str, now_ms: int | None = None) -> str:
        """Say in a sentence why replicas do not run although none is pending. Empty if some are pending."""
        found = self._tables.services.find(service)
        return "" if found is None or found.pending else str(find_delay(found, self._tables, now_ms) or "")

    def member_obstacles(self, service: str) -> dict[int, Cause]:
        """Why no node takes these members of a database with standbys."""
        database = placed_database(self._tables.volumes, service)
        return {} if database is None else dict(obstacles(database, self._tables))

    def why_held_back(self, service: str, now_ms: int | None = None) -> Delay | None:
        """What replicas of a service wait for, unless it is room on a node."""
        found = self._tables.services.find(service)
        return None if found is None else why_held_back(found, self._tables, now_ms)


def _stack(name: str, services: Sequence[Service]) -> StackRecord:
    members = tuple([service.record() for service in services if not is_temporary(service.spec)])
    temporary = tuple([service.record() for service in services if is_temporary(service.spec)])
    return StackRecord(name=name, version=version_of_stack(services), services=members, temporary=temporary)
