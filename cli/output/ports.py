"""Lists the published ports of services."""

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftyard.actors.responses import PublishedPortView


def describe_ports(by_service: Mapping[str, Sequence[PublishedPortView]]) -> Iterator[str]:
    """Yield a line for each service that has ports."""
    from raftyard.actors.problems.networking.published_ports import (
        describe_port,  # It loads the types of specs.
    )

    for name, ports in by_service.items():
        if ports:
            yield f"ports of {name}: {', '.join(map(describe_port, ports))}"
