"""Lists the published ports of services."""

from collections.abc import Iterator, Mapping, Sequence

lazy from raftyard.actors.problems.networking.published_ports import describe_port
lazy from raftyard.actors.responses import PublishedPortView


def describe_ports(by_service: Mapping[str, Sequence[PublishedPortView]]) -> Iterator[str]:
    """Yield a line for each service that has ports."""
    for name, ports in by_service.items():
        if ports:
            yield f"ports of {name}: {', '.join(map(describe_port, ports))}"
