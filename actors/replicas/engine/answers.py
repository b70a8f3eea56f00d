"""Answers questions about replicas that only the engine can answer, such as their health."""

from collections.abc import Iterable, Mapping
from typing import Any

from ...ingress.ports.proxy_interface import PortStatus
from ...ingress.ports.replica_paths import ReplicaPaths
from ...ingress.ports.request_samples import BrokenPort, FailingPort
from ...problems.clients import FailingRequests
from ...problems.engines import ClosedPort, DiskHealth, EngineHealth, UnhealthyReplicas
from ...problems.networking.broken_paths import BrokenPathReport
from ...problems.networking.failing_replicas import PathReport
from ...runtimes.interface import (
    DesiredReplica,
    FullDisk,
    Kind,
    ObservedReplica,
    PullProgress,
    ReplicaKey,
    ReplicaUsage,
)
from ...runtimes.resource_names import names_in_cluster
from ...state.specs.volumes import is_anonymous
from .health import HealthChecks
from .output_secrets import clean_failure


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


def paths_view(replica: ReplicaPaths) -> PathReport:
    """What a replica has answered and failed, ready for JSON."""
    return {
        "service": replica.service,
        "name": replica.name,
        "template": replica.template,
        "answered": list(replica.answered),
        "failed": list(replica.failed),
    }


def broken_view(port: BrokenPort) -> BrokenPathReport:
    """The broken path of a port, ready for JSON."""
    return {
        "service": port.service,
        "errors": port.errors,
        "working_template": port.working_template,
        "failing_template": port.failing_template,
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
    outdated_networks: dict[str, str] = {}
    failed: dict[str, str] = {}
    warnings: dict[str, str] = {}
    networks: dict[str, str] = {}
    no_addresses = ""
    for replica in running:
        if replica.key.cluster == cluster and replica.start_problem:
            failed[replica.service] = clean_failure(replica.start_problem, wanted.get(replica.key))
        if replica.key.cluster == cluster:
            if replica.warnings:
                warnings[replica.service] = replica.warnings
            outdated |= dict.fromkeys(replica.outdated_volumes, replica.service)
            outdated_networks |= dict.fromkeys(replica.outdated_networks, replica.service)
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
        "outdated_networks": outdated_networks,
        "failed_commands": failed,
        "warnings": warnings,
        "networks": networks,
        "no_addresses": no_addresses,
        "disks": [_disk_view(disk, cluster) for disk in disks],
    }


def _is_held_by_own_replica(status: PortStatus, replicas: Iterable[DesiredReplica]) -> bool:
    """Check whether an older replica of the same service still publishes this port with the mode `host`, and so serves
    it until it is replaced."""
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
    """Describe the details of a replica that the log does not contain, ready for JSON. `used` is the last
    measurement."""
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
