"""Looks at existing networks: who else has joined them, and whether they have the settings of their stack's file."""

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any
from urllib.parse import quote

from ....state.specs.containers import Network
from ..client.api import EngineApi
from ..compose_containers import COMPOSE
from ..labels import IN_DOCKER_NETWORKS, LABEL
from ..network_names import original_name
from .connector_request import LABEL as CONNECTOR
from .podman_networks import BRIDGE_OPTION

_STATED = f"{LABEL}stated"


def find_neighbours(api: EngineApi, stack: str, names: tuple[str, ...]) -> dict[str, list[str]]:
    """List the other projects and separate containers in each of these networks, if it has Docker's addresses."""
    neighbours = {}
    with api.client() as client:
        networks = client.networks(names=[*names])
        replaced = {original_name(found["Name"]) for found in networks if original_name(found["Name"]) != found["Name"]}
        for network in networks:
            name, labels = network["Name"], network.get("Labels") or {}
            is_dockers = f"{LABEL}home" not in labels or IN_DOCKER_NETWORKS in labels
            if name in names and name not in replaced and is_dockers:
                rows = client.containers(all=True, filters={"network": [name]})
                others = {_name_project(row) for row in rows if CONNECTOR not in (row["Labels"] or {})} - {stack}
                if others:
                    neighbours[name] = sorted(others)
    return neighbours


def _name_project(row: Mapping[str, Any]) -> str:
    labels = row["Labels"] or {}
    project: str = labels.get(f"{LABEL}stack") or labels.get(f"{COMPOSE}project", "")
    return project or f"the container {(row['Names'] or [row['Id']])[0].lstrip('/')}"


def label_stated_settings(network: Network) -> dict[str, str]:
    """Return the label by which the settings of a file can later be distinguished from the engine's defaults."""
    stated = _list_stated(network)
    return {_STATED: " ".join(sorted(stated))} if stated else {}


def has_removed_settings(found: Mapping[str, Any], wanted: Network, stack: str) -> bool:
    """Check whether this stack has created a network with a setting that its file no longer has."""
    labels = found.get("Labels") or {}
    return labels.get(f"{LABEL}stack") == stack and not _list_stated(wanted).issuperset(labels.get(_STATED, "").split())


def _list_stated(network: Network) -> set[str]:
    stated = {quote(name) for name in network.driver_opts}
    if network.enable_ipv6:
        stated.add("enable_ipv6")
    for pool in network.subnets:
        addresses = {"subnet": pool.subnet, "gateway": pool.gateway, "ip_range": pool.ip_range}
        stated |= {f"{key}={_normalize(value)}" for key, value in addresses.items() if value}
    return stated


def has_other_settings(found: Mapping[str, Any], wanted: Network, *, is_podman: bool) -> bool:
    """Check whether a network lacks a setting. Extra settings are ignored, because they may come from the engine's
    defaults."""
    if (bool(found.get("Internal")), found.get("Driver") or "bridge") != (wanted.internal, wanted.driver or "bridge"):
        return True
    if wanted.ipam_driver and wanted.ipam_driver != (found.get("IPAM") or {}).get("Driver"):
        return True
    if wanted.enable_ipv6 and not found.get("EnableIPv6"):
        return True
    pools = [pool for pool in (found.get("IPAM") or {}).get("Config") or () if pool.get("Subnet")]
    subnets = {_normalize(pool["Subnet"]) for pool in pools}
    if any(_normalize(pool.subnet) not in subnets for pool in wanted.subnets):
        return True
    if is_podman:  # It renames options.
        return False
    options = found.get("Options") or {}
    # A successor cannot have the bridge of its predecessor.
    skipped = BRIDGE_OPTION if original_name(found["Name"]) != found["Name"] else ""
    return any(options.get(name) != value for name, value in wanted.driver_opts.items() if name != skipped)


def _normalize(subnet: str) -> str:
    try:
        return str(ip_network(subnet, strict=False))
    except ValueError:
        return subnet
