"""The format of scenario files: sections, verbs with their arguments, and modifiers.

The table `VERBS` is used by the parser, the runner, the JSON Schema and the documentation.
"""

from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from ..faults.targets import GROUPS as GROUPS
from .quantities import Duration, Moment, Share

_SEVERAL = ["minority", "majority", "all", "random"]
"""Words that may refer to several nodes."""
MAX_NODES = 1000
MAX_HOSTS = 50
HOSTS_NEED_VIRTUAL_CLOCK = "simulated hosts need the virtual clock; for real hosts, use --url"
NAME = r"[A-Za-z0-9][A-Za-z0-9_.]*"

Target = Annotated[
    str | Annotated[list[str], Meta(min_length=1)],
    Meta(
        description="A node, a list of nodes, or leader, follower, one, minority, majority, all, random.",
        extra={"is": "target", "expects": "a node, a list of nodes, or a group such as leader"},
    ),
]
Member = Annotated[
    str, Meta(description="A node, or a group such as follower.", extra={"is": "target", "expects": "a node's name"})
]
OneNode = Annotated[
    str,
    Meta(
        description="A node, or leader, follower or one.",
        extra={
            "is": "target",
            "expects": "one node: its name, or leader, follower or one",
            "but_not": _SEVERAL,
            "why": "a single node is required; use its name, leader, follower or one",
        },
        extra_json_schema={"not": {"enum": _SEVERAL}},
    ),
]
Heir = Annotated[
    str,
    Meta(
        description="A node, or follower.",
        extra={
            "is": "target",
            "expects": "one node: its name, or follower",
            "but_not": ["leader", *_SEVERAL],
            "why": "a single node is required; use its name, or follower",
        },
        extra_json_schema={"not": {"enum": ["leader", *_SEVERAL]}},
    ),
]
Service = Annotated[
    str,
    Meta(
        max_length=200,
        # As in calls.service_name, also for keys.
        pattern=r"^(?!\.\.?$)(?!.*\s)[^\s/?#%\x00-\x1f\x7f]+$",
        description="A service, by name.",
        extra={"means": "a name that a service can have; use letters, digits, - _ . : @ without spaces"},
    ),
]
Links = Annotated[
    str | Annotated[list[str], Meta(min_length=1)],
    Meta(
        description='"a-b" is both directions, "a->b" one; a target alone is every link of it; all is every link.',
        extra={"is": "links", "expects": "links, such as a-b, a->b, a node or all, or a list of them"},
    ),
]
Condition = Annotated[
    str,
    Meta(
        description="A condition, such as count(n.role == 'leader' for n in nodes) == 1.",
        extra={"is": "condition", "expects": "a condition"},
    ),
]


