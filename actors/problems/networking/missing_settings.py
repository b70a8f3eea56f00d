"""Finds the settings that a Compose file would need to get the same ports, domains and kind of network on a new
server."""

from collections.abc import Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from ...parsing.compose.document import StackSpec
from ...parsing.compose.extensions import OURS
from ...parsing.compose.limited_ports import has_limited_ports
from ...parsing.compose.networking import StatedNetworking
from ...state.specs.direct_ports import has_direct_ports, is_proxied
from ...state.specs.domains import list_own_ports
from ...state.specs.redaction import spec_view
from ...state.specs.service import ServiceSpec, has_docker_networks, has_docker_ports

Settings = dict[str, Any]


def find_missing_settings(
    stack: str, read: StackSpec, stored: Mapping[str, ServiceSpec], published_at: str
) -> Settings:
    """Compare a file with the specs that its deployment has `stored`. Returns an override file, which may be empty."""
    stated = read.networking
    has_networks = any(map(has_docker_networks, stored.values()))
    missing: Settings = {}
    if has_networks != bool(stated.docker_networks):
        missing[OURS] = {"docker_networks": has_networks}
    is_dockers = has_networks or stated.asks_for_docker_ports
    # Without Docker's networks, only the mark of a takeover gives Docker more than the public ports.
    to_mark = set() if is_dockers else {name for name, spec in stored.items() if _exceeds_direct_ports(spec)}
    is_dockers = is_dockers or bool(to_mark)
    for full_name, requested in read.services:
        if (spec := stored.get(full_name)) is None:
            continue
        name, settings = full_name.removeprefix(f"{stack}_"), Settings()
        if full_name in to_mark:
            settings["placement"] = {"taken_over": {"ports": True}}
        if requested.direct_ports is None:
            settings |= _state_publisher(spec, is_dockers=is_dockers)
        settings |= _state_reading(name, spec, stated, is_dockers=is_dockers)
        if name in stated.limited:
            settings |= _state_open_ports(spec, stack, published_at)
        if settings:
            missing.setdefault("services", {})[name] = {OURS: settings}
    return missing


def _exceeds_direct_ports(spec: ServiceSpec) -> bool:
    """Check whether `direct_ports: true` would give a service other ports than the stack's default has."""
    ports = list_own_ports(spec) if has_docker_ports(spec) else []
    public = {(port.published, port.protocol) for port in ports if is_proxied(replace(port, mode="ingress"))}
    return len(public) < len(ports) or bool(ports and spec.domains)


def _state_publisher(spec: ServiceSpec, *, is_dockers: bool) -> Settings:
    """Write the settings that keep a service's publisher. `is_dockers` says whether Docker would be the default on the
    new server."""
    modes = {port.mode for port in list_own_ports(spec)}
    if has_docker_ports(spec) or has_direct_ports(spec):
        return {"direct_ports": True} if "host" in modes and not is_dockers else {}
    if "ingress" in modes and is_dockers:
        return {"direct_ports": False}
    return {}


def _state_reading(name: str, spec: ServiceSpec, stated: StatedNetworking, *, is_dockers: bool) -> Settings:
    """Write explicit `network_mode` and `domains` settings if a new server would otherwise read the file
    differently."""
    settings: Settings = {}
    if name in stated.bridged and (spec.network_mode == "bridge") != is_dockers:
        settings["network_mode"] = spec.network_mode
    leaves_labels = is_dockers or name in stated.beside_traefik
    if name in stated.labelled and bool(spec.domains) == leaves_labels:
        settings["domains"] = spec_view(spec).get("domains", [])
    return settings


def _state_open_ports(spec: ServiceSpec, stack: str, published_at: str) -> Settings:
    """Write explicit settings for the ports that the proxy opened before it began to obey the limits of networks, so
    that they stay open."""
    ports = list_own_ports(spec)
    if not has_limited_ports(spec, stack) or all(port.mode == "host" for port in ports):
        return {}
    address = {"host_ip": published_at or "0.0.0.0"}
    shown = [msgspec.to_builtins(port) | {"mode": port.mode} for port in ports]
    return {"ports": [address | port if port["mode"] == "ingress" else port for port in shown]}
