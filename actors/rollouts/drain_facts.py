"""The facts on which the verdict on a drain is based. Hosts exchange them, so fields may only be added."""

from typing import NotRequired, TypedDict

from ..responses import DrainedMember

MAX_NEIGHBOURS = 100
"""The list of neighbours is limited, because a single process can simulate thousands of nodes."""


class ServiceOnNode(TypedDict):
    """A service that has tasks on the node. `desired` counts the tasks that have not been told to stop."""

    name: str
    tasks: int
    desired: int
    is_global: bool


class DisplacedService(TypedDict):
    """A replicated service that was on the node when its drain began. The numbers cover all nodes."""

    name: str
    ran_before: int
    running: int
    completed: int
    replicas: int
    reason: str
    """Why replicas wait."""


class DrainProgress(TypedDict):
    """The facts about one node."""

    is_draining: bool
    is_down: bool
    is_broken: bool
    moves_volumes: bool
    services: list[ServiceOnNode]
    displaced: list[DisplacedService]
    stays: list[str]
    """The services whose data no other node has, including the databases of `members`."""
    members: list[DrainedMember]
    failed_moves: list[tuple[str, str]]
    """Volumes that could not leave, each with the reason."""
    neighbours: list[str]
    """The other nodes of its machine that have replicas."""
    copied: NotRequired[dict[str, str]]
    """The services with copies, each with the reason why it is not handed over. The reason is empty if it will be."""
    taken_over: NotRequired[dict[str, str]]
    """The services in `stays` that need Docker's networks or ports on this host, each with the reason."""


class DrainsFacts(TypedDict):
    """The leader's answer about several nodes."""

    nodes: dict[str, DrainProgress | None]
    """By name. None if there is no such node."""
    draining: list[str]
    """All nodes that are drained, or being drained."""
    silent: list[str]
    """All nodes that cannot vote."""
