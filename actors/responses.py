"""The types of the actors' answers, which are plain dicts, ready for JSON. mypy checks the code that creates them,
and /openapi.json contains them.

Annotations are not postponed here, because TypedDict would compile each of them, which takes a megabyte.
"""

from typing import Annotated, Any, Literal, NotRequired, TypedDict

import msgspec

from .parsing.calls import ServiceCall as ServiceCall
from .parsing.nodes import NodeBody as NodeBody
from .parsing.plans import ComposeFile as ComposeFile, PlannedChange as PlannedChange
from .parsing.settings import SettingsPatch as SettingsPatch
from .parsing.tokens import TokenBody as TokenBody
from .state.queries.metrics import ClusterCounts as ClusterCounts
from .state.specs.service import ServiceSpec as ServiceSpec

Spec = Annotated[dict[str, Any], msgspec.Meta(extra_json_schema={"$ref": "#/components/schemas/ServiceSpec"})]
"""A ServiceSpec as JSON, without default values."""


Connections = dict[str, dict[str, int]]
"""`{from: {to: 0 or 1}}`"""

LinkRow = dict[str, int]
"""`{to: 0 or 1}`"""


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
    dangers: NotRequired[list["Danger"]]
    """What the removal of a service or a stack, or the choice of a volume's copy, gives up."""
    removed_services: NotRequired[list[str] | None]
    """After a cluster was replaced, as in ClusterView."""
    stored: NotRequired[bool]
    """False if a request in progress has to be repeated after a restart of the server."""
    verdict: NotRequired["RolloutView"]
    """The result of the change, only with `?wait`."""


class Metadata(TypedDict):
    """The total number of items."""

    count: int


class CallView(TypedDict):
    """A service call: its body and its result."""

    service_id: str
    status: str
    """`spreading pending`, `spreading`, `executed` or `failed`."""
    stored: NotRequired[bool]
    """Whether the call is committed to the log. Until then, it may be lost if the server stops."""
    reason: NotRequired[str]
    log_index: NotRequired[int | None]
    executed_index: NotRequired[int]
    services: NotRequired[list[str]]
    load_distribution: NotRequired[dict[str, int]]
    placed: NotRequired[int]
    pending: NotRequired[int]
    dangers: NotRequired[list["Danger"]]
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
    """Empty if a host with an older version has not reported it."""


class ImageCheck(TypedDict):
    """The search for a newer image with the same name after a deployment."""

    state: str
    """`checking`, or `failed` if the replicas keep their image because it is unknown which one is the newest."""
    message: str
    is_local: NotRequired[bool]
    """True while only the images on the hosts are checked, and no registry is asked."""


class ServiceHistory(TypedDict):
    """The total usage of a service's replicas, for each sample. Null where nothing was measured."""

    cpu_milli: list[float | None]
    memory_mib: list[float | None]


class UsageHistoryView(TypedDict):
    """The usage over the last minutes or hours, as far as it is known."""

    ages_s: list[float]
    """How old each sample is. The newest one is last."""
    services: dict[str, ServiceHistory]


class TrafficView(TypedDict):
    """The requests to the domains of a service on all hosts, in each interval. The last one has not ended yet."""

    interval_s: int
    ages_s: list[int]
    """How long ago each interval began."""
    requests: list[int]
    errors: list[int]
    """Requests with a status of 500 or more."""
    p95_ms: list[int | None]
    """The time within which 95 % of the requests ended, rounded up."""
    omitted: list[str]
    """What is missing, and why."""


class DomainView(TypedDict):
    """Where browsers reach a service, and why they do not."""

    url: str
    problem: NotRequired[str]


class DomainCertificate(TypedDict):
    """The certificate that browsers get for a domain. `name` and `source` are as in CertificateView."""

    name: str
    source: str
    expires_in_s: int
    """Negative if it has expired."""


class DomainStatus(TypedDict):
    """A domain, or a path of it, and whether it answers as far as the hosts can tell. DNS is not checked."""

    name: str
    url: str
    """Empty for a wildcard, and if the server does not serve domains."""
    service: str
    redirect: NotRequired[str]
    """Where visitors are sent instead of the service."""
    state: Literal["answers", "impaired", "pending", "fails"]
    """impaired: some of its replicas do not answer. pending: its certificate is being requested."""
    problem: str
    certificate: NotRequired[DomainCertificate]
    """Only in cluster 0, and not on hosts that only run replicas."""
    certificate_problem: NotRequired[str]


class DomainList(TypedDict):
    """The domains of a cluster, by name."""

    metadata: Metadata
    results: list[DomainStatus]


class MemberView(TypedDict):
    """A replica of a database with standbys."""

    slot: int
    node: str | None
    """The name of its node. None while it has no host."""
    task: int | None
    role: Literal["primary", "standby"]
    state: str
    """serving: it admits clients. streaming: it receives the changes of the primary. copying: it makes a full copy.
    electing: it takes part in an election. hanging: it runs, but reports nothing. blocked: it cannot get the data.
    unreachable: its host does not respond. waiting: no node can run it. unknown: the cluster has a new leader.
    stalled: a primary cannot write to its disk. Also connecting, starting, stopping and stopped."""
    lag_bytes: int | None
    """How much of the primary's WAL a standby still has to store. None unless it can confirm commits."""
    error: str | None
    """PostgreSQL's last error, while the replica neither serves nor streams."""


class StandbysView(TypedDict):
    """How a database with standbys is doing."""

    primary: str | None
    """The name of the node whose replica accepts writes. None if none does."""
    members: list[MemberView]
    survives_failure: bool
    """Whether it would continue after the failure of any one host."""


class UpgradeView(TypedDict):
    """The last major upgrade of a database with standbys, to this image and volume."""

    phase: Literal["checking", "copying", "switching", "completed", "failed", "reverted"]
    """checking: the old version still serves. copying, switching: clients are refused. failed: the old version
    continues."""
    image: str
    volume: str
    reason: str | None
    """Why it has failed."""
    former_volume: str | None
    """The volume that the database has left in its last upgrade or revert."""
    switched_ms: int | None
    """When the database left that volume, in milliseconds since 1970."""
    edits: str | None
    """The edits that a Compose file from before that upgrade or revert needs."""


class PastEventView(TypedDict):
    """An event in the history. Texts in `data` are cut to their first line, and `nodes` replaces `runs`."""

    time_ms: int
    """The time of the event, in milliseconds since 1970."""
    kind: str
    node: str | None
    term: int | None
    data: dict[str, Any]


class HistoryMetadata(TypedDict):
    """The number of selected events, and how the selection was understood."""

    count: int
    is_complete: bool
    """False if no leader has answered, so that events may be missing."""
    since_ms: int
    machines: list[str]
    """The names of the selected host."""


