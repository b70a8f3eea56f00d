"""Stacks and their files."""

from typing import Any, NotRequired, TypedDict

from .changes import RolloutView
from .common import Metadata
from .problems import Danger, ProblemView, StackWarning
from .releases import StackRollback
from .services import ServiceSummary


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


class StackDetail(StackSummary):
    """A stack together with its services."""

    services: list[ServiceSummary]
    temporary_services: NotRequired[list[ServiceSummary]]
    """The services of one-off commands. They use its networks and volumes, but are no members."""
    release: NotRequired[int]
    """The number of its newest release."""
    release_index: NotRequired[int]
    """The `log_index` of the change that has made that release."""
    directory: NotRequired[str]
    """The directory of the project from which it was last deployed, if that is known."""
    rolled_back_in: NotRequired[int]
    """If that release deploys a Git commit that was rolled back: the number of the rollback."""
    uncertain_jobs: NotRequired[list[str]]
    """After a deployment: the jobs whose mounted files could not be checked for changes since the last run."""
    rollback: NotRequired[StackRollback]
    """After a rollback: what it does."""
    verdict: NotRequired[RolloutView]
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


class StackMounts(TypedDict):
    """What decides whether a relative path of a Compose file is mounted."""

    refused: list[str]
    """The paths that containers may not mount."""
    volumes: dict[str, list[str]]
    """The volumes that exist, each with the services that use it."""


class StackDocument(TypedDict):
    """A Compose file that deploys the stack as it is."""

    document: str
    """The file as it was deployed, if it was sent as YAML and the services have not changed since. Otherwise, it is
    generated from their settings, or is empty if there are too many. Credentials are hidden, and keep their values if
    the file is sent back. A token that may not deploy the stack gets a generated file without values, or an empty one
    if that would be invalid."""
    variables: dict[str, str]
    """The values of its variables."""


class StackList(TypedDict):
    """The stacks of a cluster."""

    metadata: Metadata
    results: list[StackSummary]
