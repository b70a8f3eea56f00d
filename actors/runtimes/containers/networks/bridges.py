"""Finds the interfaces that the networks of an engine have on its machine."""

from ..client.api import EngineApi
from .network_places import EngineNetwork
from .podman_networks import BRIDGE_OPTION, call_podman


def list_bridges(api: EngineApi) -> dict[str, str]:
    """Return the bridges by the names of their networks. Networks with other drivers are left out."""
    with api.client() as client:
        if api.is_podman:
            networks = call_podman(client, "networks/json")
            return {found["name"]: found["network_interface"] for found in networks if found["driver"] == "bridge"}
        return {found["Name"]: name_docker_bridge(found) for found in client.networks() if found["Driver"] == "bridge"}


def name_docker_bridge(network: EngineNetwork) -> str:
    options = network.get("Options") or {}
    return str(options.get(BRIDGE_OPTION) or f"br-{network['Id'][:12]}")