class HistoryList(TypedDict):
    """Past events, newest first."""

    metadata: HistoryMetadata
    results: list[PastEventView]


class ProblemView(TypedDict):
    """Something that is wrong, or about to be. `service`, `nodes` and `cluster` are what is affected."""

    kind: str
    """For programs: `crashing`, `port-closed`, … New versions can add more."""
    severity: Literal["error", "warning", "notice"]
    """error: clients are not served, or something fails repeatedly. notice: good to know, while all is well."""
    sentence: str
    reason: str
    command: str
    """The command that helps, or shows more. Can be empty."""
    service: NotRequired[str]
    nodes: NotRequired[list[str]]
    cluster: NotRequired[str]
    """Another cluster of the same server."""
    output: NotRequired[str]
    """The last lines of the last replica that ended."""
    age_s: NotRequired[float]
    """The age of the event that revealed the problem. If this field is missing, the problem exists now."""
    fails_after_s: NotRequired[float]
    """How long a deployment waits for this problem to pass before it counts as failed."""
    stops: NotRequired[Literal["clients", "service"]]
    """Marks an outage. clients: ports or domains are not served. service: another service has no working replica."""
    about: NotRequired[str]
    """What distinguishes it from other problems of its kind, such as the name of a certificate."""
    is_full: NotRequired[bool]
    """For `disk-failing`: whether the disk is full."""
    addresses: NotRequired[dict[str, list[str]]]
    """For `answers-here` and `answers-others`: where each service answers, as seen from the server."""
    denied_image: NotRequired[str]
    """An image that its registry refuses to send, perhaps for lack of a login."""
    failure: NotRequired[str]
    """For a failed update: only its cause, as a phrase that can follow the names of services, such as `exited with code
    1`."""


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
    rollback: NotRequired["StackRollback"]
    """After a rollback: what it does."""
    dangers: NotRequired[list["Danger"]]
    """After a change of a service with data."""
    verdict: NotRequired["RolloutView"]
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


class HeldGpus(TypedDict):
    """The devices of a task, numbered from 0 on its node, and the allocated thousandths of each."""

    devices: list[int]
    milli: int


class LastExit(TypedDict):
    """How a replica ended: the ID of the task, the exit code if it has run, and the reason with the last lines of its
    output."""

    id: int
    exit_code: int | None
    reason: str


class TaskView(TypedDict):
    """One attempt to run the replica of a slot."""

    id: int
    name: NotRequired[str]
    """The name of its replica: shop_web.1."""
    service: str
    slot: int
    node: str
    state: str
    """ASSIGNED, RUNNING, …: the fourteen states of SwarmKit. A task never returns to an earlier one."""
    desired: str
    version: int
    """The version of the service from which the task was created."""
    slots: int
    age_s: float
    """The time since the last change of the state."""
    is_unknown: NotRequired[bool]
    """Present if its node does not respond, so that `state` is only the last known one."""
    role: NotRequired[Literal["primary", "standby"]]
    """Only in a database with standbys."""
    gpus: NotRequired[HeldGpus]
    restarts: NotRequired[int]
    """How often the replicas of this slot have ended, as counted by the service's restart policy."""
    last_exit: NotRequired[LastExit]
    """How the previous replica of this slot ended, if there was one."""
    is_simulated: NotRequired[bool]
    runtime: NotRequired[Literal["container", "process"]]
    """This field and the following ones only exist if the replica is not simulated."""
    image: NotRequired[str | None]
    replica: NotRequired[str | None]
    """The engine's ID of the container or process."""
    address: NotRequired[str | None]
    """The address of the replica on its machine."""
    ports: NotRequired[list[dict[str, int]] | None]
    published_ports: NotRequired[list[PublishedPortView]]
    """The ports that Docker has bound for this container."""
    health: NotRequired[Literal["starting", "healthy", "unhealthy"] | None]
    """Only if the service has a health check."""
    health_problem: NotRequired[str | None]
    """The message of the last failed check."""
    paused_for: NotRequired[str]
    """The volume for whose backup it is paused."""
    engine_problem: NotRequired[str]
    """Present if its engine does not answer, so that these fields are only the last known ones."""
    start_s: NotRequired[float | None]
    """How long it needed to pass its health check and open its ports, if it has either, and its server saw it start."""
    usage: NotRequired[dict[str, float] | None]
    """The last measured `cpu_milli`, and `memory_mib` if the host can measure it."""
    exit_code: NotRequired[int | None]


class TaskList(TypedDict):
    """The tasks of a cluster or of a service."""

    metadata: Metadata
    results: list[TaskView]


ReplicaState = Literal[
    "waiting", "starting", "running", "unhealthy", "crashing", "restarting", "out-of-memory", "cannot-start",
    "stopping", "stopped", "exited", "completed", "scheduled", "unknown",
]  # fmt: skip


class ReplicaEnd(TypedDict):
    """How a replica last ended by itself, with its present version."""

    state: ReplicaState
    count: int
    """How often it has ended, as counted by the restart policy."""
    age_s: float
    exit_code: int | None
    reason: str
    """What has happened, followed by the last lines of output."""


class ReplicaView(TypedDict):
    """A replica that should run, or has finished or was stopped."""

    name: str
    """As in logs: shop_web.1. During an update, the old and the new replica can have the same."""
    service: str
    slot: int
    version: int
    release: int | None
    """The release of its stack that last changed it. Without a stack, its version."""
    state: ReplicaState
    """A replica that will start again is `crashing` after an error, and `restarting` after exit code 0. One that will
    not is `exited` or `completed`."""
    age_s: float | None
    status: str
    """The state and its age in words: up 3 min (healthy)."""
    reason: NotRequired[str]
    last_end: NotRequired[ReplicaEnd]
    published_ports: NotRequired[list[PublishedPortView]]
    ports: NotRequired[list[str]]
    """The published ports as text: 0.0.0.0:8080->80/tcp (proxy)."""
    task: NotRequired[int]
    """Its current task, if it has one. The remaining fields are as in a task."""
    node: NotRequired[str]
    role: NotRequired[Literal["primary", "standby"]]
    is_simulated: NotRequired[bool]
    runtime: NotRequired[Literal["container", "process"]]
    address: NotRequired[str | None]
    health: NotRequired[Literal["starting", "healthy", "unhealthy"] | None]
    usage: NotRequired[dict[str, float] | None]


class ReplicaList(TypedDict):
    """The replicas of a cluster, a stack or a service."""

    metadata: Metadata
    results: list[ReplicaView]


