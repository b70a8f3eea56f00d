"""Answers questions about replicas that only the engine can answer, such as their output."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from operator import itemgetter
from typing import Any

from ...ingress.ports.proxy_interface import PortStatus
from ...ingress.ports.request_samples import FailingPort
from ...messages import ReadOutput
from ...problems.clients import FailingRequests
from ...problems.engines import ClosedPort, DiskHealth, EngineHealth, UnhealthyReplicas
from ...runtimes.interface import (
    DesiredReplica,
    EndedOutput,
    FullDisk,
    Kind,
    ObservedReplica,
    OutputLine,
    PullProgress,
    ReplicaKey,
    ReplicaUsage,
)
from ...runtimes.resource_names import names_in_cluster
from ...state.specs.volumes import is_anonymous
from .health import HealthChecks
from .output_secrets import without_own_secrets

Replica = tuple[DesiredReplica, ObservedReplica]


def replicas_asked_for(
    question: ReadOutput,
    wanted: Mapping[ReplicaKey, DesiredReplica],
    current: Mapping[ReplicaKey, ObservedReplica],
) -> list[Replica]:
    """The replicas of the service or task that the engine has."""
    return [
        (wanted[key], seen)
        for key, seen in current.items()
        if key.cluster == question.cluster
        and key in wanted
        and question.service in (None, wanted[key].service)
        and question.task in (None, key.task)
        and question.slot in (None, seen.slot)
    ]


class OutputCollector:
    """Collects the output of several replicas, one after the other, and that of `removed` ones. `done` receives all
    of it, as described in `ReadOutput`."""

    def __init__(
        self,
        replicas: Iterable[Replica],
        removed: EndedOutput,
        done: Callable[[dict[str, Any]], None],
    ) -> None:
        self._missing = {wanted.key.task for wanted, _ in replicas}
        self._replicas = len(self._missing)
        self._ended = [[seen.slot, seen.key.task] for seen, _ in removed.found]
        self._is_complete = removed.is_complete
        self._lines: list[dict[str, Any]] = []
        self._done = done
        for seen, lines in removed.found:
            self._add(seen, lines)
        self._end()

    def add(self, wanted: DesiredReplica, lines: tuple[OutputLine, ...]) -> None:
        """The output of a replica. Empty if it was removed in the meantime."""
        self._missing.discard(wanted.key.task)
        self._add(wanted, lines)
        self._end()

    def _add(self, replica: DesiredReplica | ObservedReplica, lines: tuple[OutputLine, ...]) -> None:
        whose = {"service": replica.service, "slot": replica.slot, "task": replica.key.task, "node": replica.node}
        whose["version"] = replica.version
        self._lines += [
            {"time_ns": line.time_ns, **whose, "text": line.text, "is_error": line.is_error} for line in lines
        ]

    def _end(self) -> None:
        if not self._missing:
            # Sorting is stable, so lines of a replica with the same time keep their order.
            self._lines.sort(key=itemgetter("time_ns"))
            ended = {"removed": len(self._ended), "ended": self._ended, "is_complete": self._is_complete}
            self._done({"replicas": self._replicas, "lines": self._lines} | ended)


def port_view(port: PortStatus) -> dict[str, Any]:
    """The address of a published port, or why it is not open."""
    shown: dict[str, Any] = {"published": port.number, "protocol": port.port.protocol}
    if not port.port.published:
        shown["target"] = port.port.target
    if port.problem:
        shown |= {"published": port.port.published, "problem": port.problem}
    return shown


def failing_view(port: FailingPort) -> FailingRequests:
    """The last requests of a port that fails, ready for JSON."""
    return {
        "service": port.service,
        "requests": port.requests,
        "errors": port.errors,
        "unanswered": port.unanswered,
        "unserved": port.unserved,
    }


def pull_view(pull: PullProgress) -> dict[str, Any]:
    """The progress, ready for JSON, in bytes, or in layers if the engine does not report bytes."""
    percent = 100 * pull.done // pull.total if pull.total else 0
    return {"image": pull.image, "done": pull.done, "total": pull.total, "percent": percent}


def engine_health(
    kind: Kind,
    cluster: str,
    away: str,
    disks: Iterable[FullDisk],
    ports: Iterable[PortStatus],
    running: Iterable[ObservedReplica],
    checks: HealthChecks,
    wanted: Mapping[ReplicaKey, DesiredReplica],
) -> EngineHealth:
    """What is wrong with an engine, and with the replicas and ports of this cluster on it."""
    unhealthy: dict[str, UnhealthyReplicas] = {}
    outdated: dict[str, str] = {}
    failed: dict[str, str] = {}
    warnings: dict[str, str] = {}
    networks: dict[str, str] = {}
    no_addresses = ""
    for replica in running:
        if replica.key.cluster == cluster and replica.start_problem:
            failed[replica.service] = without_own_secrets(replica.start_problem, ": ", wanted.get(replica.key))
        if replica.key.cluster == cluster:
            if replica.warnings:
                warnings[replica.service] = replica.warnings
            outdated |= dict.fromkeys(replica.outdated_volumes, replica.service)
            no_addresses = no_addresses or replica.no_addresses
            for network, problem in replica.networks:
                networks[network] = networks.get(network) or problem
        if replica.key.cluster == cluster and checks.is_healthy(replica.id) is False:
            summary = unhealthy.setdefault(replica.service, {"replicas": 0, "problem": ""})
            summary["replicas"] += 1
            summary["problem"] = checks.problem(replica.id) or summary["problem"]
    closed: list[ClosedPort] = [
        {"service": port.service, "problem": port.problem}
        for port in ports
        if port.cluster == cluster and port.problem and not _is_held_by_own_replica(port, wanted.values())
    ]
    return {
        "kind": kind,
        "away": away,
        "ports": closed,
        "unhealthy": unhealthy,
        "outdated_volumes": outdated,
        "failed_commands": failed,
        "warnings": warnings,
        "networks": networks,
        "no_addresses": no_addresses,
        "disks": [_disk_view(disk, cluster) for disk in disks],
    }


def _is_held_by_own_replica(status: PortStatus, replicas: Iterable[DesiredReplica]) -> bool:
    """Check whether the port still has the mode `host` in an older replica, which serves it until it is replaced."""
    return any(
        (port.mode, port.published, port.protocol) == ("host", status.port.published, status.port.protocol)
        for replica in replicas
        if (replica.key.cluster, replica.service) == (status.cluster, status.service)
        for port in replica.spec.ports
    )


def _disk_view(disk: FullDisk, cluster: str) -> DiskHealth:
    """A disk that is nearly full, ready for JSON."""
    unused = {name: mib for volume, mib in disk.unused_volumes for name in names_in_cluster((volume,), cluster)}
    return {
        "path": disk.path,
        "free_mib": disk.free_mib,
        "total_mib": disk.total_mib,
        "uses": dict(disk.uses),
        "unused_volumes": {name: mib for name, mib in unused.items() if is_anonymous(name)},
    }


def replica_view(
    wanted: DesiredReplica,
    seen: ObservedReplica | None,
    checks: HealthChecks,
    used: ReplicaUsage | None = None,
) -> dict[str, Any]:
    """What the log does not contain about a replica, ready for JSON. `used` is the last measurement."""
    view: dict[str, Any] = {"runtime": wanted.kind}
    if wanted.kind == "container":
        view["image"] = wanted.image or wanted.spec.image
    if seen is None:
        return view
    view |= {"replica": seen.id, "address": seen.address}
    if seen.bindings:
        view["published_ports"] = [
            {"address": address, "published": published, "target": target, "protocol": protocol, "publisher": "docker"}
            for address, published, target, protocol in seen.bindings
        ]
    if seen.ports:
        view["ports"] = [{"target": inside, "published": outside} for inside, outside in seen.ports]
    if seen.state == "running" and (wanted.spec.healthcheck or seen.healthcheck) is not None:
        is_healthy = checks.is_healthy(seen.id) and not checks.is_broken(seen.id)
        view["health"] = {None: "starting", True: "healthy", False: "unhealthy"}[is_healthy]
        if problem := checks.problem(seen.id):
            view["health_problem"] = problem
    if used is not None and seen.state == "running":
        view["usage"] = {metric: round(amount, 1) for metric, amount in used.by_metric().items()}
    if seen.exit_code is not None:
        view["exit_code"] = seen.exit_code
    return view
