"""Services, and the service calls that create and scale them."""

from typing import Any, Literal, NotRequired, TypedDict

from .changes import RolloutView
from .common import Metadata, Spec
from .domains import DomainView
from .problems import Danger, ProblemView
from .releases import StackRollback
from .standbys import StandbysView, UpgradeView


class CallView(TypedDict):
    """A service call: its body and its result."""

    service_id: str
    status: str
    """`spreading pending`, `spreading`, `executed` or `failed`."""
    stored: NotRequired[bool]
    """Always true: a call is only accepted once it is in the log, or on the disk of the host that has received it."""
    reason: NotRequired[str]
    log_index: NotRequired[int | None]
    executed_index: NotRequired[int]
    services: NotRequired[list[str]]
    load_distribution: NotRequired[dict[str, int]]
    placed: NotRequired[int]
    pending: NotRequired[int]
    dangers: NotRequired[list[Danger]]
    merged_into: NotRequired[str]
    """The later service call that was executed in its place."""
    clusters: NotRequired[dict[str, str]]
    """The IDs of the nested clusters that it creates, by service."""
    container: NotRequired[dict[str, Any]]
    """This field and the following ones come from the request."""
    containers: NotRequired[list[dict[str, Any]]]
    replicas: NotRequired[int]


class NestedView(TypedDict):
    """The nested cluster of a service."""

    id: str
    """The path is /clusters/{id}."""


class UpdateView(TypedDict):
    """The progress of a rolling update."""

    state: str
    failures: int
    message: str
    waiting: NotRequired[str]
    """Why the update does not continue. Empty if it does."""
    replaced: NotRequired[int]
    canary_s: NotRequired[float]
    """While old replicas wait until the first new one has passed its `monitor` time: the remaining seconds."""
    previous_ran: NotRequired[bool]
    """Present if the version that a rollback restores was not running when it was replaced."""
    restored_version: NotRequired[int]
    """If a user has asked for a rollback: the earlier version to which it returns."""


class ReplacementView(TypedDict):
    """How the replicas of a service are replaced, with the defaults and limits that apply to it."""

    order: Literal["stop-first", "start-first"]
    on_failure: Literal["pause", "continue", "rollback"]
    why_stops_first: NotRequired[str]
    why_not_rolled_back: NotRequired[str]
    runs_once: NotRequired[bool]
    """Present if a replica could not run beside its successor on the same host."""


class DataView(TypedDict):
    """A place to which the replicas of a service write."""

    kind: Literal["volume", "directory", "anonymous", "image"]
    """image: an anonymous volume that the image declares. Both kinds of anonymous volumes are deleted seven days after
    their service."""
    source: str
    """Empty for anonymous volumes."""
    target: str
    """Empty if no host has reported it."""


class ImageCheck(TypedDict):
    """The search for a newer image with the same name after a deployment."""

    state: str
    """`checking`, or `failed` if the replicas keep their image because it is unknown which one is the newest."""
    message: str
    is_local: NotRequired[bool]
    """True while only the images on the hosts are checked, and no registry is asked."""


class PublishedPortView(TypedDict):
    """Where a port is published, and by whom."""

    address: str
    """0.0.0.0 stands for all addresses of the host."""
    published: int
    """0 for a free port. Only the answers about a single service and about tasks have its number."""
    target: int
    protocol: str
    publisher: Literal["docker", "proxy", "process"]
    """The container engine, Raftyard's proxy, or the replica itself."""
    is_closed: NotRequired[bool]
    """Present if Docker does not publish the port, because all networks of the service are internal."""


class ServiceSummary(TypedDict):
    """A service, with the desired and the current number of replicas."""

    name: str
    version: int
    """Increases with every change. Send it as ?version= to reject your change if the service has changed in the
    meantime."""
    mode: str
    replicas: int
    placed: int
    running: int
    """The placed replicas that have started. The others are still starting."""
    pending: int
    misplaced: int
    completed: int
    """Replicas that have completed their task: the successful runs of a job."""
    given_up: int
    """Replicas that have ended and will not be restarted, according to the restart policy."""
    spec: Spec
    """A token that may not change the service gets `<hidden>` for the values of variables, commands and labels."""
    replica_version: NotRequired[int]
    """The version of its replicas, if later versions have only changed what needs no new ones."""
    version_age_s: NotRequired[float]
    """The time since this version was set. Unknown after an automatic rollback."""
    version_author: NotRequired[str]
    """The name of the token with which it was set, or `admin` for the server's own one."""
    runtime: NotRequired[str]
    """What its next replicas are: `simulated`, `container` or `process`."""
    reason: NotRequired[str]
    """Why replicas wait, or are not running yet."""
    cluster: NotRequired[NestedView]
    """Only if the replicas are the nodes of a cluster."""
    update: NotRequired[UpdateView]
    pinned_image: NotRequired[str]
    """The exact image of new replicas: a digest from a registry, or else an ID."""
    has_rejected_image: NotRequired[bool]
    """Whether a newer image with the same name was rolled back. Edits do not bring it back."""
    image_check: NotRequired[ImageCheck]
    is_leaving: NotRequired[bool]
    """Whether the service is no longer in the file of its stack, and will be removed once a release has worked."""
    is_stopped: NotRequired[bool]
    """Only while it is stopped. `replicas` is then 0, and its spec is unchanged."""
    has_never_completed: NotRequired[bool]
    """Only for a stopped or failed job whose current version has never completed."""
    admitted_version: NotRequired[int]
    """Only while its new version may not run yet: the earlier version that one-off commands get."""
    is_suspended: NotRequired[bool]
    """Only for a cron service that is scaled to 0, and therefore starts no runs."""
    has_canary: NotRequired[bool]
    """Present if its updates start new replicas first and are rolled back, unless the spec says otherwise."""
    replacement: NotRequired[ReplacementView]
    data: NotRequired[list[DataView]]
    """Only if its replicas write to volumes or directories."""
    like_compose: NotRequired[bool]
    """Present if its containers behave like Docker Compose's, as after `raftyard up`."""
    stopped_replicas: NotRequired[int]
    """Only while replicas wait because somebody has stopped or removed their containers."""
    image_has_volumes: NotRequired[bool]
    """Only if its image declares volumes, which is known once that has been pulled."""
    stack: NotRequired[str]
    published_ports: NotRequired[list[PublishedPortView]]
    domains: NotRequired[list[DomainView]]
    standbys: NotRequired[StandbysView]
    """Only for a database with standbys. They count as its replicas."""
    upgrade: NotRequired[UpgradeView]


