"""Networks that span hosts in Podman, whose compatible API has too few settings for them.

Podman's own resolver never asks another one for names without a dot, so these networks have none: replicas ask the
connector directly. Replicas therefore need the connector as soon as they start. An existing network cannot be switched
to this mode.
"""

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

from ..client.api import EngineFailure

RANGE = "raftyard.range"
"""A label on networks, with the address range for replicas. Podman's compatible API does not report this range."""
BRIDGE_OPTION = "com.docker.network.bridge.name"
_MTU = "com.docker.network.driver.mtu"


def create_in_podman(
    client: Any,
    name: str,
    *,
    options: Mapping[str, str],
    ipam: Mapping[str, Any],
    labels: Mapping[str, str],
    internal: bool,
    enable_ipv6: bool,
) -> None:
    """Create a network through Podman's own API. The settings are as for the SDK's `create_network`, and `client` is
    the SDK's client."""
    pools = ipam["Config"]
    body = {
        "name": name,
        "driver": "bridge",
        "dns_enabled": False,
        "internal": internal,
        "ipv6_enabled": enable_ipv6,
        "labels": {**labels, RANGE: next(pool["IPRange"] for pool in pools if ":" not in pool["Subnet"])},
        # Packets from other networks are dropped, as in networks that the compatible API creates.
        "options": {"isolate": "true"} | ({"mtu": options[_MTU]} if _MTU in options else {}),
        "subnets": [_subnet(pool) for pool in pools],
    }
    if BRIDGE_OPTION in options:
        body["network_interface"] = options[BRIDGE_OPTION]
    try:
        call_podman(client, "networks/create", body)
    except EngineFailure as failure:
        raise EngineFailure(failure.status, f"the network {name}: {failure}") from failure


def call_podman(client: Any, path: str, body: Mapping[str, Any] | None = None) -> Any:
    """Read from Podman's own API, or post a `body` to it, and return the decoded answer. Raises EngineFailure."""
    url = f"{client.base_url}/v4.0.0/libpod/{path}"
    if body is None:
        answer = client.get(url, timeout=client.timeout)
    else:
        answer = client.post(url, json=body, timeout=client.timeout)
    if not answer.ok:
        raise EngineFailure(answer.status_code, answer.json().get("cause", answer.text))
    return answer.json()


def _subnet(pool: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = {"subnet": pool["Subnet"]}
    if pool.get("Gateway"):
        found["gateway"] = pool["Gateway"]
    if pool.get("IPRange"):
        range = ip_network(pool["IPRange"])
        found["lease_range"] = {"start_ip": str(range[0]), "end_ip": str(range[-1])}
    return found