class UploadPlan(TypedDict):
    """What the host that would receive an image has of it."""

    platform: str
    """What its engine runs, such as `linux/amd64`. Empty if it runs no containers."""
    is_named: bool
    """Whether it has this build under its name, so that it needs no upload."""
    is_present: bool
    """Whether it has the image with this ID."""
    shared_layers: int
    """How many of the lowest layers it has."""


class UploadBegun(TypedDict):
    """An upload that waits for its parts."""

    id: str
    image: str
    """The ID of the image, which services use as their `image`."""


class UploadView(TypedDict):
    """How far an upload is."""

    parts: int
    """How many parts have arrived, which is the number of the next one."""
    state: Literal["receiving", "loading", "loaded", "needs-all-layers"]


class ChannelOpened(TypedDict):
    """A channel to a replica."""

    id: str


class ChannelPart(TypedDict):
    """Output of a command, or what a port has sent."""

    data: bytes
    is_error: bool
    """Whether it was written to standard error."""


class ChannelView(TypedDict):
    """What has happened in a channel."""

    output: list[ChannelPart]
    after: int | None
    """The position after this output, with which the next request continues. None if it was not asked for."""
    taken: int
    """How many bytes of input were taken in total. The next input begins there."""
    exit_code: int | None
    """The command's exit code, once it has ended and no more output follows."""
    problem: str
    """Why there is no exit code of the command, or where it is from."""


class SettingsView(TypedDict):
    """Cluster-wide settings."""

    preemption: bool
    """Whether waiting services can displace others whose priority is lower by ten or more."""
    replace_after_s: NotRequired[float]
    """How long the cluster waits for a silent node before it replaces that node's replicas. Omitted unless it was
    set."""
    log_index: NotRequired[int]


class StateCopy(TypedDict):
    """A part of a copy of the state, which contains all secrets in plain text."""

    version: int
    """The last log entry that it contains."""
    term: int
    size: int
    """The total size of the copy in bytes."""
    data: bytes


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


class ReleaseBackupView(TypedDict):
    """The backup of a volume before a release."""

    volume: str
    release: int
    state: str
    """`due`, `running`, `made` or `failed`."""
    within_s: NotRequired[float]
    """While the release waits: the time that its backups get."""
    id: NotRequired[str]
    age_s: NotRequired[int]
    command: NotRequired[str]
    """The command that restores this backup. Afterwards, any later writes exist only in the replaced data."""
    problem: NotRequired[str]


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
    dangers: NotRequired[list["Danger"]]
    """Before a removal: what it would destroy."""


class StackSummary(TypedDict):
    """Services that were deployed together."""

    name: str
    version: int
    """The log index of the last change to any of them. Send it as ?version= to reject your change if they have
    changed in the meantime."""
    replicas: int
    placed: int
    running: int
    pending: int
    service_count: int


class StackWarning(TypedDict):
    """An entry of the document that has no effect."""

    path: str
    message: str


class Danger(TypedDict):
    """Something that a change of services, or the choice of a volume's copy, destroys or exposes."""

    kind: str
    """`service-removed`, `data-left`, `data-deleted`, `starts-empty`, `other-data`, `second-writer`, `older-database`,
    `older-program`, `job-returns`, `earlier-settings`, `backups-removed`, `copies-removed`, `replicas-stop`,
    `domain-removed`, `domain-opened`, `guard-removed`, `credential-removed`, `older-credential`, `older-password`,
    `default-credential`, `tie-removed`, `direct-ports-removed`, `port-opened`, `local-port-opened`, `visitors-trusted`,
    `network-edited` or `networks-replaced`. `more` counts the dangers after the first 100. New versions can add
    kinds."""
    service: str
    services: NotRequired[list[str]]
    """If several services have this danger: all of them, beginning with `service`."""
    sentence: str
    is_deleted: NotRequired[bool]
    """Whether the data that it concerns is deleted, at once or after seven days."""
    needs_confirm: NotRequired[bool]
    """Whether a rollback with it is refused without `confirm`."""


class StackDetail(StackSummary):
    """A stack together with its services."""

    services: list[ServiceSummary]
    release: NotRequired[int]
    """The number of its newest release."""
    release_index: NotRequired[int]
    """The `log_index` of the change that has made that release."""
    rolled_back_in: NotRequired[int]
    """If that release deploys a Git commit that was rolled back: the number of the rollback."""
    uncertain_jobs: NotRequired[list[str]]
    """After a deployment: the jobs whose mounted files could not be compared with those of their last run."""
    rollback: NotRequired["StackRollback"]
    """After a rollback: what it does."""
    verdict: NotRequired["RolloutView"]
    """The result of the change, only with `?wait`."""
    dangers: NotRequired[list[Danger]]
    warnings: NotRequired[list[StackWarning]]
    notes: NotRequired[list[ProblemView]]
    """After a deployment: what a setting of the server refuses, where ports answer, and that replicas are simulated."""
    docker_networks: NotRequired[bool]
    """Only if Docker publishes its ports by default: whether it also has Docker's networks."""
    missing_settings: NotRequired[dict[str, Any]]
    """After a deployment: an override with the settings that the file lacks to produce the same ports and networks on a
    new server."""
    shown_notes: NotRequired[list[str]]
    """For a stack that `raftyard up` has deployed: the digests of the notes that it need not show again."""
    log_index: NotRequired[int]


class ReleaseView(TypedDict):
    """A deployment or a rollback that has changed a stack."""

    number: int
    outcome: str
    """The outcome for the services that the release has changed: `worked`, `in-progress`, `failed`, `crashing` if they
    passed their update but have kept crashing since their start, `overtaken` if they were replaced or removed without a
    result, or `untested` if none of them has had anything to run. A rollback has also failed if it has left a service
    broken."""
    untested: NotRequired[list[str]]
    """The changed services that have had no replicas, or no run of their schedule."""
    changes: dict[str, str]
    """By service, in words. Variables and secrets appear without their values."""
    images: dict[str, str]
    """By service: the exact image, or its name until a host has resolved that."""
    age_s: NotRequired[float]
    author: NotRequired[str]
    commit: NotRequired[str]
    """Ends with `-dirty` if the project had changes that were not committed."""
    restores: NotRequired[int]
    """For a rollback: the release to which it has returned, or 0 if that is unknown."""
    backups: NotRequired[list[ReleaseBackupView]]
    """The backups that were made before it."""


class ServiceBuild(TypedDict):
    """The build that a service has, or had when it was removed."""

    image: str
    force_update: int
    undone: list[str]
    """The builds that the user has rolled back, each as the ID of its upload, or else its `force_update`."""


class ReleaseList(TypedDict):
    """The releases of a stack, newest first."""

    stack: str
    metadata: Metadata
    results: list[ReleaseView]
    rollback_to: NotRequired[int]
    """The release to which a rollback would return."""
    builds: NotRequired[dict[str, ServiceBuild]]
    """By service, if a build has been rolled back."""


