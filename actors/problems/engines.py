"""Finds problems in what the engines of all hosts report: engines that do not respond, ports that cannot be opened, and
replicas that fail their health check."""

from collections.abc import Container, Iterator, Sequence
from typing import NotRequired, TypedDict

from ..causes.stored import describe, split_advice
from ..responses import Leftover, ProblemView
from .clients import FailingRequests, Listeners, client_problems
from .kinds import problem
from .networking.broken_paths import BrokenPathReport
from .networking.failing_replicas import PathReport
from .networks import network_problems
from .words import counted, format_size, sentence, some

FULL_MIB = 20
"""A disk with less free space than this counts as full, because a failed write often leaves a little space."""
BUILD_CACHE = "Docker's build cache"
"""The name of one of the `uses` of a disk. Hosts exchange this name."""


class ClosedPort(TypedDict):
    """A published port that cannot be opened."""

    service: str
    problem: str


class UnhealthyReplicas(TypedDict):
    """Replicas that fail their health check, and what the last check reported."""

    replicas: int
    problem: str


class DiskHealth(TypedDict):
    """A disk that is nearly full, and how many MiB each use takes."""

    path: str
    free_mib: int
    total_mib: int
    uses: dict[str, int]
    unused_volumes: NotRequired[dict[str, int]]


class StrayContainer(TypedDict):
    """A running container of Docker Compose that does not take the place of any replica. `service` is a full name."""

    name: str
    stack: str
    service: str


class EngineHealth(TypedDict):
    """What one engine reports about a cluster. Hosts exchange this, so fields are only added, and may be missing."""

    kind: str
    """container or process"""
    away: str
    """Why the engine does not respond."""
    answers: NotRequired[list[bool | None]]
    """While the engine does not respond: whether each replica that was running still answers. None if that is
    unknown."""
    ports: list[ClosedPort]
    unhealthy: dict[str, UnhealthyReplicas]
    """By service."""
    disks: NotRequired[list[DiskHealth]]
    outdated_networks: NotRequired[dict[str, str]]
    """The networks whose settings differ from their spec, each with one of the services in it."""
    outdated_volumes: NotRequired[dict[str, str]]
    """The volumes that exist with other options than their service specifies, each with that service."""
    failed_commands: NotRequired[dict[str, str]]
    """The services whose post-start command has failed, each with the reason."""
    warnings: NotRequired[dict[str, str]]
    """What the engine has said about the settings of each service, such as a limit that it has discarded."""
    networks: NotRequired[dict[str, str]]
    """The networks of the replicas on this engine, each with the reason why it does not reach replicas on other hosts,
    or an empty string if it does."""
    no_addresses: NotRequired[str]
    """Why services have no addresses here."""
    strays: NotRequired[list[StrayContainer]]
    """Compose's stray containers. They include projects that are not stacks, because a host only knows the stacks of
    its own replicas."""
    leftovers: NotRequired[list[Leftover]]
    """In the report for cluster 0: the replicas of clusters that do not run on its host."""
    listeners: NotRequired[list[Listeners]]
    failing: NotRequired[list[FailingRequests]]
    """The published ports of its host whose requests mostly fail."""
    paused: NotRequired[dict[str, str]]
    """The services that are paused, each with the volume that is being backed up."""
    paths: NotRequired[list[PathReport]]
    broken_paths: NotRequired[list[BrokenPathReport]]
    host: NotRequired[str]
    """The address of its host, if there are several."""


