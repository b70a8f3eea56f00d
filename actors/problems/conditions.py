"""Says which part of which host does not do its work."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ..causes.kinds import DiskFull
from ..causes.stored import decode, describe
from ..messages.conditions import Condition
from ..responses import ProblemView
from .kinds import problem
from .words import sentence

_KINDS = {
    "disk": "disk-failing",
    "routes": "routes-outdated",
    "firewall": "firewall-lost",
    "resolver": "dns-silent",
    "cipher": "cipher-missing",
    "strangers": "strangers-refused",
    "source": "clients-hidden",
}
_PROGRAMS = {"proxy": "The proxy", "haproxy": "HAProxy", "connector": "The connector"}


class TroubledHost(NamedTuple):
    """A host with conditions. `address` is its IP address, which is empty if there is no other host."""

    address: str
    nodes: tuple[str, ...]
    conditions: tuple[Condition, ...]


def condition_problems(hosts: Sequence[TroubledHost], steady: Collection[str] = ()) -> Iterator[ProblemView]:
    """Report the faults of hosts. `steady` has the addresses of the hosts that the leader has been in contact with
    continuously. If any other host cannot be reached, that host is the problem, and not the path to it."""
    divided: dict[tuple[str, ...], str] = {}
    for host in hosts:
        for condition in host.conditions:
            if condition.part != "peers":
                yield _problem_of(condition, host)
            elif host.address in steady and condition.subject in steady:
                divided.setdefault(
                    tuple(sorted((host.address, condition.subject))), f"On {host.address}: {condition.fault}"
                )
    for (first, second), reason in divided.items():
        yield problem("hosts-divided", first=first, second=second, reason=sentence(reason))


def _problem_of(condition: Condition, host: TroubledHost) -> ProblemView:
    fault = describe(condition.fault)
    found = problem(
        _KINDS.get(condition.part, "program-down"),
        nodes=host.nodes,
        part=condition.part,
        host=host.address,
        where=f" on {host.address}" if host.address else "",
        program=_PROGRAMS.get(condition.part, f"The {condition.part}"),
        fault=fault,
        reason=sentence(fault),
        path=condition.subject or "/",
    )
    return found | {"is_full": bool(decode(condition.fault, DiskFull))} if condition.part == "disk" else found


def describe_conditions(conditions: Sequence[Condition], outage: str) -> dict[str, str]:
    """Map each part of a host that does not work to a sentence. `outage` is why its engine does not respond."""
    found = {"engine": sentence(outage)} if outage else {}
    for condition in conditions:
        if condition.part == "source":
            continue  # The host works as well as its engine allows.
        found[condition.part] = f"{found.get(condition.part, '')} {sentence(describe(condition.fault))}".strip()
    return found
