"""Previews of changes, and rebalancing."""

from typing import Any, Literal, NotRequired, TypedDict

from .common import Spec
from .problems import Danger, ProblemView, StackWarning
from .services import PublishedPortView, ReplacementView, Waiting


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
    """For a stack, and for a service whose values the token may not compare."""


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