def engine_problems(engines: Sequence[EngineHealth], like_compose: Container[str] = ()) -> list[ProblemView]:
    """The problems that these engines report, each once. `like_compose` has the services that `up` has deployed."""
    found = [problem_of_engine(engine) for engine in engines if engine["away"]]
    disks = {(engine.get("host", ""), disk["path"]): disk for engine in engines for disk in engine.get("disks", ())}
    found += [_problem_of_disk(host, disk) for (host, _), disk in disks.items()]
    closed: dict[tuple[str, str], list[str]] = {}
    unhealthy: dict[str, UnhealthyReplicas] = {}
    responding = [engine for engine in engines if not engine["away"]]
    for engine in responding:
        for port in engine["ports"]:
            closed.setdefault((port["service"], port["problem"]), []).append(engine.get("host", ""))
        for service, reported in engine["unhealthy"].items():
            total = unhealthy.setdefault(service, {"replicas": 0, "problem": ""})
            total["replicas"] += reported["replicas"]
            total["problem"] = reported["problem"] or total["problem"]
    for (service, reason), hosts in closed.items():
        what, advice = split_advice(reason)
        where = "".join(f" on {host}" for host in dict.fromkeys(hosts) if host)
        found.append(problem("port-closed", service=service, problem=what, where=where, reason=sentence(advice)))
    edited = {name: service for engine in engines for name, service in engine.get("outdated_networks", {}).items()}
    found += [problem("network-outdated", network=name, service=service) for name, service in edited.items()]
    volumes = {name: service for engine in engines for name, service in engine.get("outdated_volumes", {}).items()}
    found += [problem("volume-outdated", volume=name, service=service) for name, service in volumes.items()]
    failed = {service: why for engine in engines for service, why in engine.get("failed_commands", {}).items()}
    found += [problem("start-command-failed", service=service, reason=sentence(why)) for service, why in failed.items()]
    warned = {service: text for engine in engines for service, text in engine.get("warnings", {}).items()}
    found += [problem("engine-warning", service=service, warning=sentence(text)) for service, text in warned.items()]
    found += [stray for engine in engines for stray in _stray_problems(engine, like_compose)]
    found += _leftover_problems(responding)
    found += client_problems(responding)
    found += network_problems(
        [(engine.get("host", ""), {} if engine["away"] else engine.get("networks", {})) for engine in engines]
    )
    for engine in engines:
        if why := describe(engine.get("no_addresses", "")):
            reason = f"Programs that resolve a name only once lose a service when its replicas change. {sentence(why)}"
            found.append(problem("no-service-addresses", where=engine.get("host") or "this host", reason=reason))
    for service, total in unhealthy.items():
        many = total["replicas"]
        replicas = f"{counted(many, 'replica')} of {service} {'is' if many == 1 else 'are'}"
        found.append(
            problem("unhealthy", service=service, replicas=replicas, problem=sentence(describe(total["problem"])))
        )
    return found


def _stray_problems(engine: EngineHealth, like_compose: Container[str]) -> Iterator[ProblemView]:
    host = engine.get("host", "")
    for stray in engine.get("strays", ()):
        if stray["service"] in like_compose:
            where = f" on {host}" if host else ""
            yield problem("stray-container", service=stray["service"], container=stray["name"], where=where, host=host)


def _leftover_problems(engines: Sequence[EngineHealth]) -> Iterator[ProblemView]:
    """Report each cluster that no longer exists, but still has replicas."""
    by_cluster: dict[str, list[Leftover]] = {}
    for engine in engines:
        for leftover in engine.get("leftovers", ()):
            by_cluster.setdefault(leftover["cluster"].partition(":")[0], []).append(leftover)
    for cluster, leftovers in sorted(by_cluster.items()):
        replicas = counted(sum(leftover["replicas"] for leftover in leftovers), "replica")
        services = some(sorted({leftover["service"] for leftover in leftovers}), "service")
        yield problem("leftover-replicas", former=cluster, replicas=replicas, services=services)


def problem_of_engine(engine: EngineHealth) -> ProblemView:
    """An engine that does not respond."""
    host = engine.get("host", "")
    where = f" of {host}" if host else ""
    name = "The container engine" if engine["kind"] == "container" else "The process runtime"
    reason = f"{_describe_effect(engine.get('answers', ()))} {sentence(engine['away'])}"
    return problem("engine-away", engine=f"{name}{where}", part=engine["kind"], host=host, reason=reason)


def _describe_effect(answers: Sequence[bool | None]) -> str:
    """Say only what was seen of the replicas on an engine that does not respond."""
    if silent := answers.count(False):
        which = f"{silent:,} of {counted(len(answers), 'replica')}"
        return f"{which} there {'does' if silent == 1 else 'do'} not answer, and none can be started."
    if answers and all(answers):
        return "Running replicas are not affected, but none can be started."
    return "No replica can be started there."


def _problem_of_disk(host: str, disk: DiskHealth) -> ProblemView:
    uses = sorted(disk["uses"].items(), key=lambda use: -use[1])
    told = [f"{what} ({format_size(mib, 'MiB')})" for what, mib in uses if mib]
    reason = f"It is used by {', '.join(told)}, and others." if told else ""
    if disk["uses"].get(BUILD_CACHE, 0) > disk["free_mib"] // 10:
        reason += " To free the build cache, run `docker builder prune --all` on that host."
    if unused := [f"{name} ({format_size(mib, 'MiB')})" for name, mib in disk.get("unused_volumes", {}).items()]:
        reason += f" Removed or stopped replicas have left {', '.join(unused)}."
        reason += " If you no longer need that data, run `raftyard volume remove VOLUME --accept-loss`."
    return problem(
        "disk-full" if disk["free_mib"] < min(FULL_MIB, max(1, disk["total_mib"] // 100)) else "disk-nearly-full",
        what=disk["path"],
        path=disk["path"],
        host=host,
        where=f" on {host}" if host else "",
        free=format_size(disk["free_mib"], "MiB"),
        total=format_size(disk["total_mib"], "MiB"),
        reason=reason.strip(),
    )
