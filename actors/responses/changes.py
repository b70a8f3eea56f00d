"""The answers to changes, and the verdicts on them."""

from typing import Literal, NotRequired, TypedDict

from .nodes import DrainView
from .problems import Danger, ProblemView
from .releases import ReleaseBackupView


class ChangedService(TypedDict):
    """A service, as in the response to a change."""

    name: str
    version: int
    log_index: NotRequired[int]
    """From the same response. It distinguishes the service from a later one with the same name."""


class ServiceRollout(TypedDict):
    """The result of a change for one service."""

    name: str
    state: Literal["in-progress", "succeeded", "failed"]
    progress: str
    cause: NotRequired[str]
    """Why it has failed: `rolled-back`, `update-failed`, `rollback-failed`, `paused`, `job-failed`, `overtaken`,
    `removed`, `displaced`, `first-start-failed`, `unreachable` or `stuck`. New versions can add more."""
    problem: NotRequired[ProblemView]
    """The failure in words."""
    previous_missing: NotRequired[int]
    """Only if the backup before its release has failed: the replicas of its previous version that do not run yet."""
    is_rolling_back: NotRequired[bool]
    canary_s: NotRequired[float]
    """As in the service's update."""
    monitor_left_s: NotRequired[float]
    """Once all replicas are new and running: the remaining seconds of their `monitor` time."""
    outcome: NotRequired[str]
    """After a failed change of a stack or several services: which release this one runs, and whether it is broken."""
    remark: NotRequired[str]
    """After a success: what was unusual, such as a lack of memory."""
    ending_command: NotRequired[str]
    """While the change waits for an earlier run of this job: the command that ends it."""


class RolloutRelease(TypedDict):
    """The release that a change of a stack has made."""

    number: int
    changes: dict[str, str]
    """By service: `added`, `removed`, or what differs, without secret values."""


class RolloutView(TypedDict):
    """Whether a change is in progress, has succeeded, or has failed."""

    state: Literal["in-progress", "succeeded", "failed"]
    is_final: bool
    """False while there is something to wait for, which includes the other services and the rollback after a
    failure."""
    message: str
    """Why it has failed, or what it is waiting for."""
    services: list[ServiceRollout]
    problems: list[ProblemView]
    """The errors and warnings about these services, and about the cluster."""
    command: NotRequired[str]
    """After a deployment has failed: the command that returns all of its services to the versions that last served."""
    release: NotRequired[RolloutRelease]
    leaving: NotRequired[dict[str, str]]
    """The state of each service that has left the stack and still exists, or that a failed release has removed."""
    backups: NotRequired[list[ReleaseBackupView]]
    """The backups for which the release waits, or has waited."""
    undoing_backups: NotRequired[list[ReleaseBackupView]]
    """After a failure: the backups made before the first release that followed the last working one."""
    dangers: NotRequired[list[Danger]]
    """Before a removal: what it would destroy."""


class AwaitedVerdict(TypedDict):
    """The result of one turn of a request that waits."""

    verdict: RolloutView | DrainView | None
    """The last one of this turn. None if no leader has answered."""
    waited_s: float
    """The time waited, over all turns."""


class Done(TypedDict):
    """The request is complete, or in progress if the status is not ok."""

    status: str
    id: NotRequired[str]
    name: NotRequired[str]
    address: NotRequired[str]
    capacity: NotRequired[int]
    log_index: NotRequired[int]
    reason: NotRequired[str]
    """What a request in progress waits for."""
    dangers: NotRequired[list[Danger]]
    """What the removal of a service or a stack, or the choice of a volume's copy, gives up."""
    removed_services: NotRequired[list[str] | None]
    """After a cluster was replaced, as in ClusterView."""
    stored: NotRequired[bool]
    """False if a request in progress has to be repeated after a restart of the server."""
    verdict: NotRequired[RolloutView]
    """The result of the change, only with `?wait`."""
