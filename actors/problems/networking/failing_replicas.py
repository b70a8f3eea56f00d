"""Finds replicas that fail on paths that their siblings answer, on whichever hosts these run.

A path that fails everywhere is a fault of the program or of its database, which a new replica would not repair. The
same holds if only the replicas of another version answer.
"""

from collections.abc import Iterable, Iterator
from typing import TypedDict

from ...responses import ProblemView
from ..kinds import problem
from ..words import counted, some

MIN_FAILURES = 5


class PathReport(TypedDict):
    """The fields of `ingress.ports.replica_paths.ReplicaPaths`. Hosts exchange this, so fields are only added."""

    service: str
    name: str
    template: int
    answered: list[int]
    failed: list[tuple[int, int]]


def find_failing_replicas(reports: Iterable[PathReport]) -> Iterator[ProblemView]:
    """Yield one problem for each service, about the replica with the most failures."""
    services: dict[str, list[PathReport]] = {}
    for report in reports:
        services.setdefault(report["service"], []).append(report)
    for service, replicas in services.items():
        counts = [(_count_own_failures(replica, replicas), replica["name"]) for replica in replicas]
        failing = sorted([(count, name) for count, name in counts if count >= MIN_FAILURES], reverse=True)
        if not failing:
            continue
        count, worst = failing[0]
        others = sorted({name for _, name in failing} - {worst})
        yield problem(
            "replica-fails",
            service=service,
            replica=worst,
            requests=counted(count, "request"),
            others=f" The same is true of {some(others)}." if others else "",
        )


def _count_own_failures(replica: PathReport, replicas: list[PathReport]) -> int:
    if not replica["failed"]:
        return 0
    others = [other for other in replicas if other["name"] != replica["name"]]
    siblings = [other for other in others if other["template"] == replica["template"]]
    answered = {path for sibling in siblings for path in sibling["answered"]}
    return sum(count for path, count in replica["failed"] if path in answered)
