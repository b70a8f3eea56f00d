"""What checkers know about a change: what the operator has asked for, and what Raftyard has told them."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from .graph import Dependency, follow_dependencies
from .roles import role_of
from .world import SeenContainer


class WantedStack(NamedTuple):
    """What GET shows of the services that have not left the file."""

    images: dict[str, str] = {}
    graph: tuple[Dependency, ...] = ()
    """Without the dependencies on services that do not exist."""
    turned_off: tuple[str, ...] = ()
    """The services that are stopped, or scaled to 0."""

    def list_needs(self, service: str) -> list[Dependency]:
        """List all that a service needs, directly or not."""
        return follow_dependencies(self.graph, service)


def read_wanted_stack(services: list[dict[str, Any]]) -> WantedStack:
    staying = [service for service in services if role_of(service["name"]) and not service.get("is_leaving")]
    specs = {service["name"]: service["spec"] for service in staying}
    edges = [Dependency(name, *need) for name, spec in specs.items() for need in spec.get("depends_on", {}).items()]
    off = [service for service in staying if service.get("is_stopped") or service["spec"].get("replicas") == 0]
    return WantedStack(
        images={name: spec["image"] for name, spec in specs.items()},
        graph=tuple([edge for edge in edges if edge.needed in specs]),
        turned_off=tuple([service["name"] for service in off]),
    )


@dataclass(eq=False)
class OperatorChange:
    """A change that Raftyard has accepted."""

    verb: str
    """`deploy`, `update`, `rollback`, `scale`, `stop`, `start`, `restart`, `pause`, `resume`, `run` for a cron service,
    `remove`, `down` or `restore`."""
    began_s: float
    subjects: tuple[str, ...] = ()
    """The services at which the command is aimed. Empty for a release of the whole stack, and for `down`."""
    images: dict[str, str] = field(default_factory=dict)
    """By service: what the operator has asked for, or what a rollback has promised."""
    plan: dict[str, Any] = field(default_factory=dict)
    answer: dict[str, Any] = field(default_factory=dict)
    visited: list[SeenContainer] = field(default_factory=list)
    """The sites to which the domain led before the change. Empty if some visitors got no page."""
    wanted: WantedStack = field(default_factory=WantedStack)
    """Right after the change."""
    schemas: dict[str, dict[str, int]] = field(default_factory=dict)
    """By the images of a deployment: the schema that the file promises their programs."""
    option: str = ""
    """`--no-deps` or `--force-recreate`, or `stack` if `start` or `restart` has got the name of the stack."""
    is_confirmed: bool = False
    """Whether the operator has accepted the risks of a rollback."""
    ends_cluster: bool = False
    """Whether it removes the cluster, whose successor cannot know what has been there."""
    db_port: str = ""
    """How the operator has published the database's port in this deployment."""
    listed: dict[str, Any] | None = None
    """The release or backup that the operator has picked from a list."""
    rolls_back_on_failure: bool = False
    max_monitor_s: float | None = None
    verdict: dict[str, Any] | None = None
    """The last one. It is only in progress if the operator has given up waiting."""

    @property
    def has_succeeded(self) -> bool:
        return self.verdict is not None and self.verdict["state"] == "succeeded"

    @property
    def is_release(self) -> bool:
        return self.verb in ("deploy", "update", "rollback")

    def list_dangers(self, role: str) -> list[str]:
        """List the kinds of the dangers that the plan names for a role."""
        dangers = self.plan.get("dangers", ())
        return [found["kind"] for found in dangers if role in map(role_of, found.get("services", [found["service"]]))]

    def has_consent(self, role: str, kinds: tuple[str, ...]) -> bool:
        """Check that the operator was warned, and has either written the change or confirmed it."""
        is_warned = any(kind in kinds for kind in self.list_dangers(role))
        return is_warned and (self.verb != "rollback" or self.is_confirmed)
