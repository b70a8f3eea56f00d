"""Makes an existing network internal, or opens it again.

An engine cannot change a network, and only removes an empty one. So its containers are disconnected, and connected to a
copy with the other setting. Nothing waits for them to stop, because a job, or a service that the deployment has left
out, may run for a long time.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ...interface import DesiredReplica
from ..client.api import EngineApi, EngineFailure
from ..compose_containers import COMPOSE
from ..endpoints import read_endpoint
from ..labels import LABEL
from .bridges import name_docker_bridge
from .local_replicas import decode_names
from .network_places import EngineNetwork
from .podman_networks import BRIDGE_OPTION, call_podman
from .spanning_networks import asks_in_internal


class _Endpoint(NamedTuple):
    """A container, and the settings for connecting it to the network again."""

    container: str
    settings: dict[str, Any]


def is_own_network(found: EngineNetwork, wanted: DesiredReplica) -> bool:
    """Check whether a network was created for this replica's stack, by Raftyard or Compose. No other stack may change
    it."""
    labels = found.get("Labels") or {}
    if f"{LABEL}home" not in labels:
        return labels.get(f"{COMPOSE}project") == wanted.stack
    return (labels.get(f"{LABEL}cluster"), labels.get(f"{LABEL}stack")) == (wanted.key.cluster, wanted.stack)


def recreate_network(api: EngineApi, found: EngineNetwork, *, internal: bool) -> None:
    """Replace a network, which the connector has left, with a copy that has this setting. Raises EngineFailure."""
    name = found["Name"]
    endpoints = _list_endpoints(api, name, needs_names=internal and not asks_in_internal(api))
    try:
        for endpoint in endpoints:
            # A container may be gone by now. If one stays connected, the removal of the network fails.
            with suppress(EngineFailure), api.client() as client:
                client.disconnect_container_from_network(endpoint.container, name, force=True)
        with api.client() as client:
            if api.is_podman:
                _replace_in_podman(client, name, internal=internal)
            else:
                _replace_in_docker(client, found, internal=internal)
    finally:
        for endpoint in endpoints:
            with suppress(EngineFailure), api.client() as client:
                client.connect_endpoint(endpoint.container, name, endpoint.settings)


def _list_endpoints(api: EngineApi, network: str, *, needs_names: bool) -> list[_Endpoint]:
    """List the containers of a network. Any with an address come first. With `needs_names`, replicas can no longer ask
    the connector, so the engine has to know their names."""
    with api.client() as client:
        rows = client.containers(all=True, filters={"network": [network]})
    endpoints = []
    for row in rows:
        try:
            with api.client() as client:
                joined = client.inspect_container(row["Id"])["NetworkSettings"]["Networks"]
        except EngineFailure as failure:
            if failure.status != 404:
                raise
            continue
        if network in joined:
            names = decode_names(row).networks.get(network, []) if needs_names else []
            endpoints.append(_read_endpoint(row, joined[network], names))
    return sorted(endpoints, key=lambda endpoint: not (endpoint.settings["IPAMConfig"] or {}).get("IPv4Address"))


def _read_endpoint(row: Mapping[str, Any], joined: Mapping[str, Any], names: list[str]) -> _Endpoint:
    settings = read_endpoint(joined)
    addresses = dict(settings.get("IPAMConfig", {}))
    if f"{LABEL}home" in (row["Labels"] or {}):
        # The proxy must not find another replica at the address that it knows.
        current = {"IPv4Address": joined.get("IPAddress"), "IPv6Address": joined.get("GlobalIPv6Address")}
        addresses |= {version: address for version, address in current.items() if address}
    aliases = dict.fromkeys([*settings.get("Aliases", ()), *names])
    return _Endpoint(row["Id"], settings | {"Aliases": [*aliases], "IPAMConfig": addresses or None})


def _replace_in_docker(client: Any, found: EngineNetwork, *, internal: bool) -> None:
    options = dict(found.get("Options") or {})
    if found["Driver"] == "bridge":
        options[BRIDGE_OPTION] = name_docker_bridge(found)  # Firewall rules may name it.
    client.remove_network(found["Name"])
    client.create_network(
        found["Name"],
        driver=found["Driver"],
        options=options,
        ipam=found["IPAM"],
        labels=found.get("Labels") or {},
        enable_ipv6=bool(found.get("EnableIPv6")),
        internal=internal,
    )


def _replace_in_podman(client: Any, name: str, *, internal: bool) -> None:
    settings = call_podman(client, f"networks/{name}/json")
    del settings["id"]
    client.remove_network(name)
    call_podman(client, "networks/create", settings | {"internal": internal})
