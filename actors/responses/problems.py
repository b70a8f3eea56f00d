"""What is wrong with a cluster, and what a change would put at risk."""

from typing import Literal, NotRequired, TypedDict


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
    `tie-removed`, `direct-ports-removed`, `port-opened`, `local-port-opened`, `visitors-trusted`, `network-opened`,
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