class RestoredVersion(TypedDict):
    """The version to which a service returns."""

    version: int
    """The number of the version, or 0 if it is unknown, or has been reused for another version since the service was
    removed."""
    image: str


class StackRollback(TypedDict):
    """The services that a rollback would bring back, change and remove."""

    version: int
    """The current version of the stack or service, or 0 if it has been removed."""
    release: NotRequired[int]
    """The release that returns, or 0 if that is unknown."""
    continues: NotRequired[bool]
    """Whether it only continues a rollback that has not succeeded yet."""
    changes: NotRequired[dict[str, str]]
    """By service, in words."""
    risks: NotRequired[list[str]]
    """The reasons why the rollback needs `confirm`: the sentences of the dangers that require it, and doubts about the
    target."""
    remarks: NotRequired[list[str]]
    """How the rollback deviates from its target: the guards and stops that it keeps, and what it repairs."""
    expired: NotRequired[list[str]]
    """The services that cannot return, because they were removed more than seven days ago."""
    restored: list[str]
    changed: list[str]
    removed: list[str]
    kept: NotRequired[list[str]]
    """The services that stay as they are, because no earlier version of them has served."""
    returns_to: NotRequired[dict[str, RestoredVersion]]
    """For each restored or changed service."""
    dangers: NotRequired[list[Danger]]
    """What it would destroy or expose."""
    undoing_backups: NotRequired[list[ReleaseBackupView]]
    """The backups from before the oldest release that it undoes. It does not restore them."""


class StackMounts(TypedDict):
    """What decides whether a relative path of a Compose file is mounted."""

    refused: list[str]
    """The paths that containers may not mount."""
    volumes: dict[str, list[str]]
    """The volumes that exist, each with the services that use it."""


class PermissionView(TypedDict):
    """One thing that a stack may use on a host."""

    cluster: str
    stack: str
    kind: str
    """`mount` or `privilege`."""
    name: str
    """The source of the mount, or a setting such as `cap_add=SYS_ADMIN`."""
    path: str
    """The path to which the source resolved when the permission was granted."""
    read_only: bool
    written: str
    """The relative path in the Compose file, if it has one."""


class PermissionHost(TypedDict):
    """What a command on the same machine needs to know to grant permissions."""

    installation: str
    cluster: str
    folder: str
    """Where permissions are stored. Empty if no containers run on this machine."""
    socket: str
    policy: dict[str, Any]
    """What the settings allow for all stacks."""
    nodes: list[str]
    is_alone: bool
    """Whether all nodes of the cluster are on this host."""
    published_at: str
    """The address of published ports that name none. Empty: all addresses."""


class PermissionList(TypedDict):
    """The permissions on the host that answers."""

    metadata: Metadata
    results: list[PermissionView]
    host: PermissionHost


class StackDocument(TypedDict):
    """A Compose file that deploys the stack as it is."""

    document: str
    """The file as it was deployed, if it was sent as YAML and the services have not changed since. Otherwise, it is
    generated from their settings, or is empty if there are too many. Credentials are hidden, and keep their values if
    the file is sent back."""
    variables: dict[str, str]
    """The values of its variables."""


class VolumeCopy(TypedDict):
    """The data that one engine has of a volume."""

    nodes: list[str]
    """The nodes that use this engine."""
    data: Literal["current", "other", "undecided", "old"]
    """current: replicas use it. undecided: several copies exist, and none has been chosen. old: the volume has moved
    away, and no replica has run with the new copy yet."""
    is_standby: NotRequired[bool]
    """A standby of the database keeps this other copy up to date."""
    is_missing: NotRequired[bool]
    """Something other than Raftyard has deleted this copy."""
    is_reachable: bool
    age_s: NotRequired[float | None]
    """The time since the copy was created."""
    size_mib: NotRequired[int | None]
    users: NotRequired[list[str]]
    """The services and containers that have it now."""


class VolumeMoveView(TypedDict):
    """The move of a volume to another node. If it has failed, replicas continue where they were."""

    node: str
    state: Literal["copying", "stopping", "finishing", "failed"]
    """copying: replicas keep running. stopping: they are being stopped. finishing: they wait for the last changes."""
    round: int
    """Each round copies what has changed since the previous one."""
    done_mib: int
    total_mib: int | None
    """In this round. None if it is not known yet."""
    volumes: list[str]
    """All that move together, because services use them together."""
    services: list[str]
    """The services that continue on the other node."""
    problem: str


class BackupSummary(TypedDict):
    """How safe the data of a volume is."""

    count: int
    age_s: int | None
    """The age of the newest backup, or None if there is no backup."""
    is_overdue: bool
    """Whether more than one backup has been due since the newest one."""
    checked_age_s: int | None
    """The time since a backup was last restored successfully, as a trial. None if that has not happened yet."""
    under_way: str
    """`backup`, `check`, `list`, `restore`, or empty."""
    problem: str
    """Why the last backup has failed, or the present job is stuck."""
    check_problem: str
    restore_problem: str
    to: NotRequired[str]
    """The repository, without credentials."""
    last_backup: NotRequired[str | None]
    next_backup: NotRequired[str | None]
    """None if none is scheduled."""
    lacks: NotRequired[list[str]]
    """The paths below the volume whose files the newest backup lacks."""
    cleanup_problem: NotRequired[str]
    """Why `keep` could not be applied."""
    is_empty: NotRequired[bool]
    is_unsaved: NotRequired[bool]
    """This field and the previous one describe the last backup, as in `VolumeSnapshot`."""


class PoolCopy(TypedDict):
    """The copy of a stack's volumes on another host."""

    node: str
    exists: bool
    """False until the first copy is complete."""
    age_s: float | None
    """How old the data in the copy is. None if there is no copy, or if that is unknown."""
    is_reachable: bool
    takes_over: bool
    """Whether the stack would continue there automatically."""
    problem: str
    """Why it does not keep up."""


class PoolView(TypedDict):
    """The volumes of a stack with copies, which are copied together."""

    stack: str
    copies: list[PoolCopy]


class VolumeSummary(TypedDict):
    """Where the data of a volume is: the nodes that can use it, the same in words, and all copies."""

    name: str
    nodes: list[str]
    where: str
    services: list[str]
    """The services that mount the volume."""
    copies: list[VolumeCopy]
    move: VolumeMoveView | None
    backups: NotRequired[BackupSummary]
    """Present if the volume has backup settings."""
    former_backups: NotRequired[BackupSummary]
    """Only if it has backups, but no service has their settings any more, as after `raftyard down`."""
    has_standbys: NotRequired[bool]
    """Only if it has the data of a database with standbys."""
    pool: NotRequired[PoolView]
    """Only if its stack has copies. These are not among `copies`, because they are no volumes of an engine."""
    removed_service: NotRequired[str]
    """Only for the anonymous volumes of a removed replica: its service."""
    kept_for_s: NotRequired[int]
    """The time until these anonymous volumes are deleted, unless the replica returns."""


