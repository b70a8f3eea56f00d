"""Finds problems in what clients get: ports on which no replica listens, and ports whose requests mostly fail."""

from collections.abc import Collection, Iterator, Sequence
from ipaddress import ip_address
from typing import NotRequired, TypedDict

from ..responses import ProblemView
from .kinds import problem
from .networking.failing_replicas import PathReport, find_failing_replicas
from .words import counted, some

STARTS_S = 10.0
"""A replica may take this long to open its ports, because the proxy lets clients wait that long."""
REOPENS_S = 120.0
"""How long a release may take to reopen a port that an earlier version listened on. Without that history, the port
would count as unused."""


class Listeners(TypedDict):
    """How many replicas of a service on one engine listen on a port, and how many do not. The other fields describe the
    replica on which the port has been closed longest. Hosts exchange this, so fields are only added, and may be
    missing."""

    service: str
    port: int
    open: int
    closed: int
    closed_s: NotRequired[float]
    sockets: NotRequired[list[tuple[str, int]]]
    """The addresses and ports on which that replica listens, if they are known."""
    has_domain: NotRequired[bool]
    is_taken_over: NotRequired[bool]
    """Whether Docker has published the port since a takeover. Compose does not mind if such a port is never used."""
    was_open: NotRequired[bool]
    """Whether an earlier version has listened on the port."""


class FailingRequests(TypedDict):
    """The last requests that one host had for a port of a service. Hosts exchange this, too."""

    service: str
    requests: int
    errors: int
    unanswered: int
    unserved: int


class ClientFacts(TypedDict):
    """The part of an engine's report that is about clients."""

    kind: str
    listeners: NotRequired[list[Listeners]]
    failing: NotRequired[list[FailingRequests]]
    paused: NotRequired[dict[str, str]]
    paths: NotRequired[list[PathReport]]
    host: NotRequired[str]


def client_problems(engines: Sequence[ClientFacts]) -> list[ProblemView]:
    """Find closed ports, failing requests and failing replicas. Failing requests are not reported for a service whose
    closed port already explains them. While a backup pauses a service, it is named as their likely cause."""
    ports: dict[str, dict[int, list[tuple[str, Listeners]]]] = {}
    for engine in engines:
        for listener in engine.get("listeners", ()):
            ports.setdefault(listener["service"], {}).setdefault(listener["port"], []).append(
                (engine["kind"], listener)
            )
    found = [closed for service, own in ports.items() if (closed := _closed_port(service, own)) is not None]
    explained = {view["service"] for view in found if view["severity"] == "error"}
    paused = {service: volume for engine in engines for service, volume in engine.get("paused", {}).items()}
    pauses = [problem("paused-for-backup", service=service, volume=volume) for service, volume in paused.items()]
    failures = [failure for failure in _failing(engines) if failure["service"] not in explained]
    found += pauses
    found += [_blame_pause(failure, pauses[0]) for failure in failures] if pauses else failures
    return [*found, *find_failing_replicas([report for engine in engines for report in engine.get("paths", ())])]


def _blame_pause(failure: ProblemView, pause: ProblemView) -> ProblemView:
    """Point to a backup instead of the service's logs. The failure then fails no release."""
    blamed = failure.copy()
    blamed["reason"] = f"{pause['sentence']} {failure['reason']}"
    blamed["command"] = pause["command"]
    blamed.pop("fails_after_s", None)
    return blamed