class Shape(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The base class of all parts of a file."""


class LinkShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The behaviour of all links from the start."""

    delay: Duration = "0ms"
    jitter: Duration = "0ms"
    loss: Share = "0%"
    duplicate: Share = "0%"
    reorder: Share = "0%"


class DiskShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """All nodes store their data on simulated disks whose syncs take this long."""

    sync: Duration = "1ms"
    jitter: Duration = "0ms"


class EngineShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Services with an image run as containers on a simulated engine, whose calls and pulls take this long on
    average. per_node: each of the first nodes is a host with its own engine, which loses power in a crash."""

    call: Duration = "20ms"
    pull: Duration = "300ms"
    per_node: bool = False


class RaftShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Timeouts and snapshots of all nodes: see the documentation of RaftConfig."""

    heartbeat: Duration = "100ms"
    election_min: Duration = "400ms"
    election_max: Duration = "800ms"
    pre_vote: bool = True
    check_quorum: bool = True
    lease_reads: bool = False
    storage_patience: Duration = "5s"
    snapshot_entries: Annotated[int, Meta(ge=1)] = 10_000
    snapshot_bytes: Annotated[int, Meta(ge=1)] = 64 << 20
    keep_entries: Annotated[int, Meta(ge=0)] = 2_000
    keep_bytes: Annotated[int, Meta(ge=0)] = 16 << 20


HostName = Annotated[
    str,
    Meta(
        pattern=f"^(?!({'|'.join(GROUPS)}|node_[0-9]+)$)[A-Za-z0-9][A-Za-z0-9_.-]*$",
        extra={"means": "a name for a host; use letters, digits, - _ and ., and no word such as leader or node_1"},
    ),
]


class HostShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A host with the labels and resources (cpu_milli, memory_mib, ...) of its node."""

    name: HostName
    labels: dict[str, str] = {}
    resources: dict[str, Annotated[int, Meta(ge=0)]] = {}


Hosts = (
    Annotated[int, Meta(ge=1, le=MAX_HOSTS)]
    | Annotated[
        list[HostName | HostShape],
        Meta(min_length=1, max_length=MAX_HOSTS, extra={"empty": "there is no host; add one, or write a number"}),
    ]
)


class ClusterShape(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The cluster that the scenario starts, with node_0, node_1, ... With `hosts`, each node has a host of its own,
    with the timings of real servers. Otherwise, all share one machine, which `one_machine` confirms."""

    hosts: Hosts | None = None
    start_times: dict[Service, Duration] = {}
    """By service: how long its replicas need until they answer or, for a job, how long they run."""
    one_machine: bool = False
    nodes: Annotated[int, Meta(ge=1, le=MAX_NODES)] = 5
    capacity: Annotated[int, Meta(ge=1, le=1_000_000_000)] = 100
    disks: DiskShape | None = None
    engine: EngineShape | None = None
    links: LinkShape = LinkShape()
    raft: RaftShape = RaftShape()
    wall_clock: Moment = "2026-01-01T00:00Z"
    """The date and time at the start, for services with a schedule. Without effect on the live clock."""

    def list_hosts(self) -> list[HostShape]:
        """List the separate hosts, if there are any."""
        listed = [f"host_{number}" for number in range(self.hosts)] if isinstance(self.hosts, int) else self.hosts
        return [HostShape(name=host) if isinstance(host, str) else host for host in listed or ()]

    def count_nodes(self) -> int:
        return len(self.list_hosts()) or self.nodes


class Delay(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The delay of a link, and how much it varies."""

    by: Duration
    jitter: Duration = "0ms"
    links: Links = "all"


class Shares(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A fraction of a link's messages."""

    share: Share
    links: Links = "all"


NodeName = Annotated[
    str,
    Meta(
        pattern=f"^(?!({'|'.join(GROUPS)})$){NAME}$",
        extra={"means": "a name for a node; use letters, digits, _ and ., and no word such as leader or all"},
    ),
]


class NewNode(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A new node. Without a name, it gets the next free one."""

    name: NodeName | None = None
    capacity: Annotated[int, Meta(ge=1, le=1_000_000_000)] | None = None


class Read(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Read a service's number of replicas, linearizably. `via` is the node to ask, by default the leader."""

    key: Service
    via: OneNode = "leader"


class Rebalance(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The maximum number of replicas to move, in total and at the same time."""

    max_moves: Annotated[int, Meta(ge=1, le=1_000)] = 100
    max_parallel: Annotated[int, Meta(ge=1, le=100)] = 1


class Drain(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The nodes to drain, how many replicas of one service move at the same time (0: all), when the others follow, and
    whether services with a volume move, too."""

    of: Target
    max_parallel: Annotated[int, Meta(ge=0, le=1_000_000)] = 0
    deadline: Duration | None = None
    move_volumes: bool = False


class ClusterSettings(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Cluster-wide settings. Omitted ones stay unchanged. preemption: whether services can displace others whose
    priority is lower by ten or more. replace_after_s: for how long the replicas of a silent node are waited for."""

    preemption: bool | None = None
    replace_after_s: Annotated[float, Meta(ge=0, le=86_400)] | None = None


class DiskFault(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Faults of the disks of some nodes."""

    of: Target = "all"
    slow: Duration | None = None
    full: bool | None = None
    failing: Share | None = None
    lose_power: bool | None = None
    flip_bit: bool | None = None


class EngineFault(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Faults of the container engine of all nodes."""

    slow: Duration | None = None
    slow_pulls: Duration | None = None
    lost_events: Share | None = None
    ignored_signals: Share | None = None
    away: bool | None = None
    restart: bool | None = None
    lose_containers: bool | None = None
    out_of_memory: Annotated[int, Meta(ge=1)] | None = None


class ClockFault(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Faults of the clocks of some nodes: a jump forwards, or a rate other than 1."""

    of: Target = "all"
    leap: Duration | None = None
    rate: Annotated[float, Meta(ge=0.1, le=10)] | None = None


PART_FAULTS = {
    "server": ("gone", "frozen"),
    "engine": ("gone", "frozen", "slow"),
    "disk": ("full", "read-only", "frozen", "slow"),
    "proxy": ("gone", "frozen"),
    "haproxy": ("gone", "frozen"),
    "connector": ("gone", "frozen"),
    "resolver": ("gone", "frozen"),
    "firewall": ("gone",),
    "path": ("gone", "slow"),
}
"""The parts of a host that can break, each with its faults."""


def find_breakage_mistake(part: str, fault: str, *, has_other_end: bool) -> str:
    """Return why a part cannot break in this way, or an empty string if it can."""
    if part not in PART_FAULTS:
        return f"a host has no part {part!r}; it has {', '.join(PART_FAULTS)}"
    if fault not in PART_FAULTS[part]:
        return f"the {part} cannot be {fault}; write `fault:` with {' or '.join(PART_FAULTS[part])}"
    if has_other_end != (part == "path"):
        return "a path needs `to`, the hosts at its other end" if part == "path" else "only a path has `to`; omit it"
    return ""


class Breakage(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A fault of one part of some hosts. A path leads `to` other hosts."""

    of: Target
    part: Literal["server", "engine", "disk", "proxy", "haproxy", "connector", "resolver", "firewall", "path"]
    fault: Literal["gone", "frozen", "slow", "full", "read-only"] = "gone"
    to: Target | None = None


class VolumeRestore(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Replace the data of a volume by its newest backup, where the data is or `on` another node. With `accept_loss`,
    the present data is not backed up first."""

    volume: str
    on: OneNode | None = None
    accept_loss: bool = False


class VolumeUse(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Continue with the data that a node has of a volume. If that is not the newest, this needs `accept_loss`."""

    volume: str
    node: OneNode
    accept_loss: bool = False


class Project(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """A Compose project: its directory, its file, or a list of files, relative to the scenario. By default, `name` is
    the one that Compose gives it."""

    path: str | Annotated[list[str], Meta(min_length=1, extra={"empty": "the list is empty; add a file"})]
    name: str | None = None
    variables: dict[str, str | int | float] = {}
    profiles: list[str] = []
    env_files: list[str] = []


Role = Literal["leader", "follower", "candidate", "learner", "worker", "down"]
_SOMETHING_EXPECTED = Meta(min_length=1, extra={"empty": "this is empty; add an entry, or omit it"})


class Expectation(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The expected state: running replicas by service, the leader, the numbers of leaders and nodes, roles by node."""

    replicas: Annotated[dict[Service, Annotated[int, Meta(ge=0)]], _SOMETHING_EXPECTED] | None = None
    leader: str | None = None
    leaders: Annotated[int, Meta(ge=0)] | None = None
    nodes: Annotated[int, Meta(ge=0)] | None = None
    roles: Annotated[dict[str, Role], _SOMETHING_EXPECTED] | None = None


EFFECTS = {
    "ClockFault": ("leap", "rate"),
    "ClusterSettings": ("preemption", "replace_after_s"),
    "DiskFault": ("slow", "full", "failing", "lose_power", "flip_bit"),
    "EngineFault": EngineFault.__struct_fields__,
    "Expectation": Expectation.__struct_fields__,
}
"""For each argument type, the fields of which at least one must be set. Otherwise, the step would have no effect."""


Submission = Annotated[
    dict[str, Any],
    Meta(
        description="A service call, as it is posted: {containers: [{description: web, replicas: 10}]}.",
        extra={"is": "submission"},
    ),
]


Deployment = Annotated[
    dict[str, Any],
    Meta(
        description="A Compose project: {path: shop, name: shop, variables: {RELEASE: 2}, profiles: [debug]}, or a "
        "document and the name of its stack: {stack: shop, services: {web: {image: shop:1}}}.",
        extra={"is": "deployment"},
    ),
]


Specs = Annotated[
    dict[Service, Any],
    Meta(
        min_length=1,
        description="Parts of specs by service, as they are patched: {web: {image: 'nginx:1.27', replicas: 3}}.",
        extra={"is": "specs", "empty": "nothing changes; write {SERVICE: {FIELD: VALUE}}"},
    ),
]
Replicas = Annotated[
    dict[Service, Annotated[int, Meta(ge=0, le=1_000_000)]],
    Meta(
        min_length=1,
        description="Numbers of replicas by service: {web: 3}.",
        extra={"empty": "nothing changes; write {SERVICE: REPLICAS}"},
    ),
]


Names = Annotated[
    str | Annotated[list[str], Meta(min_length=1)],
    Meta(description="A service, or a list of services.", extra={"expects": "a service's name, or a list of names"}),
]


Stacks = Annotated[
    str | Annotated[list[str], Meta(min_length=1)],
    Meta(description="A stack, or a list of stacks.", extra={"expects": "a stack's name, or a list of names"}),
]


Volumes = Annotated[
    str | Annotated[list[str], Meta(min_length=1)],
    Meta(description="A volume, or a list of volumes.", extra={"expects": "a volume's name, or a list of names"}),
]


class Repeat(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """How often a step is repeated. `every` is the time between two starts. Without it, each repetition waits for the
    end of the previous one."""

    times: Annotated[int, Meta(ge=1, le=10_000)]
    every: Duration | None = None


class Rollback(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The rollback `of` a stack or a service. `confirm` accepts the risks of its plan."""

    of: Service
    to_release: Annotated[int, Meta(ge=1, le=10**9)] | None = None
    confirm: bool = False


class Verb(msgspec.Struct, frozen=True):
    """An action: the type of its argument, its modifiers besides the common ones, and its description."""

    argument: Any
    modifiers: tuple[str, ...]
    summary: str


VERBS: dict[str, Verb] = {
    "cut": Verb(Links, ("for",), "cut links and drop all messages on them"),
    "restore": Verb(
        Links | VolumeRestore,
        ("within",),
        "restore cut links, or a volume from its newest backup; `within` waits until the data is there",
    ),
    "backup": Verb(Volumes, ("within",), "back up volumes now; `within` waits until the backups are complete"),
    "use_volume": Verb(VolumeUse, (), "continue with the data that a node has of a volume"),
    "delay": Verb(Duration | Delay, ("for",), "delay messages, on all links by default"),
    "loss": Verb(Share | Shares, ("for",), "lose a percentage of the messages"),
    "duplicate": Verb(Share | Shares, ("for",), "deliver a percentage of the messages twice"),
    "reorder": Verb(Share | Shares, ("for",), "reorder a percentage of the messages; only effective with a jitter"),
    "partition": Verb(
        Annotated[list[list[Member]], Meta(extra_json_schema={"contains": {"minItems": 1}})]
        | Literal["halves", "majority", "ring", "bridge"],
        ("for",),
        "split the nodes into groups that cannot reach each other; unlisted nodes form another group",
    ),
    "isolate": Verb(Target, ("for",), "cut these nodes or hosts off from all others"),
    "lose": Verb(Target, ("for",), "lose hosts without warning, for a time or with their data; needs cluster.hosts"),
    "reboot": Verb(Target, ("for",), "shut hosts down, and start them after 30s or `for`; needs cluster.hosts"),
    "break": Verb(Breakage, ("for",), "break one part of hosts, which stay up; needs cluster.hosts"),
    "heal": Verb(Target, (), "remove all faults from the links of these nodes"),
    "crash": Verb(Target, ("for",), "stop nodes and their replicas abruptly; saved data survives"),
    "restart": Verb(Target, (), "start crashed nodes; running ones crash first"),
    "pause": Verb(Target, ("for",), "stop nodes from processing messages, which wait until they resume"),
    "resume": Verb(Target, (), "resume paused nodes"),
    "wipe": Verb(Target, ("within",), "replace nodes with empty ones of the same name"),
    "add": Verb(NodeName | NewNode, ("within",), "add a node"),
    "remove": Verb(Target, ("within",), "remove nodes permanently; their replicas move"),
    "drain": Verb(
        Target | Drain,
        ("for", "within"),
        "move the replicas of these nodes elsewhere and assign no new ones; `within` waits until the nodes are empty",
    ),
    "label": Verb(
        dict[str, dict[str, str | None]], (), "set labels of nodes; null removes a label, others are unchanged"
    ),
    "settings": Verb(ClusterSettings, (), "change cluster-wide settings"),
    "submit": Verb(Submission, ("within",), "submit a service call; `within` waits until it is executed"),
    "deploy": Verb(Deployment, ("within",), "deploy a stack; `within` waits until all replicas run"),
    "undeploy": Verb(Stacks, ("within",), "remove stacks; `within` waits until their services are gone"),
    "rollback_stack": Verb(
        Stacks | Rollback, ("within",), "return stacks to the last release that worked; `within` waits for that"
    ),
    "scale": Verb(
        Replicas,
        ("within",),
        "set the number of replicas of services; `within` waits until they run",
    ),
    "update": Verb(
        Specs, ("within",), "change parts of service specs, or create services; `within` waits until that is complete"
    ),
    "rollback": Verb(
        Names | Rollback, ("within",), "return services to the last version that worked; `within` waits for that"
    ),
    "restart_service": Verb(
        Names, ("within",), "replace all replicas of services, as in an update; `within` waits until that is complete"
    ),
    "stop_service": Verb(
        Names, ("within",), "stop services, which keep their specs and data; `within` waits until their replicas end"
    ),
    "start_service": Verb(Names, ("within",), "start stopped services; `within` waits until they run"),
    "pause_update": Verb(Names, (), "pause the updates of services"),
    "resume_update": Verb(Names, (), "resume the paused updates of services"),
    "run_now": Verb(Names, (), "start a run of cron services immediately"),
    "delete": Verb(Names, ("within",), "remove services; `within` waits until they are gone"),
    "rebalance": Verb(
        Annotated[int, Meta(ge=1, le=1_000)] | Rebalance,
        ("within",),
        "move at most this many replicas to even out the load; `within` waits until they have moved",
    ),
    "transfer": Verb(Heir, ("within",), "transfer leadership to this node"),
    "write": Verb(Replicas, ("within",), "set numbers of replicas, and record the result for `linearizable`"),
    "read": Verb(Service | Read, ("within",), "read a number of replicas, and record it for `linearizable`"),
    "disk": Verb(DiskFault, ("for",), "make disks slow, full or faulty, cut power, or flip a bit; needs cluster.disks"),
    "engine": Verb(
        EngineFault,
        ("for",),
        "make the container engine slow or unreachable, restart it, or stop containers; needs cluster.engine",
    ),
    "clock": Verb(ClockFault, ("for",), "make clocks jump forward, or run too fast or too slow"),
    "wait": Verb(Duration, (), "let time pass"),
    "eventually": Verb(Condition | Expectation, ("within",), "wait until the condition is true, for 10s or `within`"),
    "never": Verb(Condition | Expectation, ("for",), "fail if the condition becomes true, for a time or until the end"),
    "sometimes": Verb(
        Condition | Expectation,
        ("for",),
        "fail a campaign unless the condition becomes true with some seed, within a time or before the end",
    ),
    "expect": Verb(Condition | Expectation, (), "fail unless the condition is true now"),
    "log": Verb(str, (), "write a message to the event log"),
}  # fmt: skip
CHECKS = ("eventually", "never", "sometimes", "expect")
"""The verbs whose argument is a condition."""
FAULTS = tuple(name for name, verb in VERBS.items() if "for" in verb.modifiers and name not in CHECKS)
RANDOM_FAULTS = (*FAULTS, "remove")
MODIFIERS: dict[str, Any] = {
    "at": Duration,
    "for": Duration,
    "within": Duration,
    "name": str,
    "repeat": Annotated[int, Meta(ge=1, le=10_000)] | Repeat,
    "in": Annotated[str, Meta(description="The nested cluster to apply this to, such as 0.inner; default: 0.")],
}
FOR_ALL = ("at", "name", "repeat", "in")
"""The modifiers of all verbs."""


class Step(msgspec.Struct, frozen=True, kw_only=True, rename={"for_": "for", "in_": "in"}, omit_defaults=True):
    """An action with its modifiers. `line` and `column` are its position in the file."""

    verb: str
    argument: Any
    number: int
    line: int = 0
    column: int = 0
    at: str | None = None
    for_: str | None = None
    within: str | None = None
    name: str | None = None
    repeat: int | Repeat = 1
    in_: str | None = None
    condition: Any = None
    """The compiled condition of a check."""
    project: Any = None
    """What was read for a `deploy` with a path: a LoadedProject."""

    @property
    def action(self) -> str:
        """What the step does."""
        return self.name or f"{self.verb}: {shown_argument(self.argument)}"

    def __str__(self) -> str:
        return f"step {self.number} ({self.action})"


class Chaos(Shape, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """Random faults for some time. Then all faults end, and the cluster must settle."""

    for_: Duration = msgspec.field(name="for")
    every: Duration = "500ms"
    """The average time between two faults."""
    lasting: Duration = "2s"
    """The average duration of a fault, which ends by itself."""
    faults: dict[str, Annotated[float, Meta(ge=0)]] = msgspec.field(
        default_factory=lambda: {
            "cut": 3.0,
            "isolate": 2.0,
            "partition": 2.0,
            "crash": 2.0,
            "loss": 1.0,
            "delay": 1.0,
        }
    )
    """Verbs with their weights."""
    only: list[Annotated[int, Meta(ge=1)]] | None = None
    """Only the random faults with these numbers, counted from 1, are injected. Written by campaigns that reduce a
    failure."""
    clients: Annotated[int, Meta(ge=0, le=100)] = 0
    """The number of clients that write and read in the meantime. Their results must be linearizable."""
    settle: Duration = "60s"
    """The maximum time until the cluster reaches its desired state again."""


class Scenario(msgspec.Struct, frozen=True, kw_only=True):
    """A scenario that was parsed and validated."""

    title: str
    steps: tuple[Step, ...]
    about: str = ""
    seed: int | None = None
    clock: Literal["virtual", "live"] = "virtual"
    cluster: ClusterShape = ClusterShape()
    always: tuple[str, ...] = ()
    conditions: tuple[Any, ...] = ()
    """The compiled conditions in `always`."""
    chaos: Chaos | None = None
    file: str = "scenario"
    warnings: tuple[str, ...] = ()
    """Warnings about the Compose files that the scenario deploys."""


def shown_argument(argument: Any) -> str:
    """A short form of an argument."""
    if isinstance(argument, msgspec.Struct):
        argument = msgspec.to_builtins(argument)
    if isinstance(argument, dict):
        return "{" + ", ".join(f"{key}: {shown_argument(value)}" for key, value in argument.items()) + "}"
    if isinstance(argument, list | tuple):
        return "[" + ", ".join(shown_argument(value) for value in argument) + "]"
    return "null" if argument is None else str(argument)
