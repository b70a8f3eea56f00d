"""What the state keeps so that removals and deployments can be undone."""

from __future__ import annotations

import msgspec

from ..specs.service import ServiceSpec

KEPT_DAYS = 7


class Definition(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Everything that is needed to run a service again as it was."""

    name: str
    spec: ServiceSpec
    image: str = ""
    """As it was pinned, because its tag may mean another image by now."""
    has_volumes: bool = False
    token_guards: tuple[str, ...] = ()
    withdrawn_volumes: tuple[str, ...] = ()
    """Volumes that the spec only has because an update without them has failed."""
    like_compose: bool = False
    hostnames: dict[int, str] = {}


class RemovedService(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A service that was removed, or lost replicas in a deployment. The record stays even if the service returns,
    because it may do so with fewer replicas."""

    definition: Definition
    index: int
    """The log entry that did so."""
    stack: str = ""
    data_number: int | None = None
    """The number in the names of its anonymous volumes. None for a job, whose volumes are not kept."""
    shared_volumes: tuple[str, ...] = ()
    """The volumes that it had before hosts looked for other writers, and may go on sharing."""
    until_ms: int | None = None
    """On the cluster clock. None until a leader has said what time it is."""


class PreviousDeployment(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A stack as it was before the log entry `index` changed it."""

    stack: str
    index: int
    services: tuple[Definition, ...]
    rescaled: tuple[str, ...] = ()
    """The services whose number of replicas that entry changed."""
    document: str = ""
    variables: dict[str, str] = {}
