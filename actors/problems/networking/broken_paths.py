"""Reports the paths that used to succeed and now only get server errors, as `programs/proxy/broken_paths.py` finds
them. Paths can contain secrets, so none is named."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TypedDict

from ...responses import ProblemView
from ..kinds import problem
from ..words import counted

_EXPLAINING = ("requests-fail", "replica-fails")


class BrokenPathReport(TypedDict):
    """The fields of `BrokenPath` in `programs/proxy/broken_paths.py`. Hosts exchange this, so fields are only added."""

    service: str
    errors: int
    working_template: int
    failing_template: int


class PathOrigin(TypedDict):
    """What the leader knows about a broken path. `release` is the one with which its errors began, or 0."""

    release: int
    has_domain: bool


def select_worst_paths(reports: Iterable[BrokenPathReport], known: Sequence[ProblemView]) -> list[BrokenPathReport]:
    """Select each service's path with the most errors, unless one of the `known` problems explains these."""
    explained = {found.get("service") for found in known if found["kind"] in _EXPLAINING}
    worst = {report["service"]: report for report in sorted(reports, key=lambda report: report["errors"])}
    return [report for service, report in worst.items() if service not in explained]


def describe_broken_paths(
    reports: Iterable[BrokenPathReport], origins: Mapping[str, PathOrigin]
) -> Iterator[ProblemView]:
    """Yield a problem for each report. A service without an origin may fail, or no longer exists."""
    for report in reports:
        origin = origins.get(report["service"])
        if origin is None:
            continue
        yield problem(
            "path-fails",
            service=report["service"],
            requests=counted(report["errors"], "request"),
            since=f" This began with release {origin['release']}." if origin["release"] else "",
            options=("--requests", "--errors") if origin["has_domain"] else ("--since", "1h"),
        )
