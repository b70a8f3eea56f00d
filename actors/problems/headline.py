"""Says in one sentence how a cluster is doing."""

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict

from ..responses import HealthView, ProblemView
from .kinds import by_severity, problem
from .words import are, counted, some, span

MOST_SHOWN = 100
_UNPROTECTED = ("no-takeover", "first-copy")
"""While one of these problems exists, the status does not say that all is well, even if it is only a notice."""


class Activity(TypedDict):
    """What a cluster is doing: numbers of services, replicas and nodes, the services that are being updated, and the
    nodes that accept no new replicas."""

    services: int
    running: int
    pending: int
    starting: int
    updating: list[str]
    nodes: int
    closed: list[str]
    is_simulated: NotRequired[bool]
    """Whether all replicas are simulated."""
    spreading: NotRequired[list[str]]
    """The services that are moving a replica to a host with fewer of their replicas."""
    recovering: NotRequired[list[str]]
    """The services that have just restarted after a failover, so that their failed requests date from before it."""
    suspended: NotRequired[list[str]]
    """The cron services that are scaled to 0."""
    domains: NotRequired[tuple[int, int]]
    """How many domains redirect or have a running replica, and how many there are."""
    volumes: NotRequired[tuple[int, int]]
    """How many of the volumes that services use have a backup, and how many there are."""
    first_backups: NotRequired[dict[str, float]]
    """The volumes whose first backup is scheduled, with the seconds until then."""


def what_runs(activity: Activity) -> str:
    """How many replicas run, as a part of a sentence."""
    running, missing = activity["running"], activity["pending"] + activity["starting"]
    if not activity["services"]:
        return "no services yet"
    if missing:
        return f"{running:,} of {counted(running + missing, 'replica')} {'is' if running == 1 else 'are'} running"
    if not running:
        return "no replicas have to run"
    return "the only replica is running" if running == 1 else f"all {running:,} replicas are running"


def sites_and_data(activity: Activity, *, with_domains: bool = True) -> str:
    """Sum up sites and data: `2 domains are served. 1 of 3 volumes has a backup.` Empty if there are neither domains
    nor volumes."""
    (served, domains), (backed_up, volumes) = activity.get("domains", (0, 0)), activity.get("volumes", (0, 0))
    first = activity.get("first_backups", {})
    sentences = [
        with_domains and domains and f"{_share(served, domains, 'domain', 'is', 'are')} served.",
        volumes > len(first) and f"{_share(backed_up, volumes, 'volume', 'has', 'have')} a backup.",
        bool(first) and f"The first backup of {some([*first], 'volume')} is due in {span(min(first.values()))}.",
    ]
    return " ".join([text for text in sentences if text])


def _share(count: int, total: int, noun: str, singular: str, plural: str) -> str:
    """Begin a sentence about a share: `No volume has`, `1 of 3 volumes has` or `3 volumes have`."""
    if not count:
        return f"No {noun} {singular}"
    part = "" if count == total else f"{count:,} of "
    return f"{part}{counted(total, noun)} {singular if count == 1 else plural}"


def health_of(
    problems: Sequence[ProblemView], activity: Activity | None, summary: str = "", *, count: int = 0
) -> HealthView:
    """Build the health view of a cluster with these problems.

    `activity` is None if there is no leader that knows it. `summary` is added if nothing is wrong. `count` is the total
    number of problems, if `problems` is incomplete.
    """
    found = by_severity([*problems])
    level, headline, details = _sentences(found, activity, summary)
    view: HealthView = {
        "level": level,
        "headline": headline,
        "details": details,
        "problems": found[:MOST_SHOWN],
        "problem_count": max(count, len(found)),
    }
    return view


def needs_attention(health: HealthView) -> bool:
    """Whether there is anything to do."""
    return health["level"] in ("warning", "error")


def of_cluster(cluster: str, health: HealthView) -> ProblemView:
    """The problems of another cluster, as a single one."""
    found = problem("other-cluster", cluster=cluster, problem=health["headline"], reason=health["details"])
    found["severity"] = "error" if health["level"] == "error" else "warning"
    if stops := health["problems"][0].get("stops"):
        found["stops"] = stops
    return found


def _sentences(
    found: Sequence[ProblemView], activity: Activity | None, summary: str
) -> tuple[Literal["ok", "changing", "warning", "error"], str, str]:
    """The level, the headline, and the details."""
    severe = [view for view in found if view["severity"] != "notice"]
    if severe:
        worst = severe[0]
        # The first problem of the nodes usually explains the others: a cut link makes a node unreachable.
        is_about_nodes = not any({"service", "cluster"} & view.keys() for view in severe)
        more = "" if len(severe) == 1 or is_about_nodes else _together(severe)
        has_error = any(view["severity"] == "error" for view in severe)
        return "error" if has_error else "warning", worst["sentence"], f"{worst['reason']} {more}".strip()
    if activity is None:
        return "changing", "Electing the first leader…", ""
    runs = what_runs(activity)
    simulated = "Replicas are simulated." if activity["services"] and activity.get("is_simulated") else ""
    suspended = _describe_suspended(activity.get("suspended", ()))
    notes = " ".join(filter(None, (*(view["sentence"] for view in found), suspended, simulated, summary)))
    changing = activity["starting"] + activity["pending"]
    if activity["updating"]:
        names = some(activity["updating"], "service")
        return (
            "changing",
            f"{names} {'is' if len(activity['updating']) == 1 else 'are'} being updated; {runs}.",
            notes,
        )
    if spreading := activity.get("spreading"):
        names = some(spreading, "service")
        return "changing", f"{names} {'is' if len(spreading) == 1 else 'are'} being spread over more hosts.", notes
    if changing:
        return "changing", f"{are(changing, 'replica')} starting.", notes
    closed = activity["closed"]
    if closed:
        notes = f"{notes} {some(closed)} {'accepts' if len(closed) == 1 else 'accept'} no new replicas.".lstrip()
    for view in found:
        if view["kind"] in _UNPROTECTED:
            return (
                "changing",
                view["sentence"],
                f"{view['reason']} {notes.replace(view['sentence'], '').strip()}".strip(),
            )
    return "ok", f"All is well: {runs}.", notes


def _describe_suspended(services: Sequence[str]) -> str:
    if not services:
        return ""
    return f"{some(services, 'cron service')} {'is' if len(services) == 1 else 'are'} suspended."


def _together(severe: Sequence[ProblemView]) -> str:
    """Sum up several problems: `In all, 2 services need attention.`"""
    services = len({view["service"] for view in severe if "service" in view})
    clusters = len({view["cluster"] for view in severe if "cluster" in view})
    others = sum("service" not in view and "cluster" not in view for view in severe)
    what = [
        services and counted(services, "service"),
        others and counted(others, "other problem"),
        clusters and counted(clusters, "other cluster"),
    ]
    parts = [part for part in what if part]
    text = " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
    needs = "needs" if text.startswith("1 ") and len(parts) == 1 else "need"
    return f"In all, {text} {needs} attention."