class VolumeChoice(TypedDict):
    """What is lost if replicas continue with the data that a node has of a volume."""

    name: str
    node: str
    dangers: list[Danger]


class VolumeUsed(Done):
    """Replicas continue with the chosen data."""


class VolumeList(TypedDict):
    """The volumes that replicas have used, or that exist on an engine."""

    metadata: Metadata
    results: list[VolumeSummary]


class VolumeSnapshot(TypedDict):
    """A backup of a volume. node: where the data was. is_replaced: a restore has replaced this data."""

    id: str
    time: str
    age_s: NotRequired[int]
    node: str
    size_mib: int | None
    is_replaced: bool
    is_empty: NotRequired[bool]
    """It contains no file."""
    ends_history: NotRequired[bool]
    """Afterwards, the volume was emptied, created again or moved. `keep` does not remove this backup."""
    lacks: NotRequired[list[str]]
    """Only if it is incomplete: the paths below the volume whose files were in anonymous volumes."""
    release: NotRequired[int]
    """It was made before this release, and stays as long as that is listed."""
    is_unsaved: NotRequired[bool]
    """Redis could not be made to save first, so its latest keys may be missing."""
    no_copy_reason: NotRequired[str]
    """Why no local copy could be made, so that the services were paused during the upload."""
    follows_repair: NotRequired[bool]
    """The repository had lost data. This backup is complete, but earlier ones may not be."""


class VolumeBackups(TypedDict):
    """The backups of a volume, the newest first."""

    name: str
    service: str
    """The service that has the backup settings. Empty if no service has them any more."""
    to: str
    under_way: str
    """`backup`, `check`, `list`, `restore`, or empty."""
    problem: str
    """Why the last backup has failed. Empty if it has not."""
    restore_problem: str
    """Why the last restore has failed. Empty if it has not."""
    cleanup_problem: NotRequired[str]
    """Why `keep` could not be applied after the last backup."""
    restored_from: NotRequired[str]
    """The backup that is being restored, or was restored last."""
    to_restore: NotRequired[str]
    """The backup that a restore selects if it names none."""
    other_choice: NotRequired[str]
    """Another backup that users may prefer: a newer one that is empty or incomplete, or an older, complete one."""
    waits_for: NotRequired[str]
    """The volume whose job is using the repository."""
    stuck: NotRequired[str]
    """What the job is stuck at."""
    authorized_key: NotRequired[str]
    """For SFTP: the line for `~/.ssh/authorized_keys` on the server."""
    next_backup: str | None
    results: list[VolumeSnapshot]
    unlisted: NotRequired[int]
    """The number of further backups. restic lists their IDs, with which they can be restored, too."""


class StackList(TypedDict):
    """The stacks of a cluster."""

    metadata: Metadata
    results: list[StackSummary]


class Counts(TypedDict):
    """The number of replicas before and after a change."""

    before: int
    after: int


class SpecChange(TypedDict):
    """A field of a spec, such as `update.delay_s`, and whether its change replaces replicas."""

    field: str
    before: Any
    after: Any
    replaces: bool


class NodeChange(TypedDict):
    """The replicas that start and stop on a node."""

    starts: int
    stops: int


class PlannedServiceView(NodeChange):
    """The effects on a service."""

    name: str
    version: int
    """The current one, or 0 if the service does not exist yet."""
    is_new: bool
    is_removed: bool
    replicas: Counts
    changes: list[SpecChange]
    moves: int
    replaces: int
    keeps: int
    waits: int
    waited: int
    nodes: dict[str, NodeChange]
    nodes_not_shown: int
    preempted_by: NotRequired[dict[str, int]]
    """How many replicas stop to make room for services with a higher priority."""
    spec: NotRequired[Spec]
    """Only for a new service."""
    image: NotRequired[Literal["changes", "may-change"]]
    """may-change: if its tag has been given to a new image, which only the deployment finds out."""
    replacement: NotRequired[ReplacementView]
    """Only if the service exists afterwards."""
    departure: NotRequired[str]
    """For a service that a stack loses: when it stops, and whether it returns after a failure."""
    interruption: NotRequired[str]
    """Only if an update would leave the service without a running replica for a while: why."""
    reason: NotRequired[str]
    waiting: NotRequired[Waiting]


class PlannedStepView(NodeChange):
    """What happens at the same time, in seconds from now."""

    at_s: float
    services: list[str]


class NodeLoss(TypedDict):
    """A node whose loss would leave more replicas waiting, in total and by service."""

    node: str
    waits: int
    services: dict[str, int]


class VotersLeft(TypedDict):
    """The number of voters before and after the loss, and whether those left are a majority."""

    count: int
    left: int
    is_majority: bool


class PlanView(TypedDict):
    """The predicted effects: in total, for each service, and step by step."""

    plan: str
    index: int
    """The log index of the state on which the plan is based."""
    summary: dict[str, float]
    """Numbers of replicas: starts, stops, moves, replaces, keeps, waits, and waited before; also services, nodes,
    steps, takes_s. For {"loss": "each"}: nodes, survivable, not_survivable, not_looked_at."""
    services: NotRequired[list[PlannedServiceView]]
    services_not_shown: NotRequired[int]
    steps: NotRequired[list[PlannedStepView]]
    is_complete: NotRequired[bool]
    """Whether the plan covers everything until no more changes would follow."""
    version: NotRequired[int]
    """The current version of a stack."""
    voters: NotRequired[VotersLeft]
    """Only for losses."""
    losses: NotRequired[list[NodeLoss]]
    """This and the following field are only for {"loss": "each"}."""
    not_looked_at: NotRequired[list[str]]
    """Nodes that were not checked, because too many are nearly full."""
    notes: NotRequired[list[ProblemView]]
    """What the deployment of the stack or service will say."""
    published_ports: NotRequired[dict[str, list[PublishedPortView]]]
    """The ports after the change, by service."""
    missing_settings: NotRequired[dict[str, Any]]
    """What the file would lack after the deployment, as in StackDetail."""
    dangers: NotRequired[list[Danger]]
    warnings: NotRequired[list[StackWarning]]
    """Only for a stack."""


_Ends = TypedDict("_Ends", {"from": str, "to": str})


class RebalanceMove(_Ends):
    """The move of a replica, with the addresses of the old and the new node."""

    service: str
    slot: int
    task: int
    state: NotRequired[str]
    """Once the rebalance has started: waiting, moving, moved, or dropped with a reason."""
    reason: NotRequired[str]


