"""What a rehearsal has to know about a stack with copies."""

from ..copies.leases import STOP_MS
from ..copies.orders import ROUND_S
from ..state.specs.volumes import staying_mounts
from .project import Project


def list_copied_services(project: Project) -> list[str]:
    """List the services with volumes that another host has a copy of."""
    copied = [name for name, spec in project.specs.items() if spec.copies > 1 and staying_mounts(spec.volumes)]
    return copied if project.surroundings.hosts[1:] else []


def find_source(project: Project) -> dict[str, tuple[int, ...]]:
    """Find the host of the copied services, if they are known to run together."""
    places = {name: hosts for name in list_copied_services(project) if (hosts := project.surroundings.places.get(name))}
    return places if len({*places.values()}) == 1 else {}


def find_longest_loss_s(*, is_isolated: bool) -> float:
    """Return the longest time whose writes a failover can lose. A host can fail just before a round of copying. If it
    is only cut off, it also accepts writes until its fence closes."""
    return ROUND_S + (STOP_MS / 1_000 if is_isolated else 0.0)
