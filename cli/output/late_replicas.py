"""Says what `ps` knows about the replicas of services that are not ready in time."""

from collections.abc import Iterator, Sequence

from raftyard.actors.errors import RaftyardError
from raftyard.api.client import Client

MAX_SERVICES = 10
MAX_REPLICAS = 3
"""How many replicas are shown for each service. The others usually have the same reason."""


def describe_late_replicas(client: Client, services: Sequence[str]) -> Iterator[str]:
    """Yield the state and the reason of each replica that has a reason, or is neither running nor completed."""
    for service in services[:MAX_SERVICES]:
        try:
            rows = client.ask("GET", f"services/{service}/replicas")["results"]
        except RaftyardError:  # The timeout is the news, and the server may be its cause.
            return
        troubled = [row for row in rows if row.get("reason") or row["state"] not in ("running", "completed")]
        for row in troubled[:MAX_REPLICAS]:
            yield f"  {row['name']}  {row['status']}"
            yield from [f"    {line}" for line in row.get("reason", "").splitlines()]