class RebalancePlan(TypedDict):
    """The planned or started moves. Costs are the load of nodes above their fair share, in percent of an average
    node."""

    state: str
    """planned, running, or even if no move would help."""
    made_at: int
    cost_before: float
    cost_after: float
    max_parallel: int
    dry_run: bool
    moves: list[RebalanceMove]
    log_index: NotRequired[int]


class RebalanceView(TypedDict):
    """The progress of the last rebalance."""

    state: str
    """none, running or ended."""
    moves: list[RebalanceMove]
    made_at: NotRequired[int]
    log_index: NotRequired[int]
    max_parallel: NotRequired[int]
    cost_before: NotRequired[float]
    cost_after: NotRequired[float]
    waiting: NotRequired[int]
    moving: NotRequired[int]
    moved: NotRequired[int]
    dropped: NotRequired[int]


class TransferView(TypedDict):
    """The new leader."""

    status: str
    leader: str


class PlatformFacts(TypedDict):
    """The platform of a node. Empty if it is unknown."""

    os: str
    arch: str


class GpuFacts(TypedDict):
    """The GPUs of a node: their model, and the allocated thousandths of each device."""

    model: str
    taken_milli: list[int]


class DrainedMember(TypedDict):
    """The replica of a database with standbys on a drained node. It stays there with its data."""

    service: str
    role: Literal["primary", "standby"]
    waiting: str
    """What has to happen before its machine can be rebooted. Empty if nothing does."""


class DrainFacts(TypedDict):
    """The settings and the progress of a drain."""

    max_parallel: int
    deadline_in_s: float | None
    replicas_left: int
    """The number of replicas that have not moved yet."""
    stays: list[str]
    """The services that stay until their data has been moved."""
    moves_volumes: bool
    """Whether their data is moved automatically."""
    databases: NotRequired[list[DrainedMember]]
    """The services among `stays` that have standbys."""
    taken_over: NotRequired[dict[str, str]]
    """The services among `stays` that need the networks or ports that Docker has there, each with the reason."""


class DrainReason(TypedDict):
    """Something that a drain waits for, that remains on its machine, or that matters for a reboot."""

    kind: str
    """New versions can add more."""
    names: list[str]
    """The services, nodes, zones or domains that it is about."""
    sentence: str


class NodeDrain(TypedDict):
    """The result of a drain for one node."""

    id: str
    hostname: NotRequired[str]
    state: Literal["in-progress", "succeeded", "failed"]
    progress: str
    """What it waits for, or why it has failed."""
    cause: NotRequired[str]
    """Why it has failed: `down`, `move-failed`, `cancelled` or `removed`. New versions can add more."""
    waiting: list[DrainReason]
    """Of the kinds `database`, `copies`, `replicas`, `successors`, `dns-records`, `dns-ttl` and `load-balancers`."""
    remaining: list[DrainReason]
    """After a success, of the kinds `data`, `primary`, `standby`, `neighbours` and `visitors`."""
    can_reboot: bool
    """Whether the drain has succeeded, and no service needs a replica that remains on the machine."""


class DrainView(TypedDict):
    """Whether the drain of nodes is in progress, has succeeded, or has failed."""

    state: Literal["in-progress", "succeeded", "failed"]
    is_final: bool
    message: str
    """Why it has failed, or what it is waiting for."""
    nodes: list[NodeDrain]
    warnings: list[DrainReason]
    """After a success, about rebooting all of these machines: `standbys` and `majority`."""


class AwaitedVerdict(TypedDict):
    """The result of one turn of a request that waits."""

    verdict: RolloutView | DrainView | None
    """The last one of this turn. None if no leader has answered."""
    waited_s: float
    """The time waited, over all turns."""


class HostView(TypedDict):
    """One of several processes of a cluster."""

    id: str
    hostname: str
    """The name of its machine. Only known if it runs real replicas."""
    address: str
    """Where other hosts reach it."""
    reached_at: str
    """The IP address that the responding host uses instead, because it is in another network. Usually empty."""
    api: str
    """Where it serves this API."""
    version: str
    """The version of Raftyard that it runs."""
    role: str
    """`voter`, or `worker`: none of its nodes votes."""
    nodes: list[str]
    is_here: bool
    """Whether it sent this response."""
    problem: str
    """Whether another process with the data of this host runs. Usually empty."""
    announces_restarts: bool
    """Whether the others wait for its replicas while its server restarts. Not while any host has an older version."""


class HostList(TypedDict):
    """All hosts."""

    metadata: Metadata
    results: list[HostView]


class MachineUsageView(TypedDict):
    """What everything on a machine uses, not only replicas. Null where it is not known."""

    cores: int
    cpu_percent: float | None
    """100 is all cores. The mean since the previous request, if that was within a minute."""
    memory_mib: int | None
    memory_total_mib: int | None
    disk_free_mib: int | None
    """The free space on the engine's disk or on the data directory's, whichever is fuller."""
    disk_total_mib: int | None


class MachineLoss(TypedDict):
    """What would happen if a machine failed now. Services that have replicas elsewhere are not listed."""

    stops: list[str]
    """The services that could not continue elsewhere, because of their data, their placement, or a lack of room.
    If the machine is already down, these are the services whose data is there."""
    interrupts: list[str]
    """The services that would be away until they have started elsewhere."""
    without_backup: list[str]
    """The volumes of services whose only data is there."""
    fails_over: NotRequired[list[str]]
    """The databases whose primary is there, and would be replaced by a standby."""


class HostHealth(TypedDict):
    """Which parts of a machine do not work. Both fields are missing while it is healthy."""

    health: NotRequired[str]
    """degraded (it only gets the replicas for which no other has room) or broken (it cannot start or stop any)."""
    conditions: NotRequired[dict[str, str]]
    """What is wrong, by part: engine, disk, routes, proxy, haproxy, connector, resolver, firewall or peers."""


class MachineFacts(HostHealth):
    """What the leader knows of a machine. All of it is missing while there is none."""

    availability: NotRequired[str]
    """active if any of its nodes is, otherwise drain or pause."""
    replicas: NotRequired[int]
    stays: NotRequired[list[str]]
    """While it is drained: the services that stay with their data."""
    standbys: NotRequired[list[str]]
    """While it is drained: the databases that keep a standby there, and do not need it."""
    loss: NotRequired[MachineLoss]


class MachineView(MachineFacts):
    """A host, or a machine whose engine the nodes of a host use."""

    host: str
    """The ID of the host. Empty for a single process."""
    hostname: str
    """Only known for hosts that run real replicas."""
    engine: str
    """The address of the engine of another machine. Empty for the host itself."""
    address: str
    version: str
    role: str
    """`voter`, or `worker`: none of its nodes votes."""
    nodes: list[str]
    is_here: bool
    """Whether it sent this response."""
    is_reachable: bool
    holds_majority: bool
    """Whether too few voters would be left without it, so that nothing could be changed or replaced."""
    usage: NotRequired[MachineUsageView]