def _closed_port(service: str, ports: dict[int, list[tuple[str, Listeners]]]) -> ProblemView | None:
    """The problem of the port that matters most: one in use, then the one that is closed for longest."""
    closed = [(kind, listener) for reports in ports.values() for kind, listener in reports if listener["closed"]]
    if not closed:
        return None
    kind, worst = max(closed, key=lambda item: _rank_port(item[1]))
    port = worst["port"]
    if worst.get("closed_s", 0.0) < STARTS_S:
        return problem("port-pending", service=service, port=port)
    sockets = worst.get("sockets", [])
    is_local = is_only_local(port, sockets)
    reason = say_where_it_listens(port, sockets, ports) or _guess_cause(kind, port)
    serving, failing = (
        sum(listener["open"] for _, listener in ports[port]),
        sum(listener["closed"] for _, listener in ports[port]),
    )
    has_other = any(listener["open"] for number, reports in ports.items() if number != port for _, listener in reports)
    may_be_unused = (has_other or worst.get("is_taken_over")) and not (serving or is_local or worst.get("has_domain"))
    if may_be_unused and not worst.get("was_open"):
        return problem("port-unused", service=service, port=port)
    which = f"{failing:,} of {counted(serving + failing, 'replica')} of {service}" if serving else service
    is_elsewhere = is_local or any(number not in ports for _, number in sockets)
    name = "listens-elsewhere" if is_elsewhere else "not-listening"
    found = problem(name, service=service, replicas=which, port=port, reason=reason)
    if may_be_unused:
        found["fails_after_s"] = min(found["fails_after_s"], REOPENS_S)
    if serving:
        found["severity"] = "warning"
        del found["stops"]
    return found


def _rank_port(port: Listeners) -> tuple[bool, bool, float]:
    return port.get("has_domain", False), port.get("was_open", False), port.get("closed_s", 0.0)


def is_only_local(port: int, sockets: Sequence[tuple[str, int]]) -> bool:
    """Check whether a port that clients cannot reach is open on a loopback address."""
    return any(number == port and ip_address(address).is_loopback for address, number in sockets)


def say_where_it_listens(port: int, sockets: Sequence[tuple[str, int]], published: Collection[int]) -> str:
    """Say where a program listens instead of on this port, and what to do. Empty if its sockets do not tell."""
    if is_only_local(port, sockets):
        return "The program only listens on 127.0.0.1, which is unreachable from outside. Make it listen on 0.0.0.0."
    others = [(address, number) for address, number in sockets if number not in published]
    if reachable := sorted({number for address, number in others if not ip_address(address).is_loopback}):
        numbers = some([str(number) for number in reachable[:3]])
        return (
            f"The program listens on {'port' if len(reachable) == 1 else 'ports'} {numbers}. Publish that port instead,"
            f" or name it after the domain, as in example.com:{reachable[0]}."
        )
    if others:
        return f"The program only listens on 127.0.0.1:{others[0][1]}. Make it listen on 0.0.0.0:{port}."
    return ""


def _guess_cause(kind: str, port: int) -> str:
    if kind == "process":
        return f"It may still be starting. A process has to listen on the port in its variable PORT_{port}, or PORT."
    return "It may still be starting, or listen on another port, or only on 127.0.0.1."


def _failing(engines: Sequence[ClientFacts]) -> Iterator[ProblemView]:
    """Yield a problem for each service whose requests mostly fail. All engines of a host report the same requests, so
    each host counts once."""
    by_host = {engine.get("host", ""): failing for engine in engines if (failing := engine.get("failing"))}
    services: dict[str, list[tuple[str, FailingRequests]]] = {}
    for host, failing in sorted(by_host.items()):
        for report in failing:
            services.setdefault(report["service"], []).append((host, report))
    everywhere = {engine.get("host", "") for engine in engines}
    for service, reports in services.items():
        hosts = list(dict.fromkeys([host for host, _ in reports]))
        counts = {
            "a server error (5xx)": sum(report["errors"] for _, report in reports),
            "no answer": sum(report["unanswered"] for _, report in reports),
            "no replica": sum(report["unserved"] for _, report in reports),
        }
        failure = problem(
            "requests-fail",
            service=service,
            where="" if len(hosts) == len(everywhere) else f" on {some(hosts, 'host')}",
            requests=counted(sum(report["requests"] for _, report in reports), "request"),
            outcomes=some([f"{count:,} got {what}" for what, count in counts.items() if count]),
        )
        if 2 * sum(report["errors"] for _, report in reports) < sum(report["requests"] for _, report in reports):
            # Only the comparison of two versions tells a release that hangs from long polling.
            del failure["fails_after_s"]
        yield failure
