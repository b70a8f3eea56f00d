"""Names the services that Docker's networks keep on one of several hosts."""

from collections.abc import Iterable

from ...responses import ProblemView
from ...state.specs.service import ServiceSpec, has_docker_networks, is_temporary
from ..kinds import problem

MAX_NAMED = 30


def unmovable_problems(services: Iterable[tuple[str, ServiceSpec]]) -> list[ProblemView]:
    """Return a list with a single notice about all unmovable services, or an empty list. Only call this in a cluster
    with several hosts."""
    names = [name for name, spec in services if has_docker_networks(spec) and not is_temporary(spec)]
    more = f" and {len(names) - MAX_NAMED} more" if len(names) > MAX_NAMED else ""
    return [problem("docker-networks", services=", ".join(names[:MAX_NAMED]) + more)] if names else []