class MachineList(TypedDict):
    """The machines of a cluster, in the order in which their nodes have joined."""

    metadata: Metadata
    results: list[MachineView]


class TokenView(TypedDict):
    """A token with its rights. Times are in UTC."""

    name: str
    rights: list[str]
    """`read`, `admin`, `exec`, `deploy:STACK` and `deploy:CLUSTER/STACK`."""
    created_at: str | None
    expires_at: str | None
    """None: never."""
    has_expired: bool


class NewTokenView(TokenView):
    """A new token, which is not shown again."""

    token: str


class TokenList(TypedDict):
    """All tokens that have been created. They are not stored, only their hashes."""

    metadata: Metadata
    results: list[TokenView]


class CertificateView(TypedDict):
    """A certificate of domains, without its key."""

    name: str
    """The first of these domains."""
    names: list[str]
    source: str
    """`own`: added by a user; `acme`: from the authority in CERTIFICATES; `local`: from the cluster's own authority."""
    expires_at: str
    has_expired: bool


class CertificateList(TypedDict):
    """All certificates of domains."""

    metadata: Metadata
    results: list[CertificateView]
    authority: str
    """The certificate of the cluster's own authority, which clients need to trust it. Empty if it is not used."""


class ClusterBackupView(TypedDict):
    """The scheduled backups of the state and settings of all clusters."""

    to: str
    """The restic repository."""
    schedule: str
    """In UTC."""
    variables: list[str]
    """The names of the credentials that the repository needs besides its password."""
    local_images: list[str]
    """The pinned images that may be in no registry. No backup contains images."""
    id: str
    """The latest backup."""
    time: str
    problem: str
    """Why the last attempt has failed."""


class DnsRecordView(TypedDict):
    """Where DNS sends the visitors of a name."""

    name: str
    type: str
    zone: str
    """Empty if the name is in no managed zone."""
    addresses: list[str]
    wanted: list[str]
    """Differs from `addresses` while a change is pending."""
    is_managed: bool
    note: str
    """Why it is left alone, or cannot be created."""
    ttl_s: NotRequired[int]


class DnsZoneView(TypedDict):
    """A zone whose records the cluster manages."""

    name: str
    provider: str
    is_private: bool
    is_read: bool
    """Whether the current leader knows its records."""
    problem: str
    """Why its records may be out of date."""


class DnsHostView(TypedDict):
    """A host that serves domains."""

    nodes: list[str]
    addresses: list[str]
    states: dict[str, str]
    """For each address that records may get: `ready`, `failing`, `down` or `returning`."""


class DnsList(TypedDict):
    """The records of domains. Empty on a single host without zones."""

    metadata: Metadata
    results: list[DnsRecordView]
    zones: list[DnsZoneView]
    hosts: list[DnsHostView]


class RegistryLoginView(TypedDict):
    """A registry from which all hosts pull images with the same login."""

    name: str
    """Its host, as in the names of images."""
    username: str


class RegistryLoginList(TypedDict):
    """All registries with such a login."""

    metadata: Metadata
    results: list[RegistryLoginView]


class ReceiverView(TypedDict):
    """Somebody who is notified of problems."""

    name: str
    url: str
    """The URL, without the parts that could be secret."""
    waiting: int
    """The number of notifications that have not arrived yet."""
    problem: str
    """Why none has arrived for some time. Usually empty."""
    is_heartbeat: bool
    """Whether it is requested regularly while all is well, instead of being notified."""


class ReceiverList(TypedDict):
    """All receivers of notifications."""

    metadata: Metadata
    results: list[ReceiverView]


class JoinCommand(TypedDict):
    """How another host joins."""

    command: str
    """Contains a secret. Empty if there is no such token yet, or this server does not admit other hosts."""


class NodeFacts(HostHealth):
    """The settings and resources of a node. Without a leader, only its ID is known."""

    id: str
    verdict: NotRequired[DrainView]
    """The result of the drain, only with `?wait` and if the node is being drained."""
    availability: NotRequired[str]
    """active, pause (no new replicas) or drain (its replicas move)."""
    status: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    resources: NotRequired[dict[str, int]]
    taken: NotRequired[dict[str, int]]
    platform: NotRequired[PlatformFacts]
    runtimes: NotRequired[list[str]]
    """The runtimes that it supports besides simulated replicas."""
    gpus: NotRequired[GpuFacts]
    drain: NotRequired[DrainFacts]
    """Only while it drains."""
    usage: NotRequired[dict[str, float]]
    """The total usage of its replicas by metric, if they are measured."""
    log_index: NotRequired[int]


class LogEntry(TypedDict):
    """An entry of a node's log. Further fields depend on its type."""

    index: int
    term: int
    committed: NotRequired[bool]
    type: NotRequired[str]


class NodeMachine(TypedDict):
    """Where a node runs, in a cluster that other hosts can join."""

    host_id: NotRequired[str]
    hostname: NotRequired[str]
    """The name of its machine. Only known if it runs real replicas."""


class NodeDetail(NodeFacts, NodeMachine):
    """A node's own view, and what was agreed on for it."""

    host: str
    port: int | None
    state: str
    """LEADER, FOLLOWER, CANDIDATE, LEARNER or WORKER. UNREACHABLE or FAILED if the node does not answer: then only
    what was agreed on is known, and its term and indexes are 0."""
    capacity: int | None
    load: int
    data_age_s: int | None
    """For how many seconds the node may have missed decisions, which also affects its load. Null if it has not heard
    from any leader."""
    cluster: str
    term: int
    leader: str | None
    commit_index: int
    applied_index: int
    last_index: int
    majority: NotRequired[int]
    """The number of votes that elect a leader."""
    node_count: NotRequired[int]
    """The number of nodes in its cluster."""
    reason: NotRequired[str]
    """Why the node does not take part, or why it is down although it responds."""
    parent_node: NotRequired[str]
    """For nested clusters: the parent's node on which this one runs."""
    networks: NotRequired[list[str]]
    """The networks that span hosts, and exist on this node's host."""
    log: NotRequired[list[LogEntry]]
    loads: NotRequired[dict[str, dict[str, int]]]
    """The number of replicas by service call and node."""


class VoterList(TypedDict):
    """The voters of a cluster with their logs."""

    metadata: Metadata
    results: list[NodeDetail]


class NodeLoad(TypedDict):
    """A short description of a node, for clusters of thousands."""

    id: str
    address: str
    status: str
    votes: bool
    availability: str
    capacity: int
    load: int