class VersionOutcome(TypedDict, total=False):
    """What is recorded about a version of a service. A restart or scaling continues the record of the previous
    version."""

    release: int
    """The release that introduced this version."""
    outcome: str
    """As for a release."""
    exact_image: str


class EarlierSpec(VersionOutcome):
    """An earlier spec."""

    version: int
    spec: Spec
    version_age_s: NotRequired[float]
    """The time since it was set. Unknown after an automatic rollback."""
    version_author: NotRequired[str]


class Waiting(TypedDict):
    """Why replicas wait: each node's reason and the number of nodes per reason, or what else they wait for."""

    replicas: int
    summary: str
    nodes: dict[str, str]


class NodePlace(TypedDict):
    """The rank of a node for the next replica."""

    affinity: int
    score: NotRequired[int]


class PlacementView(TypedDict):
    """The profile, and the nodes that have room, best first."""

    profile: str
    nodes: dict[str, NodePlace]


class PastTask(TypedDict):
    """A task that has ended."""

    slot: int
    id: int
    node: str
    state: str
    version: int
    age_s: float
    exit_code: NotRequired[int | None]
    reason: NotRequired[str]


class MetricUsage(TypedDict):
    """The usage of a service's replicas for one metric: the mean, the total, and the number of measured replicas."""

    mean: float
    total: float
    replicas: int


class Scaled(TypedDict):
    """The last change by the autoscaler."""

    was: int
    replicas: int
    why: str
    age_s: float


class AutoscaleView(TypedDict):
    """The state of the autoscaler: its bounds, a description of its last decision, and its last change."""

    min: int
    max: int
    now: str
    last: Scaled | None


class CronRun(TypedDict):
    """The last run of a cron service: when it was due, and its progress."""

    due: str
    age_s: float
    replicas: int
    completed: int
    given_up: int
    is_over: bool


class NextRun(TypedDict):
    """The next run of a cron service, if there is a leader."""

    next_run: NotRequired[str | None]
    problem: NotRequired[str]
    """Why the next run is unknown."""


class CronView(NextRun):
    """A schedule with its next and last run, and the number of runs that took place, were skipped, and were missed."""

    last_run: CronRun | None
    runs: int
    left_out: int
    missed: int
    blocked: NotRequired[int]
    """How many runs were skipped because the last one had not finished."""


class PullView(TypedDict):
    """The progress of pulling an image, in bytes, or in layers if the engine does not report bytes."""

    image: str
    done: int
    total: int
    percent: int


class PortView(TypedDict):
    """The address of a published port with mode `ingress`, or why it is not open."""

    published: int
    protocol: str
    target: NotRequired[int]
    """The port inside of the replica, to distinguish several ports if the spec does not specify the published one."""
    problem: NotRequired[str]
    host: NotRequired[str]
    """The address of the host with this problem, if the cluster has several."""


class ServiceDetail(ServiceSummary, VersionOutcome):
    """A service in detail: where it runs, why other replicas wait, which tasks have ended, and its earlier specs,
    newest first."""

    load_distribution: dict[str, int]
    history: list[PastTask]
    earlier: list[EarlierSpec]
    rollback_to: NotRequired[int]
    """The release to which a rollback of this service would return, or 0 if that is older than all releases."""
    rollback: NotRequired[StackRollback]
    """After a rollback: what it does."""
    dangers: NotRequired[list[Danger]]
    """After a change of a service with data."""
    verdict: NotRequired[RolloutView]
    """The result of the change, only with `?wait`."""
    waiting: NotRequired[Waiting]
    next_attempt_s: NotRequired[float]
    """The time until a replica is restarted, or its image is pulled again."""
    placement: NotRequired[PlacementView]
    depends_on_unmet: NotRequired[list[str]]
    usage: NotRequired[dict[str, MetricUsage]]
    """By metric, if the replicas are measured."""
    autoscale: NotRequired[AutoscaleView]
    cron: NotRequired[CronView]
    pull: NotRequired[PullView]
    """Present while an engine pulls the image that replicas wait for."""
    pull_problem: NotRequired[str]
    """Why a host has not got the image for an update yet. It tries again."""
    ports: NotRequired[list[PortView]]
    notes: NotRequired[list[ProblemView]]
    """What the user should know about a change, in the response to it."""
    log_index: NotRequired[int]
    """The index of the change in the log, in the response to it."""


class ServiceList(TypedDict):
    """The services of a cluster."""

    metadata: Metadata
    results: list[ServiceSummary]
