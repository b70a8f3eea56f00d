"""The engine's list of replicas, as the parts of an Engine receive it in their hook `listed`."""

from collections.abc import Mapping

import msgspec

from ..runtimes.interface import ComposeRival, ComposeStray, ObservedReplica


class Listing(msgspec.Struct, frozen=True, kw_only=True):
    """Three views of one list. By the time that parts receive it, `ReplicaTable.running` is up to date, too."""

    replicas: tuple[ObservedReplica, ...]
    """Everything that the engine has, exactly as it was listed."""
    reassigned: list[ObservedReplica]
    """Like `replicas`, but each kept container appears as the replica of its next task, or is hidden until that task
    arrives."""
    known: list[ObservedReplica]
    """The reassigned replicas of nodes whose assignments are known. Only these may be started, stopped or renamed."""
    compose_services: Mapping[str, int]
    rivals: Mapping[str, ComposeRival]
    strays: tuple[ComposeStray, ...]
    foreign_changes: int
    """For these last four fields, see `Observation`."""
