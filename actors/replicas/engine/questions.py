"""Answers the questions that an engine receives about its replicas and settings."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from msgspec import structs

from ...messages import AskMetrics, DescribeReplicas, MeasureMemory, MemoryReport, NodeAnswer
from ...messages.drills import BlockTraffic
from ...messages.host import FindGuards
from ...problems.networking.firewall_rules import Guard
from ...runtimes.interface import (
    DesiredReplica,
    Kind,
    MachineUsage,
    MemoryUse,
    ReplicaKey,
    ReplicaUsage,
    Runtime,
)
from ...runtimes.permissions import HostAccess
from ...runtimes.resource_names import name_on_engine
from ...system import Context
from ...units import NS_PER_S
from ..engine_messages import CallResult, CheckAccess, DescribeAccess, MeasureReplicas, ReplicasUse
from ..images.engine_images import EngineImages
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from ..usage import used_by_service
from ..volumes.engine_volumes import EngineVolumes
from .answers import (
    broken_view,
    engine_health,
    failing_view,
    paths_view,
    port_view,
    pull_view,
    replica_view,
)
from .compose_habits import ComposeHabits
from .health import HealthChecks
from .ports import EnginePorts
from .removed_clusters import RemovedClusters

MEASURED_S = 60.0
"""A measurement is considered stale after this time. While there is a leader, it requests new measurements
regularly."""


@dataclass(eq=False)
class EngineQuestions:
    """The part of an Engine that answers questions."""

    _context: Context
    _kind: Kind
    _table: ReplicaTable
    _calls: RuntimeCalls
    _images: EngineImages
    _volumes: EngineVolumes
    _ports: EnginePorts
    _checks: HealthChecks
    _habits: ComposeHabits
    _removed: RemovedClusters

    def __post_init__(self) -> None:
        self._used: Mapping[str, ReplicaUsage] = {}
        """The last measured usage of running replicas, by the engine's ID."""
        self._used_ns = 0
        """When some of them were last measured."""

    def receive(self, question: object) -> bool:
        """Answer a question. Returns False for all other messages."""
        match question:
            case DescribeReplicas():
                self._describe(question)
            case MeasureReplicas():
                self._measure(question)
            case MeasureMemory():
                self._measure_memory(question)
            case CheckAccess():
                self._check_access(question)
            case DescribeAccess():
                self._describe_access(question)
            case FindGuards():
                self._find_guards(question)
            case BlockTraffic():
                self._block_traffic(question)
            case AskMetrics():
                self._answer(question, self._usage(question.cluster))
            case _:
                return False
        return True

    def _describe(self, question: DescribeReplicas) -> None:
        asked = {key: wanted for key, wanted in self._table.wanted.items() if _is_asked_for(wanted, question)}
        views = {key.task: self._view(key, replica) for key, replica in asked.items()}
        coming = [replica for key, replica in asked.items() if not self._table.tracked[key].has_run]
        upcoming = [replica for replica in self._table.upcoming() if _is_asked_for(replica, question)]
        images = [image for replica in (*coming, *upcoming) for image in (replica.image, replica.spec.image)]
        progress = self._images.sources.progress
        pulls = [progress[image] for image in images if image in progress]
        ports = [
            port_view(port)
            for port in self._ports.statuses
            if (port.cluster, port.service) == (question.cluster, question.service)
        ]
        pull = pull_view(pulls[0]) if pulls else None
        problem = self._table.away if asked else ""
        value: dict[str, Any] = {"replicas": views, "pull": pull, "ports": ports, "problem": problem}
        if refusal := next(filter(None, map(self._images.keeper.refusal, upcoming)), None):
            value["pull_problem"] = refusal.reason
        if question.tasks:
            own = [port for port in self._ports.statuses if port.cluster == question.cluster]
            value["service_ports"] = [[port.service, port_view(port)] for port in own]
        if question.with_health:
            health = engine_health(
                self._kind,
                question.cluster,
                self._table.away,
                self._volumes.storage.full_disks,
                self._ports.statuses,
                self._table.running.values(),
                self._checks,
                self._table.wanted,
            )
            if self._table.away:
                running = [id for id, replica in self._table.running.items() if replica.key.cluster == question.cluster]
                health["answers"] = [self._table.answers.get(id) for id in running]
            health["listeners"] = self._ports.listening.report(question.cluster)
            health["failing"] = [failing_view(port) for port in self._ports.failing if port.cluster == question.cluster]
            if paused := self._volumes.list_pauses(question.cluster):
                health["paused"] = paused
            if paths := [paths_view(replica) for replica in self._ports.paths if replica.cluster == question.cluster]:
                health["paths"] = paths
            if broken := [broken_view(port) for port in self._ports.broken if port.cluster == question.cluster]:
                health["broken_paths"] = broken
            if not self._table.away and not name_on_engine("", question.cluster):
                health["strays"] = [
                    {"name": stray.name, "stack": stray.stack, "service": stray.service}
                    for stray in self._habits.strays
                ]
                if leftovers := self._removed.list_leftovers():
                    health["leftovers"] = leftovers
            value["health"] = [health]
        if question.with_volumes:
            self._volumes.describe(
                question.cluster, lambda volumes: self._answer(question, value | {"volumes": [volumes]})
            )
        elif question.networks_of and self._kind == "container":

            def found(result: CallResult[dict[str, list[str]]]) -> None:
                self._answer(question, value | {"neighbours": [] if result.problem else [result.value]})

            self._calls.run(Runtime.find_neighbours, *question.networks_of, lane="read", then=found)
        elif question.listeners_of:
            self._find_listening(question, value)
        elif question.with_machine:

            def measured(result: CallResult[MachineUsage | None]) -> None:
                used = None if result.problem or result.value is None else structs.asdict(result.value)
                self._answer(question, value | {"machine": used})

            self._calls.run(Runtime.machine_usage, lane="read", then=measured)
        else:
            self._answer(question, value)

    def _find_listening(self, question: DescribeReplicas, value: dict[str, Any]) -> None:
        services = {
            id: replica.service
            for id, replica in self._table.running.items()
            if replica.key.cluster == question.cluster and replica.service in question.listeners_of
        }

        def done(result: CallResult[Mapping[str, bool]]) -> None:
            found = {} if result.problem else result.value
            self._answer(question, value | {"listening": [(services[id], found[id]) for id in found]})

        self._calls.run(Runtime.find_listening, tuple(services), lane="ports", then=done)

    def _view(self, key: ReplicaKey, wanted: DesiredReplica) -> dict[str, Any]:
        tracked = self._table.tracked[key]
        seen = tracked.current
        view = replica_view(wanted, seen, self._checks, None if seen is None else self._used.get(seen.id))
        if self._table.away:
            view["engine_problem"] = self._table.away
        if volume := self._volumes.find_pause(wanted):
            view["paused_for"] = volume
        if tracked.running_since_ns is not None:
            view["uptime_s"] = (self._context.now_ns() - tracked.running_since_ns) / NS_PER_S
        if tracked.ready_after_ns:
            view["start_s"] = round(max(tracked.ready_after_ns.values()) / NS_PER_S, 1)
        return view

    def _measure(self, question: MeasureReplicas) -> None:
        replicas = [
            (wanted, current.id)
            for key, wanted in self._table.wanted.items()
            if (key.cluster, wanted.node) == (question.cluster, question.node)
            and (current := self._table.tracked[key].current) is not None
            and current.state == "running"
        ]

        def done(result: CallResult[dict[str, ReplicaUsage]]) -> None:
            services = () if result.problem else used_by_service(replicas, result.value)
            if not result.problem:
                self._used = {id: used for id, used in self._used.items() if id in self._table.running} | result.value
                self._used_ns = self._context.now_ns()
            answer = ReplicasUse(kind=self._kind, round=question.round, services=services)
            self._context.send(question.agent, answer)

        self._calls.run(Runtime.usage, tuple([id for _, id in replicas]), lane="read", then=done)

    def _measure_memory(self, question: MeasureMemory) -> None:
        services = {
            id: replica.service
            for id, replica in self._table.running.items()
            if replica.key.cluster == question.cluster and replica.service in question.services
        }

        def done(result: CallResult[MemoryUse]) -> None:
            memory = MemoryUse() if result.problem else result.value
            used_mib: dict[str, int] = {}
            for id, mib in memory.used_mib.items():
                used_mib[services[id]] = max(mib, used_mib.get(services[id], 0))
            report = MemoryReport(node=question.node, round=question.round, free_mib=memory.free_mib, used_mib=used_mib)
            if assigned := self._table.assignments.get((question.cluster, question.node)):
                self._context.send(assigned.agent, report)

        self._calls.run(Runtime.measure_memory, tuple(services), lane="read", then=done)

    def _usage(self, cluster: str) -> list[dict[str, Any]]:
        """Return what the running replicas of a cluster used when the leader last asked."""
        if self._context.now_ns() - self._used_ns > MEASURED_S * NS_PER_S:
            return []
        return [
            {"service": replica.service, "slot": replica.slot} | structs.asdict(self._used[replica.id])
            for replica in self._table.running.values()
            if replica.key.cluster == cluster and replica.id in self._used
        ]

    def _check_access(self, question: CheckAccess) -> None:
        def done(result: CallResult[tuple[tuple[str, str], ...]]) -> None:
            value = () if result.problem else result.value
            self._context.send(question.reply_to, NodeAnswer(ref=question.ref, node=question.engine, value=value))

        arguments = question.services, question.cluster, question.stack
        self._calls.run(Runtime.refusals, *arguments, lane="read", then=done)

    def _describe_access(self, question: DescribeAccess) -> None:
        def done(result: CallResult[HostAccess]) -> None:
            value = result.reason if result.problem else result.value
            self._context.send(question.reply_to, NodeAnswer(ref=question.ref, node=question.engine, value=value))

        self._calls.run(Runtime.host_access, lane="read", then=done)

    def _find_guards(self, question: FindGuards) -> None:
        def done(result: CallResult[tuple[Guard, ...]]) -> None:
            value = result.reason if result.problem else result.value
            self._context.send(question.reply_to, NodeAnswer(ref=question.ref, node=question.name, value=value))

        self._calls.run(Runtime.find_guards, question.ports, lane="read", then=done)

    def _block_traffic(self, order: BlockTraffic) -> None:
        """Take this host off the network for a drill. No answer could be sent afterwards, so the request is answered
        first, with the result of a dry run."""
        request, context = order.request, self._context
        published = [port.published for wanted in self._table.wanted.values() for port in wanted.spec.ports]
        ports = (*order.outage.closed_ports, *published, *[port.number for port in self._ports.statuses])
        outage = structs.replace(order.outage, closed_ports=tuple(sorted(dict.fromkeys(filter(None, ports)))))

        def begun(result: CallResult[None]) -> None:
            what = f"the drill could not begin: {result.reason}" if result.problem else "a drill takes this host out"
            context.log.warning("%s for_s=%g", what, outage.for_s)

        def tried(result: CallResult[None]) -> None:
            problem = result.reason if result.problem else ""
            context.send(request.reply_to, NodeAnswer(ref=request.ref, node=request.host, value=problem))
            if not problem:
                self._calls.run(Runtime.block_traffic, outage, False, lane="call", then=begun)

        self._calls.run(Runtime.block_traffic, outage, True, lane="call", then=tried)

    def _answer(self, question: DescribeReplicas | AskMetrics, value: Any) -> None:
        self._context.send(question.reply_to, NodeAnswer(ref=question.ref, node=self._context.name, value=value))


def _is_asked_for(wanted: DesiredReplica, question: DescribeReplicas) -> bool:
    return wanted.key.cluster == question.cluster and (
        wanted.key.task in question.tasks or wanted.service == question.service
    )
