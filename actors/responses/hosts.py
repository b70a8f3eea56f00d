"""Hosts and their machines."""

from typing import NotRequired, TypedDict

from .common import Metadata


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
    """Usually empty. It says if the host is refused for its version, or if another process runs with its data."""
    announces_restarts: bool
    """Whether the others wait for its replicas while its server restarts. Always true."""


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


class JoinCommand(TypedDict):
    """How another host joins."""

    command: str
    """Contains a secret. Empty if there is no such token yet, or this server does not admit other hosts."""