class LoadList(TypedDict):
    """The nodes of a cluster, as agreed on."""

    metadata: Metadata
    results: list[NodeLoad]


class NodeView(NodeMachine):
    """A node from the perspective of its cluster."""

    id: NotRequired[str]
    address: str
    accessible: bool
    """Whether the node's actor responds to its cluster, even if its links are cut."""
    stats: dict[str, Any]
    """The node's own view, as in NodeDetail but without its log. Empty if it does not respond."""
    status: NotRequired[str | None]
    """ready or down, as agreed on. Null if this is unknown."""
    health: NotRequired[str]
    """degraded or broken, as agreed on. Missing while it is healthy."""
    votes: NotRequired[bool | None]
    """Whether it counts for the majority."""


class NodeList(TypedDict):
    """The nodes of a cluster."""

    metadata: Metadata
    results: list[NodeView]


class ParentView(TypedDict):
    """The service whose replicas are the nodes of a nested cluster."""

    cluster: str
    service: str


class UpdateState(TypedDict):
    """The state of a rolling update."""

    state: str


class ServiceLoad(TypedDict):
    """A service, where it runs, and the last service call that changed it, if there was one."""

    name: str
    replicas: int
    placed: int
    running: int
    pending: int
    load_distribution: dict[str, int]
    description: NotRequired[str]
    """This field and the following ones do not exist while the service's first call waits."""
    mode: NotRequired[str]
    runtime: NotRequired[str]
    """What its next replicas are: `simulated`, `container` or `process`."""
    version: NotRequired[int]
    slots_per_replica: NotRequired[int]
    completed: NotRequired[int]
    given_up: NotRequired[int]
    reason: NotRequired[str]
    """Why replicas wait, or are not running yet."""
    restarts: NotRequired[int]
    """How often its replicas were restarted, as counted by the restart policy."""
    update: NotRequired[UpdateState]
    usage: NotRequired[dict[str, MetricUsage]]
    """By metric, if the replicas are measured."""
    standbys: NotRequired[StandbysView]
    stack: NotRequired[str]
    cluster: NotRequired[NestedView]
    service_id: NotRequired[str]
    """This field and the following ones come from the service call, as in CallView."""
    status: NotRequired[str]
    log_index: NotRequired[int | None]


class LeaderClaim(TypedDict):
    """A node that was elected leader. `since` is in seconds since the cluster started, and several can be `current` if
    links are cut."""

    address: str | None
    term: int
    since: float
    current: bool


class Leftover(TypedDict):
    """The replicas that one engine has of a service whose cluster no longer exists."""

    cluster: str
    service: str
    replicas: int


class RemovedLeftovers(TypedDict):
    """The replicas that were removed because their clusters no longer exist."""

    removed: list[Leftover]


class ClusterView(TypedDict):
    """A cluster, its nodes, its links and its services."""

    id: str
    nodes: list[NodeView]
    connections: Connections
    services: list[ServiceLoad]
    leader: str | None
    """The address of the leader."""
    leader_claims: list[LeaderClaim]
    node_count: int
    """The number of all nodes. `nodes` contains a page of them."""
    is_simulated: NotRequired[bool]
    """Whether replicas are simulated because no node has a runtime."""
    data_age_s: NotRequired[int | None]
    """For how many seconds the node that `services` come from may have missed decisions."""
    parent: NotRequired[ParentView]
    """Only for nested clusters."""
    removed_services: NotRequired[list[str] | None]
    """Only in the answer to PUT: the services of the cluster that was replaced. Null if it could not be asked."""
    state: NotRequired[str]
    """FAILED if its files prevent it from starting. It then has no nodes, and only DELETE and PUT are supported.
    STARTING in the list of clusters while the cluster starts."""
    reason: NotRequired[str]
    hint: NotRequired[str]
    """How to fix it."""
    started_at: NotRequired[str]
    """When the program started, in UTC: 2027-01-31T12:00:00.123456Z. Events count their `t_ns` from then."""
    now_ns: NotRequired[int]
    """The current time on the same clock."""
    last_seq: NotRequired[int]
    """The response includes the effect of all events up to this one. Continue with ?since= from here."""


class PendingView(TypedDict):
    """A service with waiting replicas."""

    service: str
    replicas: int
    reason: str


class ClusterDetail(ClusterView):
    """A cluster with its last service call, the waiting calls, the load of each node, and totals."""

    last_call: CallView | None
    calls_waiting: list[CallView]
    load_distribution: dict[str, int]
    pending: list[PendingView]
    statistics: dict[str, Any]


class ClusterList(TypedDict):
    """All clusters."""

    metadata: Metadata
    results: list[ClusterView]


class HealthView(TypedDict):
    """How a cluster is doing."""

    level: Literal["ok", "changing", "warning", "error"]
    """ok: all is well. changing: all is well so far, but replicas are starting or being replaced."""
    headline: str
    """One sentence."""
    details: str
    problems: list[ProblemView]
    """The worst first, and at most 100."""
    problem_count: int


class MemberMetrics(TypedDict):
    """A node on this host, as it sees itself."""

    node: str
    role: str
    """`leader`, `follower`, `candidate`, `learner` or `worker`."""
    term: int
    commit_index: int
    applied_index: int
    has_leader: bool
    """Whether it has heard from a leader in the last seconds."""


class ReplicaMetrics(TypedDict):
    """What a container or process on this host used when it was last measured."""

    service: str
    slot: int
    cpu_milli: float
    memory_mib: float | None


class PortMetrics(TypedDict):
    """What has passed through a published TCP port of this host."""

    service: str
    port: int
    connections: int
    unserved: int
    """Clients that got no replica."""
    received: int
    sent: int
    """Bytes from clients, and to them."""
    answers: dict[str, int]
    """HTTP answers by class: `{"2xx": 7}`"""
    took: dict[str, int]
    """How many answers began within each number of seconds after the request: `{"0.1": 6, …, "+Inf": 7}`"""
    took_s: float
    """The total of these times."""


class ClusterMetrics(TypedDict):
    """What a host knows of a cluster without asking others."""

    id: str
    members: list[MemberMetrics]
    counts: ClusterCounts | None
    """None if no node here knows them: without a leader, or on a host that only runs replicas."""
    databases: dict[str, StandbysView]
    """The databases with standbys, by service. Empty unless the leader is on this host."""
    pools: dict[str, PoolView]
    """The pools of stacks with copies, by stack. Empty unless the leader is on this host."""
    replicas: list[ReplicaMetrics]
    ports: list[PortMetrics]
    exits: dict[str, tuple[int, int]]
    """For each service, how many of its replicas have ended successfully, and how many otherwise, since this host has
    started. Services without any are omitted."""
